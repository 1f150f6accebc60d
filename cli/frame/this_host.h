/*
 * Finds out whether the environment variable CONFLUENT_HOST names this server. Upstream's programs connect to that
 * server over the network; these programs can only reach the agent of the server that they run on.
 */
#ifndef CLI_THIS_HOST_H
#define CLI_THIS_HOST_H

/* host: a name or an address, perhaps with a port. True: it resolves to an address of this server, or it is this
 * server's own name, or it is that name with a domain and can't be resolved. */
bool is_this_host(const char *host);

#endif

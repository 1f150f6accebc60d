/*
 * struct address_probe: the two facts about this server's address that have to be asked for (core/home.h): the addresses
 * of a name in member.address, and whether another member reaches this server at a substitute.
 */
#ifndef CLUSTER_ADDRESS_PROBE_H
#define CLUSTER_ADDRESS_PROBE_H

struct address_probe;
struct cluster_host_config;
struct own_address_evidence;

/* Looks the name up, once. config->changed is called after each answer; the config has to outlive the probe. */
struct address_probe *address_probe_new(const struct cluster_host_config *config);
/* NULL is fine. */
void address_probe_free(struct address_probe *probe);
/* Asks the next active member to connect to that address, unless one was asked a moment ago. NULL: nothing is to be
 * asked, and a former answer is forgotten. */
void address_probe_ask(struct address_probe *probe, const char *address);
/* Sets named, resolving and reached. */
void address_probe_evidence(const struct address_probe *probe, struct own_address_evidence *ret);

#endif

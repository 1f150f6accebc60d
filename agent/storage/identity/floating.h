/*
 * struct floating: the addresses that keepalived may give to this server, or take from it.
 *
 * The kernel does not show that an address floats if it is the only one in its subnet, and knows nothing of those that other
 * servers hold. So they are read from keepalived's configuration: the blocks virtual_ipaddress and virtual_ipaddress_excluded,
 * also in included files. An address that comes from a variable is not found. What can't be read or parsed is skipped.
 */
#ifndef IDENTITY_FLOATING_H
#define IDENTITY_FLOATING_H

#include <netinet/in.h>
#include <stddef.h>

#define FLOATING_CONF "/etc/keepalived/keepalived.conf"
#define FLOATING_MAX  256

struct floating {
	char at[FLOATING_MAX][INET6_ADDRSTRLEN]; /* as inet_ntop() writes them */
	size_t n;
	bool for_nodes; /* keepalived runs this package's health script; otherwise the addresses may have any purpose */
};

void floating_read(struct floating *ret, const char *path);
/* Ignores what is no address, with or without a prefix length, and what is there already. */
void floating_add(struct floating *floating, const char *word);
bool floating_has(const struct floating *floating, const char *address);
/* Finds none unless keepalived runs or starts at boot. Some distributions install a sample configuration that nobody uses. */
void floating_read_active(struct floating *ret);
bool floating_keepalived_runs(void);

#endif

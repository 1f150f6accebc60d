/*
 * struct subnet: a network of IPv4 or IPv6. An address is the network that has nothing else.
 */
#ifndef APIKEY_SUBNET_H
#define APIKEY_SUBNET_H

#include <stddef.h>

struct subnet {
	unsigned char bytes[16];
	size_t len; /* 4 or 16; a v4-mapped address is IPv4 */
	unsigned bits;
};

/* A numeric address; its scope is ignored. False: it is none. */
bool subnet_parse_address(const char *text, struct subnet *ret);
/* ADDRESS/BITS; further bits of the address may be set. */
bool subnet_parse(const char *text, struct subnet *ret);
bool subnet_contains(const struct subnet *network, const struct subnet *address);
/* The networks of this server's interfaces; *ret is new. Returns their number, 0 if they can't be listed. */
size_t subnet_list_local(struct subnet **ret);

#endif

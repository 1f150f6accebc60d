/*
 * Which address this server advertises to other members.
 */
#ifndef LOCAL_OWN_ADDRESS_H
#define LOCAL_OWN_ADDRESS_H

#include <stdbool.h>

struct conf;
struct identity;

/* The address that others are told, new. *ret_guessed: as in struct address_list. */
char *own_address_find(const struct conf *conf, const struct identity *identity, bool *ret_guessed);
/* The same, but never a name, at which etcd could not listen. */
char *own_address_for_etcd(const struct conf *conf, const struct identity *identity);

#endif

/*
 * struct read_group: looks up the number of the group that the option api.read_group names. It does so on a thread of
 * its own, because the name service may be LDAP or another service on the network that does not answer.
 *
 * Until the number is known, members of the group have no access to the socket. A look-up that fails is logged and
 * repeated.
 */
#ifndef APP_READ_GROUP_H
#define APP_READ_GROUP_H

#include <sys/types.h>

#include "base/err.h"

struct conf;
struct loop;
struct read_group;

/* Called when the number has changed; NULL: there is no group, or its number is not known. */
typedef void read_group_fn(const gid_t *number, void *arg);

/* Call it before the loop runs. It waits for half a second, so that a quick answer is known when the socket is
 * created. conf must outlive the group. */
[[nodiscard]] int read_group_new(struct read_group **ret, struct loop *loop,
	const struct conf *conf, read_group_fn *changed, void *arg, struct err *err);
/* Does not wait for a look-up that is under way. NULL is fine. */
void read_group_free(struct read_group *group);
/* Call it after the configuration was read again. */
void read_group_reload(struct read_group *group);
/* NULL: there is no group, or its number is not known. */
const gid_t *read_group_number(const struct read_group *group);

#endif

/*
 * What another program needs to use the etcd of this server's collective: for `collective etcdctl`. The agent answers
 * with it (operation etcd_access in protocol.md), and `collectived --print-etcd-access` prints it while no agent
 * runs. It has secrets. etcd itself is not asked, so it needs no quorum.
 */
#ifndef MEMBER_ETCD_ACCESS_H
#define MEMBER_ETCD_ACCESS_H

#include "base/err.h"
#include "wire/json.h"

struct conf;
struct etcd;
struct etcd_health;
struct identity;

/* client: the member's, which knows which endpoints work; NULL: there is none. json_wipe() *ret.
 * -ENOENT: this server has no database. */
[[nodiscard]] int etcd_access(json **ret, const struct conf *conf, const struct identity *id,
	const struct etcd *client, struct err *err);
/* If etcd serves gRPC on other ports than its gateway, replaces the endpoints by those, or else adds a note that names them. */
void etcd_access_use_grpc(json *access, const struct etcd_health *health);
/* etcd_access() from this server's files, on standard output. Returns the exit status. */
int etcd_access_print(const struct conf *conf);

#endif

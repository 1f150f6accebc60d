/*
 * struct rescued: after a rescue of this server, writes etcd/rescued and with it the entry of history.
 *
 * It does not wait until this member is registered, so that the entry precedes the election and the moves whose reason
 * it is. That needs no fence: the value comes from a file that only a rescue of this server writes, and counts only
 * while the bundle has the epoch of that rescue.
 */
#ifndef CLUSTER_RESCUED_H
#define CLUSTER_RESCUED_H

struct conf;
struct identity;
struct loop;
struct member;
struct rescued;

/* NULL: the present etcd is not from a rescue of this server. Otherwise it tries until the key is written. */
struct rescued *rescued_new(struct loop *loop, const struct conf *conf,
	const struct identity *identity, struct member *member);
/* NULL is fine. */
void rescued_free(struct rescued *rescued);

#endif

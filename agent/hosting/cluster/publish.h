/*
 * struct publish: keeps one key of etcd at the value that this member wants it to have. For the keys below etcd/, see
 * record/etcd_records.h.
 *
 * It writes only if the member's copy has another value, one write at a time. A write that fails is not repeated by
 * itself: publish_set() is called again and again.
 */
#ifndef CLUSTER_PUBLISH_H
#define CLUSTER_PUBLISH_H

#include <stdint.h>

struct etcd_txn;
struct loop;
struct member;
struct publish;

struct publish_config {
	struct loop *loop;
	struct member *member;
	const char *path;	    /* below the prefix */
	bool leader;		    /* only the leader may write it */
	bool leased;		    /* it ends with this member's lease */
	void (*written)(void *arg); /* may be NULL */
	/* Adds to the transaction that replaces the value `former` ("": there is none). May be NULL. */
	void (*extend)(struct etcd_txn *txn, const char *former, const char *value, void *arg);
	void *arg;
};

/* Copies config. */
struct publish *publish_new(const struct publish_config *config);
/* NULL is fine. */
void publish_free(struct publish *publish);
/* True: the key has this value already. always: write it even then. */
bool publish_set(struct publish *publish, const char *value, bool always);
/* This member's copy has the last write, and so everything that was there before. */
bool publish_is_seen(const struct publish *publish);

#endif

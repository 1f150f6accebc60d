/*
 * A small etcd behind the scripted gateway: keys, revisions, ranges, transactions with all compares that
 * the agent uses, and the ways in which an answer can be lost.
 */
#ifndef TESTS_LIB_ETCD_KV_H
#define TESTS_LIB_ETCD_KV_H

#include <stddef.h>
#include <stdint.h>

#include "tests/lib/etcd_fake.h"

#define KV_KEYS_MAX   2048
#define KV_FAULTS_MAX 16
#define KV_KEPT_MAX   16

struct kv_key {
	char *key, *value;
	int64_t create, mod; /* mod 0: deleted */
	int64_t lease;
	int64_t born, gone; /* when it was last created and deleted: for counts at a revision */
};

enum kv_fault {
	KV_FINE,
	KV_TWICE,	  /* applied, and a copy of the request arrives later: kv_replay() */
	KV_APPLY_AND_CUT, /* applied, the answer is lost */
	KV_CUT,		  /* the request is lost */
	KV_KEEP,	  /* the request is delayed: kv_replay() applies it */
	KV_RETRIED,	  /* the same, but libcurl repeats the request */
	KV_HANG,	  /* never answered, not applied */
	KV_FULL,	  /* no space: refused */
	KV_APPLY_FULL,	  /* the write that used up the space: applied, answered as refused */
	KV_FORBIDDEN,
};

struct kv {
	struct fake fake;
	struct kv_key keys[KV_KEYS_MAX];
	size_t n;
	enum kv_fault faults[KV_FAULTS_MAX]; /* of the next writes, in order */
	size_t n_faults, at;
	enum kv_fault always;	 /* after the faults of the list */
	char *kept[KV_KEPT_MAX]; /* bodies of delayed requests */
	size_t n_kept;
	unsigned txns;	  /* transactions that arrived, without reads */
	unsigned applied; /* transactions whose compares held */
	unsigned puts;	  /* puts of keys below nodes/ */
	size_t most_ops;
	/* Called once, just before the next write is evaluated. */
	void (*before)(struct kv *kv, void *arg);
	void *arg;
};

struct loop;

void kv_open(struct kv *kv, struct loop *loop);
void kv_close(struct kv *kv);
/* Returns the new revision. */
int64_t kv_put(struct kv *kv, const char *key, const char *value);
void kv_delete(struct kv *kv, const char *key);
/* Never NULL; a missing key has mod 0 and value "". */
const struct kv_key *kv_get(const struct kv *kv, const char *key);
void kv_fault(struct kv *kv, enum kv_fault fault); /* one more */
/* Delivers the oldest delayed request. True: its compares hold. */
bool kv_replay(struct kv *kv);

#endif

/*
 * struct keyitems: the records below rekey/wrapped/ or rekey/held/ in etcd
 * (record/rekey_records.h). A record is kept even if it can't be read, because this member may
 * receive the collective key for it later. Used by identity/keyring.h.
 */
#ifndef RECORD_KEYITEM_H
#define RECORD_KEYITEM_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/list.h"
#include "trust/bundle.h"
#include "trust/privkey.h"
#include "trust/seal.h"

struct keyitem {
	struct list link;
	char *path; /* relative to the prefix */
	char *value;
	size_t len;
	int64_t rev;
	const char *name;		     /* of the member; part of path */
	char key[SEAL_KEY_ID_LEN + 1];	     /* "": the record can't be read, or not yet */
	char receiver[PRIVKEY_HASH_LEN + 1]; /* likewise */
	bool listed;
};

enum keyitem_kind { KEYITEM_WRAPPED, KEYITEM_HELD };

struct keyitems {
	enum keyitem_kind kind;
	struct list list; /* struct keyitem, in no order */
	size_t n, max;
};

void keyitems_init(struct keyitems *items, enum keyitem_kind kind, size_t max);
void keyitems_done(struct keyitems *items);
/* The member's name at the end of a path of this kind; NULL: another kind of path. */
const char *keyitems_name(enum keyitem_kind kind, const char *path);

/* Adds or replaces a record and parses it. -ENOSPC: there are too many. -ENOKEY: it is kept until
 * this member has the key. Other errors: it is kept, and can't be used. */
[[nodiscard]] int keyitems_put(struct keyitems *items, const struct bundle *bundle,
	const char *path, const char *value, size_t len, int64_t rev, struct err *err);
void keyitems_remove(struct keyitems *items, const char *path);
/* Call these before and after a listing; records that are not put in between are removed. */
void keyitems_begin(struct keyitems *items);
void keyitems_end(struct keyitems *items);
/* Parses all records again; call it when the bundle's keys have changed. */
void keyitems_read(struct keyitems *items, const struct bundle *bundle);

struct keyitem *keyitems_at(const struct keyitems *items, const char *path);
/* Finds the record of a collective key for a member with this hash of its public key. */
const struct keyitem *keyitems_find(
	const struct keyitems *items, const char *name, const char *receiver, const char *key);

#endif

/*
 * The names of the keys in etcd, relative to the prefix; docs/reference/keyspace.md describes their values.
 * A name that ends with a slash is a folder. keys.def says how the cache, a migration, a rekey and a
 * restore treat each record.
 */
#ifndef MODEL_KEYS_H
#define MODEL_KEYS_H

#include <stddef.h>

#define KEY_COLLECTIVE "collective"
#define KEY_MEMBERS    "members/"
#define KEY_ACTIVE     "active/"
#define KEY_LEADER     "leader"
#define KEY_STATUS     "status/"
#define KEY_BARRIER    "barrier/"
#define KEY_PULSE      "pulse"

#define KEY_NODES      "nodes/"
#define KEY_GROUPS     "groups/"
#define KEY_NODEINDEX  "nodeindex"
#define KEY_INSTALLERS "installers/"
#define KEY_ATTRIBUTES "attributes/"
#define KEY_WRITES     "writes/"

#define KEY_USERS      "users/"
#define KEY_USERGROUPS "usergroups/"
#define KEY_REVOKED    "revoked/"
#define KEY_UUID       "uuid"
#define KEY_MASTERKEYS "masterkeys/"

#define KEY_PAUSE     "pause"
#define KEY_DRAINS    "drains/"
#define KEY_OUTAGES   "outages/"
#define KEY_REACH     "reach/"
#define KEY_REBALANCE "rebalance"
#define KEY_HISTORY   "history/"
#define KEY_CHANGES   "changes/"
#define KEY_REMOVALS  "removals/"
#define KEY_EDITS     "edits/"
#define KEY_MOVES     "moves/"
#define KEY_PRESENCE  "presence/"
#define KEY_INCIDENTS "incidents/"
#define KEY_REPORTS   "reports/"

#define KEY_REKEY	  "rekey/"
#define KEY_REKEY_STATE	  KEY_REKEY "state"
#define KEY_REKEY_WRAPPED KEY_REKEY "wrapped/"
#define KEY_REKEY_HELD	  KEY_REKEY "held/"

#define KEY_ETCD	   "etcd/"
#define KEY_ETCD_MEMBERS   KEY_ETCD "members"
#define KEY_ETCD_HOSTS	   KEY_ETCD "hosts/"
#define KEY_ETCD_REVOKED   KEY_ETCD "revoked/"
#define KEY_ETCD_LEAVING   KEY_ETCD "leaving/"
#define KEY_ETCD_SNAPSHOT  KEY_ETCD "snapshot"
#define KEY_ETCD_RESCUED   KEY_ETCD "rescued"
#define KEY_ETCD_FORK	   KEY_ETCD "fork"
#define KEY_ETCD_MIGRATION KEY_ETCD "migration"
#define KEY_ETCD_MOVED	   KEY_ETCD "moved"
#define KEY_ETCD_ORIGIN	   KEY_ETCD "origin"

enum keys_flag {
	/* It ends with its member's lease. After a migration the member writes it again. */
	KEYS_LEASED = 1,
	/* It is valid only in the etcd that has it, so a migration never copies it. */
	KEYS_PER_ETCD = 2,
	/* A member needs it to start, so other keys can't displace it from the cache. */
	KEYS_REGISTRY = 4,
	/* The whole value is encrypted, and a rekey encrypts it again. For nodes and groups, attributes.def decides. */
	KEYS_SEALED = 8,
	/* Its revision dates a user's last change, for copy/saved_cache.h. A deletion shows only below writes/. */
	KEYS_EDITED = 16,
	/* A restore takes it from a snapshot, beside nodes and groups. */
	KEYS_ACCOUNT = 32,
};

struct keys_row {
	const char *name;
	unsigned flags;
};

/* The rows of keys.def, followed by one without a name. */
extern const struct keys_row keys_rows[];

/* True: the key belongs to a row with this flag. The key need not end with a NUL. */
bool keys_has_flag(const char *key, size_t len, enum keys_flag flag);

#endif

/*
 * The names of the keys in etcd, relative to the prefix; docs/reference/keyspace.md describes their values.
 * A name that ends with a slash is a folder. A new name may also belong in the lists of
 * migration/migration_fence.c, migration/transfer.c and copy/other_keys.c.
 */
#ifndef MODEL_KEYS_H
#define MODEL_KEYS_H

#define KEY_COLLECTIVE "collective"
#define KEY_MEMBERS    "members/"
#define KEY_ACTIVE     "active/"
#define KEY_LEADER     "leader"
#define KEY_STATUS     "status/"
#define KEY_BARRIER    "barrier/"
#define KEY_PULSE      "pulse"

#define KEY_NODES     "nodes/"
#define KEY_GROUPS    "groups/"
#define KEY_NODEINDEX "nodeindex"
#define KEY_WRITES    "writes/"

#define KEY_USERS      "users/"
#define KEY_USERGROUPS "usergroups/"
#define KEY_UUID       "uuid"
#define KEY_MASTERKEYS "masterkeys/"

#define KEY_PAUSE     "pause"
#define KEY_DRAINS    "drains/"
#define KEY_OUTAGES   "outages/"
#define KEY_REBALANCE "rebalance"
#define KEY_HISTORY   "history/"
#define KEY_CHANGES   "changes/"
#define KEY_REMOVALS  "removals/"
#define KEY_EDITS     "edits/"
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
#define KEY_ETCD_MIGRATION KEY_ETCD "migration"
#define KEY_ETCD_MOVED	   KEY_ETCD "moved"
#define KEY_ETCD_ORIGIN	   KEY_ETCD "origin"

#endif

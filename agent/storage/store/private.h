/*
 * The layout of the file: one LMDB table. The key of a record is 'k' and the etcd key, so that a sorted
 * listing can be appended; for a key longer than STORE_KEY_MAX it is 'l' and two hashes of the etcd key. The
 * value of a record is a hash and, hashed by it, the contents of a 'P' frame (store/pack.h). The mark is under
 * STORE_MARK_KEY, which no record can have.
 */
#ifndef STORE_PRIVATE_H
#define STORE_PRIVATE_H

#define STORE_FILE	   "db"
#define STORE_FILE_NEW	   "db.new"	/* until it is published */
#define STORE_FILE_LOADING "db.loading" /* the published file while it is read */
#define STORE_KEY_MAX	   480		/* LMDB's own limit is 511 */
#define STORE_HASH_SIZE	   8
#define STORE_MARK_KEY	   "m"

#endif

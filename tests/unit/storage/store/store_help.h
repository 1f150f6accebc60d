/* Shared by the tests of store/: a folder, and a table with the keys that the copy in it should have. */
#ifndef TESTS_UNIT_STORE_STORE_HELP_H
#define TESTS_UNIT_STORE_STORE_HELP_H

#include "base/buf.h"
#include "store/pack.h"
#include "store/store.h"

#define TABLE_MAX 64
#define TEXT_ROOM 700

/* Stands for etcd. */
struct table {
	size_t n;
	struct {
		char key[TEXT_ROOM];
		char value[TEXT_ROOM];
		int64_t mod_revision;
	} at[TABLE_MAX];
	int64_t revision;
};

extern char store_folder[64];
extern struct err store_err;

void make_folder(void);
void remove_folder(void);
char *store_path(void); /* of the published file; free it */

/* Change the table, and append the change to changes unless that is NULL. */
void table_put(struct table *table, struct buf *changes, const char *key, const char *value);
void table_delete(struct table *table, struct buf *changes, const char *key);
void table_pack(const struct table *table, struct buf *changes); /* all of it */
struct store_mark table_mark(const struct table *table);

/* A published copy of the table, closed again. */
void publish(const struct table *table);
/* Loads the published copy. 0: it is exactly the table; negative errno: it was refused, and store_err says why.
 * Fails the test if it is anything else. */
int reread(const struct table *table);

#endif

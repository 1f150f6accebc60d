/* Writes small database files in etcd's format (etcd/dbfile.h). */
#ifndef TESTS_UNIT_ETCD_DBFILE_HELP_H
#define TESTS_UNIT_ETCD_DBFILE_HELP_H

#include <stddef.h>
#include <stdint.h>

#define DBFILE_PAGE 4096

struct dbfile_change {
	int64_t revision;
	const char *key;
	const char *value; /* NULL: a deletion */
};

/* Creates the folders of path, too. Each change gets a leaf of its own, below one branch. member: the id of the only one. */
void dbfile_write(const char *path, uint64_t member, const struct dbfile_change *changes, size_t n);
/* The same with a second member; 0: none. */
void dbfile_write_two(const char *path, uint64_t member, uint64_t second,
	const struct dbfile_change *changes, size_t n);

#endif

/*
 * One server for rescue/rescue.h, in virtual time: real files and a real cluster/local.h, with a replaced supervisor and
 * etcd. Each rename, unlink and fsync is a step that can fail, or at which the power can be cut.
 */
#ifndef TESTS_UNIT_RESCUE_WORLD_H
#define TESTS_UNIT_RESCUE_WORLD_H

#include <stdatomic.h>

#include "identity/identity.h"
#include "rescue/rescue.h"
#include "tests/unit/storage/etcd/dbfile_help.h"

#define WORLD_REVISION 50 /* of the server's database */
#define WORLD_MEMBER   0x1f

enum world_restore { RESTORE_WORKS, RESTORE_FAILS, RESTORE_EMPTY, RESTORE_OLDER, RESTORES };

struct world {
	struct identity identity;
	struct conf *conf;
	struct loop *loop;
	struct worker *worker;
	struct rescue *rescue;

	/* What the test sets. */
	enum world_restore restore;
	const char *cannot_start; /* why the new etcd fails; NULL: it starts */
	usec_t start_takes;
	const char *cannot_recover; /* why the older data can't be corrected; NULL: they can */
	int64_t newest;
	const char *obstacle;
	unsigned fault_at; /* the step that fails; 0: none */
	bool cuts;	   /* all later ones fail, too */

	/* What has happened. */
	atomic_uint steps;
	unsigned stops, starts, recoveries;
	char listens[64]; /* the URL of the last start */
	bool done;
	int rc;
	struct err why, waits;
};

extern struct world w;

void world_set_up(void);
void world_tear_down(void);
/* In paths.etcd_dir; valid until the next call. */
const char *world_path(const char *file);
/* Writes a database of this collective. change: one more change at that revision; NULL: none. */
void world_write(const char *file, int64_t revision, const struct dbfile_change *change);
int64_t world_revision(const char *file);

void world_begin(const char *file);
/* Ends early when the rescue is done, or the power is cut. */
void world_run(usec_t time);
/* After a power cut. An interrupted rescue goes on. */
void world_boot(void);

/* The former etcd could go on as if nothing had happened. */
void world_assert_unchanged(void);
/* The new etcd is in place with this revision, and the former data are archived. */
void world_assert_rescued(int64_t revision);
bool world_is_committed(void);

#endif

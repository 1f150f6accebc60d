#include "config.h"
#include "copy/replica_invalid.h"

#include <stdbool.h>

#include "base/log.h"
#include "base/macros.h"
#include "base/mem.h"
#include "io/loop.h"
#include "copy/invalid_keys.h"
#include "model/db.h"

#define PERIOD (60 * USEC_PER_SEC)

struct replica_invalid {
	struct loop *loop;
	struct invalid_keys *keys;
	const struct db *db; /* in replica_invalid_log() */
	usec_t until;	     /* end of the present period */
	unsigned logged;     /* in it */
	size_t left_out;     /* new keys that were not logged */
	size_t not_kept;     /* keys that `keys` had no room for, the last time */
};

struct replica_invalid *replica_invalid_new(struct loop *loop)
{
	struct replica_invalid *invalid = xcalloc(1, sizeof(*invalid));

	invalid->loop = loop;
	invalid->keys = invalid_keys_new();
	return invalid;
}

void replica_invalid_free(struct replica_invalid *invalid)
{
	if (!invalid)
		return;
	invalid_keys_free(invalid->keys);
	free(invalid);
}

/* With more keys than can be remembered, those that were are kept: searching all of them for each key takes too long. */
static bool replica_invalid_is_full(const struct replica_invalid *invalid)
{
	return db_invalid(invalid->db) > INVALID_KEYS_MAX &&
	       invalid_keys_count(invalid->keys) == INVALID_KEYS_MAX;
}

static void replica_invalid_on_key(const char *key, const char *why, void *arg)
{
	struct replica_invalid *invalid = arg;
	int64_t mod_revision = 0;

	if (replica_invalid_is_full(invalid))
		return;
	(void)db_raw(invalid->db, key, &mod_revision);
	if (!invalid_keys_add(invalid->keys, key, mod_revision))
		return;
	if (invalid->logged >= REPLICA_INVALID_BURST) {
		invalid->left_out++;
		return;
	}
	invalid->logged++;
	log_warning("database", "%s: %s", key, why);
}

void replica_invalid_log(struct replica_invalid *invalid, const struct db *db)
{
	size_t not_kept;

	if (loop_now(invalid->loop) >= invalid->until) {
		invalid->until = loop_now(invalid->loop) + PERIOD;
		invalid->logged = 0;
	}
	invalid->db = db;
	/* a batch may follow every few milliseconds, each with invalid keys */
	if (!replica_invalid_is_full(invalid)) {
		invalid_keys_begin(invalid->keys);
		db_each_invalid(db, replica_invalid_on_key, invalid);
	}
	if (!replica_invalid_is_full(invalid))
		invalid_keys_end(invalid->keys);
	not_kept = db_invalid(db) - MIN(db_invalid(db), invalid_keys_count(invalid->keys));
	if ((invalid->left_out || not_kept > invalid->not_kept) &&
		invalid->logged <= REPLICA_INVALID_BURST) {
		invalid->logged++;
		log_warning("database",
			"%zu keys in all can't be used; %zu of them were not named here",
			db_invalid(db), invalid->left_out + not_kept);
		invalid->left_out = 0;
	}
	invalid->not_kept = not_kept;
}

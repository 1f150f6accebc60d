#include "config.h"
#include "migration/migration.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "migration/migration_fence.h"
#include "migration/migration_target.h"
#include "migration/transfer.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/history.h"
#include "record/migration_record.h"
#include "trust/seal.h"

#define TRANSFERS_MAX 50
#define TIME_PER_KEY  50 /* microseconds; etcd 3.4 needs a tenth of that to read or delete one */

enum migration_step {
	MIGRATION_TAKING,
	MIGRATION_PREPARING, /* the new etcd */
	MIGRATION_COPYING,   /* for the first time */
	MIGRATION_CLOSING,
	MIGRATION_COMPARING, /* and copying what differs */
	MIGRATION_RECORDING, /* the entry of history */
	MIGRATION_LEAVING,
	/* Undoing: */
	MIGRATION_RELEASING,
	MIGRATION_CLEARING,
	MIGRATION_ENDED,
};

struct migration {
	struct migration_config config;
	char id[MIGRATION_ID_LEN + 1];
	enum migration_step step;
	struct migration_fence *fence;
	struct migration_target *target;
	struct transfer *transfer;
	struct loop_defer *begin;
	unsigned transfers;
	size_t keys;	  /* the most that a transfer has seen */
	int64_t revision; /* of the present etcd, at which both were equal */
	struct history_entry *entry;
	char *sealed; /* the bundle */
	int rc;	      /* why it is being undone */
	struct err why;
};

static void migration_end(struct migration *m, int rc, const char *why)
{
	m->step = MIGRATION_ENDED;
	m->config.done(rc, why, m->config.arg);
}

usec_t migration_allowance(const struct migration *m)
{
	return (usec_t)m->keys * TIME_PER_KEY;
}

bool migration_may_have_moved(const struct migration *m)
{
	return migration_fence_undecided(m->fence);
}

/* ---- undoing ---- */

static void migration_undo(struct migration *m, int rc, const char *why)
{
	/* that the outcome of some step is unknown says nothing about the move */
	m->rc = err_set(&m->why, rc == -EINPROGRESS ? -EIO : rc, "%s", why);
	transfer_free(TAKE(m->transfer));
	m->step = MIGRATION_RELEASING;
	migration_fence_release(m->fence, migration_allowance(m));
}

/* Adds to the error what could not be undone. */
static void migration_remains(struct migration *m, const char *what, const char *why)
{
	struct err before = m->why;

	log_warning("etcd", "the migration stopped, but %s: %s", what, why);
	err_set(&m->why, m->rc, "%s; %s (%s)", before.text, what, why);
}

static void migration_on_released(struct migration *m, int rc, const char *why)
{
	if (rc == -EALREADY) {
		migration_end(m, 0, "");
		return;
	}
	if (migration_may_have_moved(m)) {
		err_set(&m->why, 0, MIGRATION_UNKNOWN " (%s)", why);
		migration_end(m, -EINPROGRESS, m->why.text);
		return;
	}
	if (rc < 0)
		migration_remains(
			m, "changes may be refused until this server reaches etcd again", why);
	m->step = MIGRATION_CLEARING;
	migration_target_clear(m->target, migration_allowance(m));
}

/* ---- copying ---- */

static void migration_transfer(struct migration *m);

static void migration_on_progress(size_t keys, void *arg)
{
	struct migration *m = arg;

	m->keys = MAX(m->keys, keys);
	m->config.progress(
		m->step == MIGRATION_COPYING ? "copying" : "comparing", keys, m->config.arg);
}

static int migration_seal(struct migration *m, struct err *err)
{
	CLEANUP(secret_freep) char *text = NULL;
	int rc = bundle_encode(m->config.bundle, &text, err);

	return rc < 0 ? rc
		      : seal_value(m->config.rt->identity->bundle, KEY_ETCD_MOVED, text,
				strlen(text), &m->sealed, err);
}

static void migration_leave(struct migration *m)
{
	struct err err = {""};
	/* once, so that etcd/moved is recognized whichever attempt has written it */
	int rc = m->sealed ? 0 : migration_seal(m, &err);

	if (rc < 0) {
		migration_undo(m, rc, err.text);
		return;
	}
	m->step = MIGRATION_LEAVING;
	migration_fence_leave(m->fence, m->revision, m->sealed, migration_allowance(m));
}

static void migration_on_transferred(
	int rc, const char *why, const struct transfer_result *result, void *arg)
{
	struct migration *m = arg;

	if (rc < 0) {
		migration_undo(m, rc, why);
		return;
	}
	log_info("etcd",
		"%zu keys are in both etcds at revision %" PRId64 ", %zu of them newly written",
		result->keys, result->revision, result->changed);
	if (m->step == MIGRATION_COPYING) {
		transfer_free(TAKE(m->transfer));
		m->step = MIGRATION_CLOSING;
		migration_fence_close(m->fence);
	} else if (result->unsure) {
		migration_transfer(m);
	} else {
		m->revision = result->revision;
		m->step = MIGRATION_RECORDING;
		migration_target_record(m->target, m->entry);
	}
}

static void migration_transfer(struct migration *m)
{
	const struct transfer_config config = {
		.from = member_etcd(m->config.member),
		.to = migration_target_etcd(m->target),
		.from_prefix = member_prefix(m->config.member),
		.to_prefix = migration_target_prefix(m->target),
		.guard = migration_target_guard(m->target),
		.progress = migration_on_progress,
		.done = migration_on_transferred,
		.arg = m,
	};

	transfer_free(TAKE(m->transfer));
	if (m->transfers++ == TRANSFERS_MAX)
		migration_undo(m, -ETIMEDOUT,
			"the keys in the current etcd keep changing: find out what is writing to "
			"it (collective etcdctl watch --prefix /)");
	else
		m->transfer = transfer_new(&config);
}

/* ---- steps ---- */

static void migration_on_closed(struct migration *m)
{
	struct err err = {""};
	int rc = m->config.check(&err, m->config.arg);

	if (rc < 0) {
		migration_undo(m, rc, err.text);
		return;
	}
	m->step = MIGRATION_COMPARING;
	migration_transfer(m);
}

static void migration_on_left(struct migration *m, int rc, const char *why)
{
	if (rc == -EAGAIN) {
		m->step = MIGRATION_COMPARING;
		migration_transfer(m);
	} else if (rc < 0) {
		migration_undo(m, rc, why);
	} else {
		migration_end(m, 0, "");
	}
}

static void migration_on_fence(int rc, const char *why, void *arg)
{
	struct migration *m = arg;

	if (m->step == MIGRATION_RELEASING) {
		migration_on_released(m, rc, why);
	} else if (m->step == MIGRATION_LEAVING) {
		migration_on_left(m, rc, why);
	} else if (rc < 0) {
		migration_undo(m, rc, why);
	} else if (m->step == MIGRATION_TAKING) {
		m->step = MIGRATION_PREPARING;
		migration_target_prepare(m->target);
	} else {
		migration_on_closed(m);
	}
}

static void migration_on_target(int rc, const char *why, void *arg)
{
	struct migration *m = arg;

	if (m->step == MIGRATION_CLEARING) {
		if (rc < 0)
			migration_remains(m,
				"the copied keys stay in the new etcd until the next attempt", why);
		migration_end(m, m->rc, m->why.text);
	} else if (m->step != MIGRATION_PREPARING && m->step != MIGRATION_RECORDING) {
		/* it was stopped meanwhile */
		return;
	} else if (rc < 0) {
		migration_undo(m, rc, why);
	} else if (m->step == MIGRATION_RECORDING) {
		migration_leave(m);
	} else {
		m->step = MIGRATION_COPYING;
		migration_transfer(m);
	}
}

void migration_stop(struct migration *m, const char *why)
{
	if (m->step < MIGRATION_RELEASING)
		migration_undo(m, -ECANCELED, why);
}

/* ---- life ---- */

static void migration_on_begin(void *arg)
{
	struct migration *m = arg;

	if (m->step == MIGRATION_TAKING)
		migration_fence_take(m->fence);
}

int migration_new(struct migration **ret, const struct migration_config *config, struct err *err)
{
	struct migration *m = xcalloc(1, sizeof(*m));
	const struct migration_fence_config fence = {
		.loop = config->rt->loop,
		.member = config->member,
		.id = m->id,
		.own = config->bundle->own_etcd,
		.done = migration_on_fence,
		.arg = m,
	};
	const struct migration_target_config target = {
		.rt = config->rt,
		.conf = config->conf,
		.bundle = config->bundle,
		.id = m->id,
		.done = migration_on_target,
		.arg = m,
	};
	const struct history_spec spec = {
		.kind = HISTORY_MIGRATED,
		.by = member_name(config->member),
		.actor = config->actor,
		.reason = config->bundle->own_etcd ? "from an external etcd to the built-in etcd"
						   : "from the built-in etcd to an external etcd",
	};
	int rc;

	m->config = *config;
	m->entry = history_entry_new(&spec);
	snprintf(m->id, sizeof(m->id), "%016" PRIx64, random_u64());
	m->fence = migration_fence_new(&fence);
	m->begin = loop_defer_new(config->rt->loop, migration_on_begin, m);
	rc = migration_target_new(&m->target, &target, err);
	if (rc < 0) {
		migration_free(m);
		return rc;
	}
	loop_defer_schedule(m->begin);
	*ret = m;
	return 0;
}

void migration_free(struct migration *m)
{
	if (!m)
		return;
	transfer_free(m->transfer);
	migration_fence_free(m->fence);
	migration_target_free(m->target);
	loop_defer_free(m->begin);
	history_release(m->entry);
	free(m->sealed);
	free(m);
}

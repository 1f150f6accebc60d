#include "config.h"
#include "migration/migration.h"

#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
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
#include "record/migration_record.h"
#include "trust/seal.h"

#define TRANSFERS_MAX 50

enum migration_step {
	MIGRATION_TAKING,
	MIGRATION_PREPARING, /* the new etcd */
	MIGRATION_COPYING,   /* for the first time */
	MIGRATION_CLOSING,
	MIGRATION_COMPARING, /* and copying what differs */
	MIGRATION_LEAVING,   /* from here on it can't be ended */
	/* Undoing: */
	MIGRATION_RELEASING,
	MIGRATION_CLEARING,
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
	size_t keys;
	char *sealed; /* the bundle */
	int rc;	      /* why it is being undone */
	struct err why;
};

static void migration_undo(struct migration *m, int rc, const char *why)
{
	m->rc = err_set(&m->why, rc, "%s", why);
	transfer_free(TAKE(m->transfer));
	m->step = MIGRATION_RELEASING;
	migration_fence_release(m->fence);
}

/* ---- copying ---- */

static void migration_transfer(struct migration *m);

static void migration_on_progress(size_t keys, void *arg)
{
	struct migration *m = arg;

	m->config.progress(
		m->step == MIGRATION_COPYING ? "copying" : "comparing", keys, m->config.arg);
}

static int migration_seal(struct migration *m, struct err *err)
{
	CLEANUP(secret_freep) char *text = NULL;
	int rc = bundle_encode(m->config.bundle, &text, err);

	free(TAKE(m->sealed));
	return rc < 0 ? rc
		      : seal_value(m->config.identity->bundle, KEY_ETCD_MOVED, text, strlen(text),
				&m->sealed, err);
}

static void migration_leave(struct migration *m, int64_t revision)
{
	struct err err = {""};
	int rc = migration_seal(m, &err);

	if (rc < 0) {
		migration_undo(m, rc, err.text);
		return;
	}
	m->step = MIGRATION_LEAVING;
	migration_fence_leave(m->fence, revision, m->sealed);
}

static void migration_on_transferred(
	int rc, const char *why, const struct transfer_result *result, void *arg)
{
	struct migration *m = arg;
	struct err text = {""};

	err_set(&text, rc, "%s", why);
	m->keys = result->keys;
	log_info("etcd",
		"%zu keys are in both etcds at revision %" PRId64 ", %zu of them written now",
		result->keys, result->revision, result->changed);
	if (rc < 0) {
		migration_undo(m, rc, text.text);
	} else if (m->step == MIGRATION_COPYING) {
		transfer_free(TAKE(m->transfer));
		m->step = MIGRATION_CLOSING;
		migration_fence_close(m->fence);
	} else if (result->unsure) {
		migration_transfer(m);
	} else {
		migration_leave(m, result->revision);
	}
}

static void migration_transfer(struct migration *m)
{
	const struct transfer_config config = {
		.from = member_etcd(m->config.member),
		.to = migration_target_etcd(m->target),
		.from_prefix = member_prefix(m->config.member),
		.to_prefix = migration_target_prefix(m->target),
		.progress = migration_on_progress,
		.done = migration_on_transferred,
		.arg = m,
	};

	transfer_free(TAKE(m->transfer));
	if (m->transfers++ == TRANSFERS_MAX)
		migration_undo(m, -ETIMEDOUT,
			"the keys in the present etcd keep changing: see who writes to it "
			"(etcdctl watch)");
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
	} else if (rc < 0 && rc != -EINPROGRESS) {
		migration_undo(m, rc, why);
	} else {
		m->config.done(rc, why, m->config.arg);
	}
}

static void migration_on_fence(int rc, const char *why, void *arg)
{
	struct migration *m = arg;

	if (m->step == MIGRATION_RELEASING) {
		m->step = MIGRATION_CLEARING;
		migration_target_clear(m->target);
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
		m->config.done(m->rc, m->why.text, m->config.arg);
	} else if (rc < 0) {
		migration_undo(m, rc, why);
	} else {
		m->step = MIGRATION_COPYING;
		migration_transfer(m);
	}
}

void migration_stop(struct migration *m, const char *why)
{
	if (m->step < MIGRATION_LEAVING)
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
		.loop = config->loop,
		.member = config->member,
		.id = m->id,
		.own = config->bundle->own_etcd,
		.done = migration_on_fence,
		.arg = m,
	};
	const struct migration_target_config target = {
		.loop = config->loop,
		.http = config->http,
		.conf = config->conf,
		.identity = config->identity,
		.bundle = config->bundle,
		.id = m->id,
		.done = migration_on_target,
		.arg = m,
	};
	int rc;

	m->config = *config;
	snprintf(m->id, sizeof(m->id), "%016" PRIx64, random_u64());
	m->fence = migration_fence_new(&fence);
	m->begin = loop_defer_new(config->loop, migration_on_begin, m);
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
	free(m->sealed);
	free(m);
}

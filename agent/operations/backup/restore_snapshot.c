#include "config.h"
#include "backup/restore_snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "api/file.h"
#include "backup/dump_entry.h"
#include "backup/restore_accounts.h"
#include "backup/restore_keys.h"
#include "backup/restore_lost.h"
#include "backup/snapshot_contents.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/snapshot_keys.h"
#include "cluster/snapshots.h"
#include "command/env.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "copy/other_keys.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "io/descriptors.h"
#include "io/loop.h"
#include "io/worker.h"
#include "model/db.h"
#include "model/keys.h"
#include "trust/keyset.h"

#define PROGRESS_PERIOD USEC_PER_SEC

/* What the thread works on. It outlives a restore that ends early. */
struct reading {
	struct snapshot_source file;
	char *path; /* NULL: the client has passed the file */
	char *config_dir;
	struct keyset *keys;
	struct snapshot_contents contents;
};

struct restore_snapshot {
	struct command *cmd;
	command_step_fn *done;
	struct restore_reader *reader;
	struct restore_accounts *accounts;
	char name[TEXT_PRINTABLE_MAX];
	struct worker *worker;
	struct reading *reading; /* NULL: it has ended */
	struct loop_timer *progress;
	struct loop_defer *feed;
	uint64_t reported; /* bytes */
	struct snapshot_contents contents;
	struct restore_keys *keys; /* of this collective; NULL: the client has sent some */
	struct restore_lost *lost; /* NULL: the file is restored as it is */
	size_t at;
};

/* ---- on the thread ---- */

static int reading_run(void *data, struct err *err)
{
	struct reading *r = data;

	/* the folder belongs to the user of etcd, whose links must not be followed */
	if (r->path)
		r->file.fd = open(r->path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (r->file.fd < 0)
		return err_errno(err, -errno, "cannot open %s", r->path);
	snapshot_keys_load(r->config_dir, r->keys);
	return snapshot_contents_read(&r->contents, &r->file, err);
}

static void reading_drop(void *data)
{
	struct reading *r = data;

	descriptor_close(r->file.fd);
	snapshot_contents_done(&r->contents);
	keyset_free(r->keys);
	free(r->path);
	free(r->file.prefix);
	free(r->config_dir);
	free(r);
}

static int contents_free_run(void *data, struct err *err UNUSED)
{
	snapshot_contents_done(data);
	return 0;
}

static void contents_free_drop(void *data)
{
	snapshot_contents_done(data);
	free(data);
}

/* ---- giving it to the reader ---- */

static void snapshot_on_account(const struct store_kv *kv, void *arg)
{
	struct restore_snapshot *s = arg;

	if (strlen(kv->key) != kv->key_len)
		return;
	if (!text_eq(kv->key, KEY_UUID))
		restore_accounts_read_sealed(s->accounts,
			text_starts(kv->key, KEY_USERS) ? ACCOUNT_USER : ACCOUNT_GROUP,
			strchr(kv->key, '/') + 1, kv->value);
	else if (account_uuid_valid(kv->value))
		restore_accounts_uuid(s->accounts, kv->value);
}

/* Gives the reader the next node or group. False: it has all. */
static bool snapshot_feed(struct restore_snapshot *s)
{
	const struct snapshot_contents *c = &s->contents;
	const bool node = s->at >= c->n_groups;
	CLEANUP(json_freep) json *entry = NULL;
	size_t bytes = 0;

	if (s->lost)
		return restore_lost_feed(s->lost);
	if (s->at == c->n)
		return false;
	if (node)
		entry = dump_entry_node(c->db, c->objects[s->at].number, false, &bytes);
	else
		entry = dump_entry_group(c->db, c->objects[s->at].number, false, &bytes);
	restore_entry_read(s->reader, node, c->objects[s->at++].name, entry, false);
	return true;
}

static void snapshot_on_feed(void *arg)
{
	struct restore_snapshot *s = arg;
	const struct snapshot_contents *c = &s->contents;
	const struct command_env *env = s->cmd->env;
	usec_t until = loop_now(env->rt->loop) + COMMAND_SLICE;

	if (!env->parts->member || (s->lost && !command_db(s->cmd, NULL))) {
		command_fail(s->cmd, COMMANDS_MEMBERSHIP_CHANGED);
		return;
	}
	s->reader->bundle = env->rt->identity->bundle;
	s->reader->db = command_db(s->cmd, NULL);
	while (snapshot_feed(s)) {
		if (loop_now(env->rt->loop) >= until) {
			loop_defer_schedule(s->feed);
			return;
		}
	}
	if (s->lost)
		restore_lost_accounts(s->lost, snapshot_on_account, s);
	else
		other_keys_each(c->accounts, "", snapshot_on_account, s);
	loop_timer_at(s->progress, USEC_NEVER);
	s->done(s->cmd);
}

static int snapshot_check_keys(const struct restore_snapshot *s, const char *own, struct err *err)
{
	const struct snapshot_contents *c = &s->contents;

	for (size_t i = 0; i < c->n_key_ids && !s->reader->without_secrets; i++) {
		if (restore_keys_have(s->reader->keys, c->key_ids[i]))
			continue;
		return err_set(err, -ENOKEY,
			"its secrets and users are encrypted with the key %s of %s collective, "
			"which %s: use --keys with a cfg/collective from that time or a %s, or "
			"restore the rest with --without-secrets",
			c->key_ids[i], text_eq(c->collective, own) ? "this" : "another",
			s->keys ? "this server does not have" : "is not in the --keys file",
			INSTALL_SNAPSHOT_KEYS);
	}
	return 0;
}

static void snapshot_add_notes(const struct restore_snapshot *s, const struct reading *r)
{
	struct backup *backup = s->reader->backup;
	size_t invalid = db_invalid(s->contents.db);

	if (!s->contents.has_checksum)
		backup_note(backup, "%s has no checksum: only its structure was checked", s->name);
	if (!text_eq(s->contents.collective, r->file.own))
		backup_note(backup, "%s is a snapshot of another collective", s->name);
	if (invalid)
		backup_note(backup, "%s has %zu invalid key%s, which the collective did not use",
			s->name, invalid, PLURAL(invalid));
}

static void snapshot_on_read(int rc, const char *why, void *arg)
{
	struct restore_snapshot *s = arg;
	struct reading *r = TAKE(s->reading);
	struct err err = {""};

	s->contents = r->contents;
	r->contents = (struct snapshot_contents){.n = 0};
	if (!s->reader->keys)
		s->reader->keys = s->keys = restore_keys_of_keyset(TAKE(r->keys));
	rc = rc < 0 ? err_set(&err, rc, "%s", why) : snapshot_check_keys(s, r->file.own, &err);
	if (rc < 0) {
		command_failf(s->cmd, "%s was not restored: %s%s", s->name, err.text,
			rc == -EBADMSG ? "; specify an intact, uncompressed snapshot, or the "
					 "folder of a dump"
				       : "");
		return;
	}
	snapshot_add_notes(s, r);
	backup_take_verbatim(s->reader->backup);
	if (s->contents.created && text_eq(s->contents.collective, r->file.own) &&
		(s->reader->merges || s->reader->replaces) && s->cmd->env->parts->member)
		s->lost = restore_lost_new(s->cmd->env, &s->contents, s->reader);
	loop_defer_schedule(s->feed);
}

/* Silent while a read hangs, so that the client's timeout measures the lack of progress. */
static void snapshot_on_progress(void *arg)
{
	struct restore_snapshot *s = arg;
	uint64_t bytes = s->reading ? atomic_load(&s->reading->file.bytes) : s->reported;

	if (!s->reading || bytes != s->reported)
		command_progress(s->cmd, "bytes", (int64_t)bytes);
	s->reported = bytes;
	loop_timer_after(s->progress, PROGRESS_PERIOD);
}

/* ---- life ---- */

static int snapshot_find_file(
	struct restore_snapshot *s, const json *message, struct reading *r, struct err *err)
{
	const char *name = json_text(json_get(message, "file"));
	const struct api_file *passed = name ? api_request_file(s->cmd->req, name) : NULL;

	if (name && !passed)
		return err_set(err, -EBADF,
			"a file can't be passed to another member: run this command without "
			"collective on");
	if (!name && json_str(message, "name", &name, err) < 0)
		return -EINVAL;
	text_printable(name, strlen(name), s->name);
	if (passed) {
		r->file.fd = fcntl(passed->fd, F_DUPFD_CLOEXEC, 0);
		return r->file.fd < 0 ? err_errno(err, -errno, "cannot use %s", s->name) : 0;
	}
	if (strchr(name, '/'))
		return err_set(err, -EINVAL, "'%s' is not the name of a snapshot", s->name);
	r->path = xasprintf(
		"%s/" SNAPSHOTS_FOLDER "/%s", s->cmd->env->rt->conf->paths.etcd_dir, name);
	return 0;
}

int restore_snapshot_new(struct restore_snapshot **ret, struct command *cmd, const json *message,
	struct restore_reader *reader, struct restore_accounts *accounts, command_step_fn *done,
	struct err *err)
{
	const struct runtime *rt = cmd->env->rt;
	struct restore_snapshot *s = xcalloc(1, sizeof(*s));
	struct reading *r = xcalloc(1, sizeof(*r));
	const char *prefix;
	int rc = json_str_or(message, "prefix", NULL, &prefix, err);

	*s = (struct restore_snapshot){
		.cmd = cmd, .done = done, .reader = reader, .accounts = accounts};
	s->progress = loop_timer_new(rt->loop, "snapshot", snapshot_on_progress, s);
	s->feed = loop_low_priority_new(rt->loop, snapshot_on_feed, s);
	r->file.fd = -1;
	if (rc == 0)
		rc = snapshot_find_file(s, message, r, err);
	if (rc == 0)
		rc = keyset_of_bundle(rt->identity->bundle, &r->keys, err);
	if (rc == 0)
		rc = worker_new(&s->worker, rt->loop, err);
	if (rc < 0) {
		reading_drop(r);
		restore_snapshot_free(s);
		return rc;
	}
	r->file.prefix = xstrdup_null(prefix);
	r->config_dir = xstrdup(rt->conf->paths.config_dir);
	snprintf(r->file.own, sizeof(r->file.own), "%s", rt->identity->bundle->id);
	s->reading = r;
	worker_submit(s->worker, reading_run, r, reading_drop, snapshot_on_read, s);
	loop_timer_after(s->progress, PROGRESS_PERIOD);
	*ret = s;
	return 0;
}

const char *restore_snapshot_name(const struct restore_snapshot *s)
{
	return s ? s->name : NULL;
}

uint64_t restore_snapshot_checksum(const struct restore_snapshot *s)
{
	const struct snapshot_contents *c = &s->contents;

	return hash_bytes(
		&(struct hash_key){.k0 = c->identity}, c->collective, strlen(c->collective));
}

void restore_snapshot_free(struct restore_snapshot *s)
{
	if (!s)
		return;
	if (s->reading)
		atomic_store(&s->reading->file.stop, true);
	if (s->worker)
		worker_abandon(s->worker);
	restore_lost_free(s->lost);
	/* freeing a large database would keep the loop busy */
	if (s->contents.db)
		worker_submit(s->cmd->env->rt->disk, contents_free_run,
			xmemdup(&s->contents, sizeof(s->contents)), contents_free_drop, NULL, NULL);
	restore_keys_free(s->keys);
	loop_timer_free(s->progress);
	loop_defer_free(s->feed);
	free(s);
}

/*
 * The connection on which confluent follows: the load, then calls and answers.
 *
 * Only one message is under way at a time, because each has to begin a TLS record: 3.15 waits for its socket although OpenSSL
 * has more bytes, and both versions read a length with a single call. A keepalive of confluent looks like a receipt, so a
 * receipt only sets the pace; what proves a call is its probe (bridge/mirror.h).
 */
#include "config.h"
#include "bridge/bridge_private.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "bridge/dialog.h"
#include "bridge/message.h"
#include "bridge/pack.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "io/stream.h"
#include "trust/confluent_keys.h"
#include "wire/service_cfg.h"

#define KEEPALIVE    (5 * USEC_PER_SEC)
#define ASK_TIMEOUT  (60 * USEC_PER_SEC)
#define ASK_AGAIN    (100 * USEC_PER_MSEC)
#define CALL_PAUSE   (50 * USEC_PER_MSEC)
#define CALL_CROWD   8 /* writes of confluent under way */
#define PROBES	     3
#define DATABASE_MAX ((size_t)2 << 30)
#define LOAD_POLL    (200 * USEC_PER_MSEC)
/* A load has failed if confluent answers so many polls without acknowledging it. */
#define LOAD_POLLS 10

struct follower {
	struct bridge *b;
	struct stream *stream;
	struct confluent_keys
		*keys;	 /* those of the load; NULL: confluent encrypts its secrets itself */
	usec_t sent_at;	 /* of the last message */
	usec_t heard_at; /* or when it last owed nothing */
	bool unacknowledged;
	struct loop_timer *keepalive;
	bool loaded;
	bool from_v4;	/* false until confluent has told its version, after the load */
	bool polling;	/* the request of `dialog` is a poll during the load */
	unsigned polls; /* that were answered after all of the load was sent */
	enum { CALL_NONE, CALL_SENT, CALL_PROBED } call;
	usec_t called_at; /* the end of the last call with a probe */
	struct loop_timer *pause;
	unsigned probes;
	/* Requests at confluent's socket. `again` repeats one that has failed. */
	struct dialog *dialog;
	struct loop_timer *again;
	json *attributes;
	struct dialog *console; /* opens one; NULL: none does */
};

static void follower_fail_load(struct bridge *b, const char *why)
{
	log_warning("bridge", "confluent has failed to load the database; see /var/log/confluent");
	b->failed_loads++;
	b->refuses = true;
	follower_end(b, why);
}

/* ---- requests at confluent's socket ---- */

static void follower_ask(void *arg);

/* A confluent that has refused or abandoned a load says nothing, and may leave its connection open. But it answers requests,
 * which one that is loading does not. Answers are counted rather than time, so that a slow server is not misjudged. */
static void follower_on_poll(const struct dialog_answer *answer, void *arg)
{
	struct follower *f = arg;

	f->polling = false;
	if (f->loaded) {
		follower_ask(f);
		return;
	}
	if (answer->rc == 0 && stream_queued(f->stream) == 0)
		f->polls++;
	if (f->polls < LOAD_POLLS) {
		loop_timer_after(f->again, LOAD_POLL);
		return;
	}
	follower_fail_load(f->b, "it has refused or abandoned the load");
}

static void follower_on_attributes(const struct dialog_answer *answer, void *arg)
{
	struct follower *f = arg;
	const json *frame;

	if (answer->rc < 0 || answer->code) {
		sm_trouble(&f->b->sm, "it does not list its attributes: %s", answer->error);
		loop_defer_schedule(f->b->work);
		loop_timer_after(f->again, ASK_AGAIN);
		return;
	}
	f->attributes = json_new_object();
	json_foreach (frame, answer->frames) {
		if (json_is_object(frame) && json_first(frame))
			json_set_null(f->attributes, json_name(json_first(frame)));
	}
	follower_ask(f);
}

static void follower_on_version(const struct dialog_answer *answer, void *arg)
{
	struct follower *f = arg;
	const char *version = message_text(json_first(answer->frames), "version/value");
	CLEANUP(freep) char *reason = xasprintf("confluent %.40s", version ? version : "");

	if (answer->rc < 0) {
		loop_timer_after(f->again, ASK_AGAIN);
		return;
	}
	f->from_v4 = !version || !text_starts(version, "3.");
	mirror_withhold_secrets(f->b->mirror, !f->from_v4);
	mirror_adapt(f->b->mirror, TAKE(f->attributes), !version || text_starts(version, "4.0."));
	bridge_move(f->b, BRIDGE_FOLLOWING, reason);
}

static void follower_on_probe(const struct dialog_answer *answer, void *arg)
{
	struct follower *f = arg;
	struct mirror *mirror = f->b->mirror;
	bool applied = answer->rc == 0 && (answer->code == 0 || answer->code == 404) &&
		       mirror_probe_passes(mirror, answer->code == 0, answer->frames);

	/* the receipt may have been a keepalive, and the call still to come */
	if (!applied && (answer->rc < 0 || ++f->probes < PROBES)) {
		loop_timer_after(f->again, ASK_AGAIN);
		return;
	}
	/* Such a confluent answers no probe, but still applies calls. Deleting its nodes would end their installations. */
	if (answer->code >= 500 && strstr(answer->error, "Filesystem full"))
		applied = true;
	if (!applied)
		log_debug("bridge", "a call had no effect on %s %s", mirror_probe(mirror),
			answer->error);
	mirror_done(mirror, applied);
	f->call = CALL_NONE;
	f->called_at = loop_now(f->b->loop);
	loop_defer_schedule(f->b->work);
}

static void follower_ask(void *arg)
{
	struct follower *f = arg;
	const char *path = "/version";
	dialog_fn *done = follower_on_version;

	if (!f->loaded) {
		f->polling = true;
		done = follower_on_poll;
	} else if (f->call) {
		path = mirror_probe(f->b->mirror);
		done = follower_on_probe;
	} else if (!f->attributes) {
		path = "/nodegroups/everything/attributes/all";
		done = follower_on_attributes;
	}
	dialog_ask(f->dialog, dialog_request("retrieve", NULL, "%s", path), ASK_TIMEOUT, done);
}

static void follower_on_console_left(const struct dialog_answer *answer UNUSED, void *arg)
{
	struct follower *f = arg;

	dialog_free(TAKE(f->console));
	loop_defer_schedule(f->b->work);
}

static void follower_on_console(const struct dialog_answer *answer, void *arg)
{
	struct follower *f = arg;

	if (answer->rc < 0 || answer->code)
		follower_on_console_left(answer, f);
	else
		dialog_ask(f->console, dialog_request("stop", NULL, "/"), ASK_TIMEOUT,
			follower_on_console_left);
}

/* One after the other, so that requests for power have their turn. */
static void follower_open_console(struct follower *f)
{
	CLEANUP(freep) char *node = f->console ? NULL : mirror_take_console(f->b->mirror);
	json *parameters;

	if (!node)
		return;
	parameters = json_new_object();
	json_set_str(parameters, "skipreplay", "True");
	f->console = dialog_new(f->b->loop, f->b->conf->hardware.socket, f);
	dialog_ask(f->console,
		dialog_request("start", parameters, "/nodes/%s/console/session", node), ASK_TIMEOUT,
		follower_on_console);
}

/* ---- messages ---- */

/* Calls pass answers, because a node's key must not wait behind the reports of hundreds of others. While answers wait or many
 * writes are under way, a pause follows each call: the answers get their turn, and the changes of that time share the next call. */
static bool follower_may_call(struct follower *f, usec_t now)
{
	usec_t at = f->called_at + CALL_PAUSE;

	if (f->b->sm.state != BRIDGE_FOLLOWING || f->call)
		return false;
	if (now >= at || (f->b->n_commits < CALL_CROWD && !json_first(f->b->answers)))
		return true;
	loop_timer_at(f->pause, at);
	return false;
}

static json *follower_next(struct follower *f, usec_t now)
{
	const json *answer = json_first(f->b->answers);
	json *message = NULL;

	if (follower_may_call(f, now) && (message = mirror_next(f->b->mirror, now))) {
		f->call = CALL_SENT;
		f->probes = 0;
	} else if (answer) {
		message = json_clone(answer);
		json_remove(f->b->answers, json_name(answer));
	} else if (now >= f->sent_at + KEEPALIVE || !f->loaded) {
		/* Always true: without it root would lose power and sensors on a member that is cut off. */
		message = json_new_object();
		json_set_bool(message, "quorum", true);
	}
	return message;
}

void follower_work(struct follower *f)
{
	usec_t now = loop_now(f->b->loop);
	CLEANUP(json_wipep) json *message = NULL;
	struct buf b = BUF_INIT(DATABASE_MAX);
	int rc;

	if (f->b->sm.state == BRIDGE_FOLLOWING)
		follower_open_console(f);
	if (!f->unacknowledged && !f->call)
		f->heard_at = now;
	if (f->unacknowledged || stream_queued(f->stream) > 0 || !(message = follower_next(f, now)))
		return;
	rc = pack_put(&b, message, f->keys);
	if (rc == 0)
		rc = stream_send(f->stream, b.data, b.len);
	buf_wipe(&b);
	f->unacknowledged = true;
	f->sent_at = now;
	loop_timer_after(f->keepalive, KEEPALIVE);
	if (rc < 0)
		follower_end(f->b, "a message can't be sent");
}

usec_t follower_silent_since(const struct follower *f)
{
	return f->loaded && (f->unacknowledged || f->call) ? f->heard_at : USEC_NEVER;
}

bool follower_has_answered(const struct follower *f)
{
	return !json_first(f->b->answers) && stream_queued(f->stream) == 0;
}

bool follower_needs_watchdog(const struct follower *f)
{
	return f->from_v4;
}

static void follower_on_receipt(struct follower *f)
{
	f->unacknowledged = false;
	if (!f->loaded) {
		f->loaded = true;
		f->b->failed_loads = 0;
		f->b->refuses = false;
		if (!f->polling)
			loop_timer_after(f->again, 0);
	} else if (f->call == CALL_SENT && mirror_probe(f->b->mirror)) {
		f->call = CALL_PROBED;
		follower_ask(f);
	} else if (f->call == CALL_SENT) {
		f->call = CALL_NONE;
		mirror_done(f->b->mirror, true);
	}
}

static void follower_on_readable(struct buf *received, void *arg)
{
	struct follower *f = arg;
	struct err err = {""};
	int rc;

	f->heard_at = loop_now(f->b->loop);
	loop_defer_schedule(f->b->work);
	do {
		CLEANUP(json_wipep) json *message = NULL;

		rc = pack_take(received, &message, &err);
		if (rc > 0 && message)
			commit_begin(f->b, message);
		else if (rc > 0 && f->unacknowledged)
			follower_on_receipt(f);
	} while (rc > 0);
	if (rc < 0)
		follower_end(f->b, err.text);
	/* Confluent does not set TCP_NODELAY, so its receipt would wait 40 ms behind its own write. */
	else if (f->unacknowledged || !json_first(f->b->answers))
		stream_acknowledge(f->stream);
}

static void follower_wake(void *arg)
{
	const struct follower *f = arg;

	loop_defer_schedule(f->b->work);
}

static void follower_on_keepalive(void *arg)
{
	struct follower *f = arg;

	loop_timer_after(f->keepalive, KEEPALIVE);
	loop_defer_schedule(f->b->work);
}

static void follower_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	const struct follower *f = arg;

	if (f->loaded)
		follower_end(f->b, "it has closed its connection");
	else
		follower_fail_load(f->b, "it has closed its connection during the load");
}

/* ---- life ---- */

/* A load replaces all of confluent's globals, also the folder of logs that it has read at its start. */
static json *follower_globals(const struct bridge *b)
{
	CLEANUP(freep) char *logs = NULL;
	json *globals = json_new_object();
	struct err err = {""};

	if (b->uuid)
		json_set_str(globals, "confluent_uuid", b->uuid);
	if (service_cfg_read_logs(b->conf->hardware.folder, &logs, &err) < 0)
		log_warning("bridge", "confluent will log consoles to its default folder: %s",
			err.text);
	else if (logs)
		json_set_str(globals, "logdirectory", logs);
	return globals;
}

static int follower_send_database(struct follower *f)
{
	const struct bridge *b = f->b;
	CLEANUP(secret_freep) char *key = xasprintf("*unencrypted:%s", b->master_key);
	json *keys = json_new_object(), *size = json_new_object();
	struct buf database = BUF_INIT(DATABASE_MAX);
	int rc = mirror_load(b->mirror, b->failed_loads >= FAILED_LOADS_MAX, &database);
	struct err err = {""};

	if (confluent_keys_unlock(key, NULL, NULL, &f->keys, &err) < 0)
		log_warning("bridge", "cannot use confluent's master key: %s", err.text);
	json_set_str(keys, "cryptkey", key);
	json_set_number(size, "txcount", 0);
	json_set_number(size, "dbsize", (int64_t)database.len);
	message_send(f->stream, keys, -1);
	message_send(f->stream, mirror_members(b->mirror), -1);
	message_send(f->stream, follower_globals(b), -1);
	message_send(f->stream, size, -1);
	if (rc == 0)
		rc = stream_send(f->stream, database.data, database.len);
	buf_wipe(&database);
	return rc;
}

void follower_begin(struct bridge *b, struct stream *stream)
{
	static const struct stream_limits limits = {
		.receive = PACK_HEADER + PACK_MAX, .send = DATABASE_MAX};
	static const struct stream_ops ops = {.readable = follower_on_readable,
		.drained = follower_wake,
		.closed = follower_on_closed};
	struct follower *f = b->follower = xcalloc(1, sizeof(*f));

	f->b = b;
	f->stream = stream;
	f->dialog = dialog_new(b->loop, b->conf->hardware.socket, f);
	f->again = loop_timer_new(b->loop, "probe", follower_ask, f);
	f->keepalive = loop_timer_new(b->loop, "keepalive", follower_on_keepalive, f);
	f->pause = loop_timer_new(b->loop, "pause", follower_wake, f);
	loop_timer_after(f->again, LOAD_POLL);
	stream_set_user(stream, &limits, &ops, f);
	bridge_move(b, BRIDGE_LOADING,
		b->failed_loads >= FAILED_LOADS_MAX ? "without nodes, since loads have failed"
						    : "it has connected");
	if (follower_send_database(f) < 0)
		follower_end(b, "the database is too large");
}

void follower_end(struct bridge *b, const char *why)
{
	struct follower *f = TAKE(b->follower);

	if (!f)
		return;
	bridge_move(b, BRIDGE_WAITING, why);
	commits_orphan(b);
	loop_timer_after(b->invite_timer, b->failed_loads ? USEC_PER_SEC : 0);
	stream_free(f->stream);
	dialog_free(f->dialog);
	dialog_free(f->console);
	loop_timer_free(f->again);
	loop_timer_free(f->pause);
	loop_timer_free(f->keepalive);
	json_free(f->attributes);
	confluent_keys_free(f->keys);
	free(f);
}

/*
 * A write of confluent, from its call to the answer. Confluent does not apply its own write, so the order is: the requests at
 * the agent's socket, which answers when etcd has them; `sync`, which names a revision that includes them, after the barrier
 * if one is needed; confluent has the entries that were written; the answer.
 *
 * While the lease is valid, a request that the agent did not answer or could not carry out is repeated, so a restart of the
 * agent loses no write. Setting can be repeated. Deleting, renaming and creating an account would then be refused, so each
 * attempt of these follows a probe that shows whether the last one was carried out. A refusal is never taken for success.
 */
#include "config.h"
#include "bridge/bridge_private.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "bridge/dialog.h"
#include "bridge/message.h"
#include "bridge/translate.h"
#include "conf/conf.h"
#include "io/loop.h"

#define COMMITS_MAX 4096
#define WRITING_MAX 32 /* connections to the agent */
#define RETRY	    (100 * USEC_PER_MSEC)
#define TIMEOUT	    (30 * USEC_PER_SEC) /* of a request, and of its repetitions */

struct commit {
	struct list link;
	struct bridge *b;
	char *xid; /* NULL: nobody waits for the answer */
	enum { QUEUED, WRITING, WRITTEN, SYNCING, APPLYING } stage;
	struct translation translation;
	const json *request; /* the current one */
	bool probing;	     /* the probe is under way, not the request */
	bool needed;	     /* a probe has shown that the request had yet to be carried out */
	bool unknown;	     /* an attempt may have been carried out */
	usec_t deadline;
	struct dialog *dialog;
	struct loop_timer *retry;
	int64_t sync, revision, ticket;
};

/* exception: NULL, or its type in Python. */
static void commit_answer(
	struct bridge *b, const char *xid, const char *exception, const char *text)
{
	json *answer = json_set(b->answers, xid, json_new_object());
	json *failure;

	json_set_str(answer, "xid", xid);
	json_set_null(answer, "ret");
	failure = json_set(answer, "exc", exception ? json_new_array() : json_new_null());
	if (exception) {
		json_add_str(failure, exception);
		json_add_str(failure, text);
	}
	loop_defer_schedule(b->work);
}

static void commit_stop_writing(struct commit *c)
{
	c->b->n_writing -= c->stage == WRITING;
	c->stage = WRITTEN;
	c->deadline = loop_now(c->b->loop) + TIMEOUT + c->b->conf->member.ttl;
	dialog_free(TAKE(c->dialog));
	loop_timer_free(TAKE(c->retry));
}

static void commit_end(struct commit *c, const char *exception, const char *text)
{
	if (c->xid)
		commit_answer(c->b, c->xid, exception, text);
	commit_stop_writing(c);
	c->b->n_commits--;
	list_del(&c->link);
	json_wipe(c->translation.requests);
	json_free(c->translation.needs);
	free(c->xid);
	free(c);
}

static void commit_on_answer(const struct dialog_answer *answer, void *arg);

/* Returns the request for what the current one creates or deletes; NULL: it needs none. */
static json *commit_probe(const json *request)
{
	const char *operation = message_text(request, "operation"),
		   *path = message_text(request, "path");
	const char *name = message_text(request, "parameters/rename");

	if (text_eq(operation, "delete") && !text_starts(path, "/noderange/"))
		return dialog_request("retrieve", NULL, "%s", path);
	if (text_eq(operation, "create") && text_starts(path, "/user"))
		name = message_text(request, "parameters/name");
	return name ? dialog_request("retrieve", NULL, "/%.*s/%s", (int)strcspn(path + 1, "/"),
			      path + 1, name)
		    : NULL;
}

static void commit_send(struct commit *c)
{
	json *request = json_clone(c->request);

	/* Otherwise the log and the history would name the user that the bridge runs as. */
	json_set_str(request, "for", "confluent");
	c->probing = false;
	dialog_ask(c->dialog, request, TIMEOUT, commit_on_answer);
}

static void commit_attempt(void *arg)
{
	struct commit *c = arg;
	json *probe = commit_probe(c->request);

	c->probing = probe;
	if (probe)
		dialog_ask(c->dialog, probe, TIMEOUT, commit_on_answer);
	else
		commit_send(c);
}

static void commit_go_on(struct commit *c, const json *request)
{
	c->request = request;
	c->needed = c->unknown = false;
	c->deadline = loop_now(c->b->loop) + TIMEOUT;
	if (request)
		commit_attempt(c);
	else
		commit_stop_writing(c);
}

static void commit_on_probe(struct commit *c, int code)
{
	bool reached = code == (text_eq(message_text(c->request, "operation"), "delete") ? 404 : 0);

	c->needed |= !reached && !c->unknown;
	if (reached && c->needed && c->unknown)
		commit_go_on(c, json_next(c->request));
	else
		commit_send(c);
}

/* An agent that has restarted reports no lease until it reaches etcd, although that of its last run is still valid. */
static bool commit_may_repeat(const struct commit *c)
{
	const usec_t lease_end = usec_max(c->b->allow.until, c->b->former_lease_end);

	return loop_now(c->b->loop) < usec_min(c->deadline, lease_end);
}

static void commit_on_answer(const struct dialog_answer *answer, void *arg)
{
	struct commit *c = arg;
	const json *claim = json_first(json_at(json_first(answer->frames), "collective/claims"));
	const char *result = message_text(claim, "result");
	const char *why = text_eq(result, "failed") ? message_text(claim, "why") : NULL;
	bool failed = answer->rc < 0 || answer->code >= 500 || why, stored;

	loop_defer_schedule(c->b->work);
	if (text_eq(result, "no-candidate"))
		log_warning("bridge",
			"%s was discovered here, but this member is not one of its candidates; run "
			"collective claim on a candidate",
			message_text(c->request, "collective/noderange"));
	if (failed && commit_may_repeat(c)) {
		c->unknown |=
			!c->probing &&
			(answer->rc < 0 ? answer->rc != -ECONNREFUSED
					: message_flag(json_first(answer->frames), "maybe_stored"));
		loop_timer_after(c->retry, RETRY);
	} else if (failed) {
		commit_end(c, "Exception", why ? why : answer->error);
	} else if (c->probing) {
		commit_on_probe(c, answer->code);
	} else if (json_as_bool(
			   json_at(json_first(answer->frames), "collective/stored"), &stored) &&
		   !stored) {
		commit_end(c, "ValueError",
			"the node's token is used up, its key is invalid, or a member's confluent "
			"is lagging");
	} else if (answer->code) {
		commit_end(c, "ValueError", answer->error);
	} else {
		commit_go_on(c, json_next(c->request));
	}
}

static bool commit_is_applied(const struct commit *c)
{
	const struct mirror_progress *progress = &c->b->progress;

	return c->stage == APPLYING &&
	       (progress->applied >= c->revision || (c->ticket && progress->awaited >= c->ticket));
}

static void commit_work(struct commit *c)
{
	struct bridge *b = c->b;

	if (c->stage == QUEUED && b->n_writing < WRITING_MAX) {
		c->stage = WRITING;
		b->n_writing++;
		c->dialog = dialog_new(b->loop, b->conf->paths.socket, c);
		c->retry = loop_timer_new(b->loop, "write", commit_attempt, c);
		commit_go_on(c, json_first(c->translation.requests));
	}
	if (c->stage == WRITTEN && b->agent && c->xid) {
		json *sync = message_new("sync");

		c->stage = SYNCING;
		c->sync = ++b->syncs;
		json_set_i64(sync, "id", c->sync);
		json_set_bool(sync, "everywhere", c->translation.everywhere);
		if (c->translation.needs)
			json_set(sync, "needs", json_clone(c->translation.needs));
		message_send(b->agent, sync, -1);
	}
	if (c->stage >= WRITTEN && (!c->xid || commit_is_applied(c)))
		commit_end(c, NULL, NULL);
	else if (c->stage >= WRITTEN && loop_now(b->loop) >= c->deadline)
		commit_end(c, "Exception",
			"the change is stored, but has not reached the members' confluents in "
			"time");
}

void commits_work(struct bridge *b)
{
	struct commit *c, *next;

	list_foreach_safe (c, next, &b->commits, link)
		commit_work(c);
}

/* Confluent pins the certificate of a BMC at the first contact, and gives up if that fails. `collective on --here` has to
 * work without quorum and changes no attribute, so such a write is acknowledged but not stored. */
static bool commit_is_skipped(const struct bridge *b, const json *call)
{
	const json *tenant = json_first(json_get(call, "args"));
	const json *nodes = tenant ? json_next(tenant) : NULL;
	const json *node = json_first(nodes);

	if (!text_eq(message_text(call, "function"), "_rpc_master_set_node_attributes") ||
		!json_is_object(nodes) || json_count(nodes) != 1 || json_count(node) != 1)
		return false;
	return json_text(json_get(node, "pubkeys.tls_hardwaremanager")) &&
	       mirror_is_requested(b->mirror, json_name(node));
}

void commit_begin(struct bridge *b, const json *call)
{
	const char *xid = message_text(call, "xid");
	struct translation translation;
	struct err err = {""};
	struct commit *c;

	if (!xid)
		return;
	if (commit_is_skipped(b, call)) {
		commit_answer(b, xid, NULL, NULL);
		return;
	}
	if (b->n_commits == COMMITS_MAX) {
		commit_answer(b, xid, "Exception", "too many writes are in progress");
		return;
	}
	if (translate(call, b->member, b->mirror, &translation, &err) < 0) {
		commit_answer(b, xid, "ValueError", err.text);
		return;
	}
	c = xcalloc(1, sizeof(*c));
	c->b = b;
	c->xid = xstrdup(xid);
	c->translation = translation;
	list_add_tail(&b->commits, &c->link);
	b->n_commits++;
}

void commits_synced(struct bridge *b, const json *synced)
{
	struct commit *c;

	list_foreach (c, &b->commits, link) {
		if (c->stage == SYNCING && c->sync == message_number(synced, "id")) {
			c->stage = APPLYING;
			c->revision = message_number(synced, "revision");
			c->ticket = message_number(synced, "ticket");
		}
	}
}

void commits_relinked(struct bridge *b)
{
	struct commit *c;

	b->former_lease_end = usec_max(b->former_lease_end, b->allow.until);
	list_foreach (c, &b->commits, link)
		c->stage = MIN(c->stage, WRITTEN);
}

void commits_orphan(struct bridge *b)
{
	struct commit *c;

	list_foreach (c, &b->commits, link)
		free(TAKE(c->xid));
	json_free(b->answers);
	b->answers = json_new_object();
}

void commits_free(struct bridge *b)
{
	struct commit *c;

	while ((c = list_first(&b->commits, struct commit, link)))
		commit_end(c, NULL, NULL);
}

/*
 * A write of confluent, from its call to the answer. Confluent does not apply its own write, so the order is: the requests at
 * the agent's socket, which answers when etcd has them; `sync`, which names a revision that includes them, after the barrier
 * if one is needed; confluent has the entries that were written; the answer.
 *
 * While the lease is valid, a request that the agent did not answer or could not carry out is repeated, so a restart of the
 * agent loses no write. Setting can be repeated. Deleting, renaming and creating an account would then be refused, so each
 * attempt of these follows a probe that shows whether the last one was carried out. A refusal is never taken for success.
 *
 * The report of a node (bridge/node_report.h) outlasts the lease. It is held without a connection to the agent:
 *
 *     lease          valid ...... | none ........................ | valid ...................
 *     REPORT_ADDRESS                  arrives, is held ............ stored, answered
 *     REPORT_PROFILE                                                   arrives, stored, barrier, answered
 *
 * Both writes are fenced by the deployment that the bridge knew when the first arrived (model/deployment.h), because confluent
 * reads the node's profile between them. At the end of the grace a report is given up.
 */
#include "config.h"
#include "bridge/bridge_private.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "bridge/dialog.h"
#include "bridge/message.h"
#include "bridge/node_report.h"
#include "bridge/translate.h"
#include "conf/conf.h"
#include "io/loop.h"

#define COMMITS_MAX 4096
#define HELD_MAX    65536
#define WRITING_MAX 32 /* connections to the agent */
#define RETRY	    (100 * USEC_PER_MSEC)
#define TIMEOUT	    (30 * USEC_PER_SEC) /* of a request, and of its repetitions */
/* A report that is stored late still gives sound servers this long to confirm it. */
#define CONFIRM_MIN (2 * USEC_PER_SEC)
/* The second write of a report comes within this time, even from a confluent that stalls until it is killed. */
#define SEQUEL (120 * USEC_PER_SEC)
/* The losses of this time share an entry of history. */
#define LOST_PERIOD USEC_PER_SEC

struct commit {
	struct list link;
	struct bridge *b;
	char *xid; /* NULL: nobody waits for the answer */
	enum { HELD, QUEUED, WRITING, WRITTEN, SYNCING, APPLYING } stage;
	struct translation translation;
	const json *request; /* the current one */
	bool probing;	     /* the probe is under way, not the request */
	bool needed;	     /* a probe has shown that the request had yet to be carried out */
	bool unknown;	     /* an attempt may have been carried out */
	usec_t deadline;
	struct dialog *dialog;
	struct loop_timer *retry;
	int64_t sync, revision, ticket;
	enum node_report report;
	char *node; /* of a report, like the next two */
	struct deployment deployment;
	usec_t answer_by;
};

/* exception: NULL, or its type in Python. */
static void commit_answer(
	struct bridge *b, const char *xid, const char *exception, const char *text)
{
	json *answer = json_set(b->answers, xid, json_new_object());
	json *failure;

	b->answered_at = loop_now(b->loop);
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
	const usec_t now = loop_now(c->b->loop);

	c->b->n_writing -= c->stage == WRITING;
	c->stage = WRITTEN;
	if (c->report)
		c->deadline = usec_max(c->answer_by, now + CONFIRM_MIN);
	else
		c->deadline = now + TIMEOUT + c->b->conf->member.ttl;
	dialog_free(TAKE(c->dialog));
	loop_timer_free(TAKE(c->retry));
}

/* Takes it from its list. */
static void commit_unlink(struct commit *c)
{
	if (c->stage == HELD)
		c->b->n_held--;
	else
		c->b->n_commits--;
	list_del(&c->link);
	commit_stop_writing(c);
}

static void commit_enqueue(struct commit *c)
{
	c->stage = QUEUED;
	list_add_tail(&c->b->commits, &c->link);
	c->b->n_commits++;
}

/* again: it has had its turn, so it is older than all that are held. */
static void commit_hold(struct commit *c, bool again)
{
	assert(c->report && !c->dialog);
	c->stage = HELD;
	if (again)
		list_add(&c->b->held, &c->link);
	else
		list_add_tail(&c->b->held, &c->link);
	c->b->n_held++;
}

static void commit_note_loss(const struct commit *c, const char *why)
{
	struct bridge *b = c->b;
	json *nodes = (json *)json_get(b->lost, why);

	log_warning("bridge", "a report of %s is lost: %s", c->node, why);
	if (b->n_lost == HELD_MAX)
		return;
	json_add_str(nodes ? nodes : json_set(b->lost, why, json_new_array()), c->node);
	b->n_lost++;
}

static void commit_end(struct commit *c, const char *exception, const char *text)
{
	if (c->xid)
		commit_answer(c->b, c->xid, exception, text);
	/* A ValueError refuses what was sent, as it would have without any disturbance. */
	if (c->report && text_eq(exception, "Exception"))
		commit_note_loss(c, text);
	commit_unlink(c);
	json_wipe(c->translation.requests);
	json_free(c->translation.needs);
	free(c->node);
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
	json *operation = (json *)json_get(request, "collective");

	/* Otherwise the log and the history would name the user that the bridge runs as. */
	json_set_str(request, "for", "confluent");
	message_set_deployment(operation ? operation : request, c->deployment);
	if (c->report == REPORT_KEY)
		json_set_i64(operation, "deadline", c->answer_by);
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
static usec_t commits_lease_end(const struct bridge *b)
{
	return usec_max(b->allow.until, b->former_lease_end);
}

static void commit_on_answer(const struct dialog_answer *answer, void *arg)
{
	struct commit *c = arg;
	const json *claim = json_first(json_at(json_first(answer->frames), "collective/claims"));
	const char *result = message_text(claim, "result");
	const char *why = text_eq(result, "failed") ? message_text(claim, "why") : NULL;
	bool failed = answer->rc < 0 || answer->code >= 500 || why, stored;
	const usec_t now = loop_now(c->b->loop);
	const bool leased = now < commits_lease_end(c->b);

	loop_defer_schedule(c->b->work);
	if (text_eq(result, "no-candidate"))
		log_warning("bridge",
			"%s was discovered here, but this member is not one of its candidates; run "
			"collective claim on a candidate",
			message_text(c->request, "collective/noderange"));
	if (message_flag(json_first(answer->frames), "superseded")) {
		commit_end(c, "Exception", DEPLOYMENT_SUPERSEDED);
	} else if (failed && !leased && c->report) {
		commit_unlink(c);
		commit_hold(c, true);
	} else if (failed && leased && now < c->deadline) {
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

static void commit_finish(struct commit *c, usec_t now)
{
	struct mirror_installer *installer;

	if (c->report == REPORT_ADDRESS && !c->xid) {
		commit_end(c, "Exception", "confluent has disconnected during the report");
		return;
	}
	installer = c->report == REPORT_ADDRESS ? mirror_installer(c->b->mirror, c->node) : NULL;
	if (installer) {
		installer->reported = c->deployment;
		installer->answer_by = c->answer_by;
		installer->expires = now + SEQUEL;
	}
	commit_end(c, NULL, NULL);
}

static void commit_work(struct commit *c, usec_t now)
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
		json_set_bool(sync, "report", c->report == REPORT_PROFILE);
		if (c->translation.needs)
			json_set(sync, "needs", json_clone(c->translation.needs));
		message_send(b->agent, sync, -1);
	}
	if (c->stage < WRITTEN)
		return;
	if (!c->xid || commit_is_applied(c) || (c->report && now >= c->deadline))
		commit_finish(c, now);
	else if (now >= c->deadline)
		commit_end(c, "Exception",
			"the change is stored, but has not reached the members' confluents in "
			"time");
}

/* Reports get the connections that other writes leave, and half of their number. Returns when to call it again. */
static usec_t commits_release(struct bridge *b, usec_t now)
{
	const bool leased = now < commits_lease_end(b);
	struct commit *c;

	while ((c = list_first(&b->held, struct commit, link))) {
		if (leased && (b->n_writing >= WRITING_MAX || b->n_commits >= COMMITS_MAX / 2))
			return commits_lease_end(b);
		if (leased) {
			commit_unlink(c);
			commit_enqueue(c);
			commit_work(c, now);
		} else if (b->exit_by) {
			commit_end(c, "Exception",
				"the bridge was stopped while this member had no quorum");
		} else if (!allow_answering(&b->allow, now)) {
			commit_end(c, "Exception",
				"this member had no quorum until hardware.grace had passed");
		} else {
			return b->allow.consoles_until;
		}
	}
	return USEC_NEVER;
}

/* The losses stay here until the agent can write, because it may be restarted before that. Returns when to call it again. */
static usec_t commits_send_losses(struct bridge *b, usec_t now)
{
	const json *nodes;

	if (!b->n_lost || !b->agent || (now >= b->allow.until && !b->exit_by))
		return USEC_NEVER;
	if (now < b->lost_at + LOST_PERIOD && !b->exit_by)
		return b->lost_at + LOST_PERIOD;
	json_foreach (nodes, b->lost) {
		json *lost = message_new("lost");

		json_set_str(lost, "reason", json_name(nodes));
		json_set(lost, "nodes", json_clone(nodes));
		message_send(b->agent, lost, -1);
	}
	json_free(b->lost);
	b->lost = json_new_object();
	b->n_lost = 0;
	b->lost_at = now;
	return USEC_NEVER;
}

usec_t commits_work(struct bridge *b)
{
	const usec_t now = loop_now(b->loop);
	struct commit *c, *next;
	usec_t wakeup;

	list_foreach_safe (c, next, &b->commits, link)
		commit_work(c, now);
	wakeup = commits_release(b, now);
	list_foreach (c, &b->commits, link) {
		if (c->stage >= WRITTEN)
			wakeup = usec_min(wakeup, c->deadline);
	}
	return usec_min(wakeup, commits_send_losses(b, now));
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

/* A node without key and token can't report. */
static void commit_note_report(struct commit *c, const json *call)
{
	const usec_t now = loop_now(c->b->loop);
	const json *attributes = NULL;
	const enum node_report report = node_report_of(call, &attributes);
	const char *node = report ? json_name(attributes) : NULL;
	struct mirror_installer *installer = report ? mirror_installer(c->b->mirror, node) : NULL;

	if (!installer || (report != REPORT_DISCOVERY && !installer->deployment.identity))
		return;
	if (report == REPORT_KEY && !mirror_has_given(c->b->mirror, node, APIKEY_TOKEN))
		return;
	/* A user may set a profile in the same form as a node does that has booted without a disk. */
	if (report == REPORT_PROFILE && now >= installer->expires &&
		!json_get(attributes, DEPLOYMENT_PENDING))
		return;
	c->report = report;
	c->node = xstrdup(node);
	if (report != REPORT_DISCOVERY)
		c->deployment = installer->deployment;
	c->answer_by = now + (report == REPORT_KEY ? REPORT_KEY_TIMEOUT : REPORT_ANSWER);
	if (report == REPORT_PROFILE && now < installer->expires) {
		c->deployment = installer->reported;
		c->answer_by = installer->answer_by;
		installer->expires = 0;
	}
	/* Only agents read the arming and the sealed key. A server that is catching up accepts a new key only when the
	 * token is gone (MIRROR_ANSWERS). */
	c->translation.everywhere = report == REPORT_PROFILE || report == REPORT_KEY;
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
	if (translate(call, b->member, b->mirror, &translation, &err) < 0) {
		commit_answer(b, xid, "ValueError", err.text);
		return;
	}
	c = xcalloc(1, sizeof(*c));
	c->b = b;
	c->xid = xstrdup(xid);
	c->translation = translation;
	commit_note_report(c, call);
	if (c->report)
		commit_hold(c, false);
	else
		commit_enqueue(c);
	if (b->n_commits > COMMITS_MAX || b->n_held > HELD_MAX)
		commit_end(c, "Exception", "too many writes are in progress");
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
	list_foreach (c, &b->held, link)
		free(TAKE(c->xid));
	json_free(b->answers);
	b->answers = json_new_object();
}

void commits_init(struct bridge *b)
{
	list_init(&b->commits);
	list_init(&b->held);
	b->answers = json_new_object();
	b->lost = json_new_object();
}

void commits_free(struct bridge *b)
{
	struct commit *c;

	while ((c = list_first(&b->commits, struct commit, link)) ||
		(c = list_first(&b->held, struct commit, link)))
		commit_end(c, c->stage < WRITTEN ? "Exception" : NULL, "the bridge was stopped");
	json_free(b->answers);
	json_free(b->lost);
}

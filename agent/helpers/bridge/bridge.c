#include "config.h"
#include "bridge/bridge.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "bridge/bridge_private.h"
#include "bridge/dialog.h"
#include "bridge/message.h"
#include "bridge/status.h"
#include "conf/conf.h"
#include "guard/client.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "log/logsink.h"
#include "log/notify.h"
#include "trust/cert.h"

#define GUARD_RETRY (250 * USEC_PER_MSEC)
#define HANGS	    (15 * USEC_PER_SEC)
/* Confluent needs about half of this to end the offers to 10,000 nodes. */
#define EXIT_TIMEOUT (10 * USEC_PER_SEC)
/* After an answer, confluent may send the next write of the same request. */
#define EXIT_LINGER (500 * USEC_PER_MSEC)
#define EXIT_POLL   (10 * USEC_PER_MSEC)

struct caller {
	struct list link;
	struct bridge *b;
	struct stream *stream;
};

static const struct stream_limits agent_limits = {
	.receive = MESSAGE_MAX, .send = MESSAGE_MAX, .descriptors = true};

/* ---- the states ---- */

static const struct sm_state states[] = {
	[BRIDGE_UNREACHABLE] = {"unreachable", "The bridge does not answer the agent, so confluent "
					       "may be in any of the other states."},
	[BRIDGE_WAITING] = {"joining",
		"Confluent may be running, but has no leader. It is ordered to join.",
		{{"confluent has connected", BRIDGE_LOADING},
			{"nothing is listening on its socket", BRIDGE_ABSENT},
			{"it speaks another protocol version", BRIDGE_FOREIGN}}},
	[BRIDGE_ABSENT] = {"absent", "Confluent is not running.",
		{{"confluent has connected", BRIDGE_LOADING},
			{"its socket has reappeared", BRIDGE_WAITING},
			{"it speaks another protocol version", BRIDGE_FOREIGN}}},
	[BRIDGE_FOREIGN] = {"unknown protocol",
		"This confluent can't follow. `collective hardware enable` makes the agent send it "
		"the nodes instead.",
		{{"confluent has connected", BRIDGE_LOADING},
			{"it speaks a supported protocol version", BRIDGE_WAITING},
			{"nothing is listening on its socket", BRIDGE_ABSENT}}},
	[BRIDGE_LOADING] = {"loading",
		"Confluent is loading the database, and does not answer requests.",
		{{"it has acknowledged the database", BRIDGE_FOLLOWING},
			{"the load has failed, or the connection was closed", BRIDGE_WAITING}}},
	[BRIDGE_FOLLOWING] = {"following", "Confluent gets each change, and sends its own writes.",
		{{"the connection was closed", BRIDGE_WAITING}}},
};

const struct sm_machine bridge_machine = {
	.name = "hardware",
	.help = "A confluent that follows the agent, as the bridge sees it.",
	.states = states,
	.count = ARRAY_SIZE(states),
};

void bridge_move(struct bridge *b, enum bridge_state to, const char *reason)
{
	loop_defer_schedule(b->work);
	if (b->sm.state == (int)to)
		return;
	if (to == BRIDGE_ABSENT) {
		b->refuses = false;
		mirror_ended(b->mirror);
	}
	log_info("bridge", "confluent: %s -> %s (%s)", sm_name(&b->sm),
		bridge_machine.states[to].name, reason);
	sm_move(&b->sm, (int)to, loop_now(b->loop), "%s", reason);
}

void bridge_log_refusal(struct bridge *b, const char *why)
{
	unsigned left_out;

	if (log_limit_pass(&b->refusals, loop_now(b->loop), &left_out))
		log_warning("bridge",
			"a connection was refused: %s (%u similar messages suppressed)", why,
			left_out);
}

/* ---- status ---- */

/* A confluent that is absent or loading serves no node before it has the latest view. One without a leader still makes
 * offers from old data. */
static int64_t bridge_applied(const struct bridge *b, int64_t given, int64_t received)
{
	if (b->sm.state == BRIDGE_FOLLOWING)
		return given;
	return b->sm.state == BRIDGE_WAITING ? 0 : received;
}

/* A load that is cut short may leave confluent with its former data. */
static bool bridge_has_silenced(const struct bridge *b)
{
	return b->exit_by && b->compliance.muted && b->sm.state != BRIDGE_LOADING;
}

static const char *bridge_trouble(const struct bridge *b)
{
	if (!b->refuses)
		return b->sm.trouble;
	if (b->failed_loads > FAILED_LOADS_MAX)
		return "it refuses the database even without nodes; see /var/log/confluent";
	return "it has failed to load the database, and gets it again; see "
	       "/var/log/confluent";
}

static json *bridge_describe(const struct bridge *b, usec_t now)
{
	usec_t silent_since = b->follower ? follower_silent_since(b->follower) : USEC_NEVER;
	size_t refused;
	const char *name = mirror_refused(b->mirror, &refused);
	struct bridge_status status = {
		.state = (enum bridge_state)b->sm.state,
		.revision = mirror_revision(b->mirror),
		.applied = bridge_applied(b, b->progress.applied, mirror_revision(b->mirror)),
		.busy = !b->progress.idle,
		.silent = now - silent_since >= USEC_PER_SEC ? silent_since : 0,
		.awaited = bridge_applied(b, b->progress.awaited, b->progress.ticket),
		.switched = b->progress.switched,
		.needs_watchdog = b->follower && follower_needs_watchdog(b->follower),
		.borrowed = b->progress.borrowed ? b->borrow_serial : 0,
		.silenced = bridge_has_silenced(b),
	};

	compliance_report(&b->compliance, &b->allow, &status);
	err_set(&status.reason, 0, "%s", b->sm.reason);
	err_set(&status.trouble, 0, "%s",
		now - silent_since >= HANGS ? "it acknowledges no message" : bridge_trouble(b));
	if (name)
		err_set(&status.warning, 0,
			"confluent rejected %zu of the nodes, groups and users, such as %s; see "
			"/var/log/confluent/stdout for the reason",
			refused, name);
	return bridge_status_encode(&status);
}

static void bridge_send_status(struct bridge *b, usec_t now)
{
	CLEANUP(json_freep) json *status = bridge_describe(b, now);
	CLEANUP(buf_done) struct buf text = BUF_INIT(MESSAGE_MAX);

	if (json_print(status, &text) < 0 || text_eq(text.data, b->status))
		return;
	free(b->status);
	b->status = buf_take(&text);
	message_send(b->agent, TAKE(status), -1);
}

/* Keeps the guard from killing a confluent that has complied. Returns when to call it again. */
static usec_t bridge_check_compliance(struct bridge *b, usec_t now)
{
	const struct compliance_facts facts = {
		.now = now,
		.state = (enum bridge_state)b->sm.state,
		.switched = b->progress.switched,
		.deploying_switched = b->progress.deploying_switched,
	};
	const bool was_closed = b->compliance.closed;

	if (compliance_update(&b->compliance, &b->allow, &facts) || b->guard_owed)
		b->guard_owed =
			guard_send_deadline(b->conf->hardware.guard, b->compliance.deadline) < 0;
	if (b->compliance.closed && !was_closed && b->allow.consoles)
		log_warning("bridge",
			"the consoles are closed: the agent has been silent for hardware.grace");
	return usec_min(b->compliance.wakeup, b->guard_owed ? now + GUARD_RETRY : USEC_NEVER);
}

static enum mirror_service bridge_service(const struct bridge *b, usec_t now)
{
	if (allow_serving(&b->allow, now))
		return MIRROR_SERVES;
	return allow_answering(&b->allow, now) ? MIRROR_ANSWERS : MIRROR_MUTE;
}

static bool bridge_may_exit(const struct bridge *b, usec_t now)
{
	if (b->agent && stream_queued(b->agent) > 0)
		return false;
	if (b->sm.state != BRIDGE_FOLLOWING)
		return true;
	return b->compliance.muted && !b->n_commits && !b->n_held &&
	       follower_has_answered(b->follower) && now >= b->answered_at + EXIT_LINGER;
}

static void bridge_on_work(void *arg)
{
	struct bridge *b = arg;
	usec_t now = loop_now(b->loop), next;

	if (!b->mirror)
		return;
	if (b->exit_by)
		b->allow.serving = false;
	mirror_allow(b->mirror, allow_consoles(&b->allow, now), bridge_service(b, now));
	if (b->follower)
		follower_work(b->follower);
	b->progress = mirror_progress(b->mirror);
	next = commits_work(b);
	next = usec_min(next, bridge_check_compliance(b, now));
	if (b->agent)
		bridge_send_status(b, now);
	/* what is due but could not be done waits for an answer of confluent */
	if (mirror_wakeup(b->mirror) > now)
		next = usec_min(next, mirror_wakeup(b->mirror));
	if (b->exit_by && (now >= b->exit_by || bridge_may_exit(b, now)))
		loop_stop(b->loop);
	if (b->exit_by)
		next = usec_min(next, now + EXIT_POLL);
	loop_timer_at(b->timer, next);
}

/* ---- the control link ---- */

static void bridge_forget_member(struct bridge *b)
{
	follower_end(b, "this member's name or keys have changed");
	greetings_free(b);
	dialog_free(TAKE(b->invite));
	b->surveyed = false;
	mirror_free(TAKE(b->mirror));
	free(TAKE(b->member));
	free(TAKE(b->fingerprint));
	secret_free(TAKE(b->master_key));
	secret_free(TAKE(b->identity));
}

static int bridge_on_hello(struct bridge *b, const json *hello, struct err *err)
{
	const char *name = message_text(hello, "name"), *key = message_text(hello, "key");
	const char *identity = message_text(hello, "identity");
	struct hash_key seed;
	char *fingerprint;
	int rc;

	if (message_number(hello, "format") != MESSAGE_FORMAT) {
		loop_stop(b->loop);
		return err_set(err, -EPROTO,
			"it needs a different version of the bridge, so this bridge is exiting");
	}
	if (!name || !name_valid(name) || !key || !identity)
		return err_set(err, -EPROTO, "its hello is incomplete");
	if (text_eq(name, b->member) && text_eq(key, b->master_key) &&
		text_eq(identity, b->identity))
		return 0;
	rc = cert_fingerprint(identity, &fingerprint, err);
	if (rc < 0)
		return rc;
	bridge_forget_member(b);
	b->member = xstrdup(name);
	b->master_key = xstrdup(key);
	b->identity = xstrdup(identity);
	b->fingerprint = fingerprint;
	random_bytes(&seed, sizeof(seed));
	b->mirror = mirror_new(name, fingerprint, &seed);
	return 0;
}

static void bridge_on_complete(struct bridge *b, const json *message)
{
	const char *uuid = message_text(message, "uuid");

	if (mirror_revision(b->mirror) == 0)
		loop_timer_after(b->invite_timer, 0);
	mirror_complete(b->mirror, message_number(message, "revision"));
	if (!uuid || text_eq(uuid, b->uuid))
		return;
	free(b->uuid);
	b->uuid = xstrdup(uuid);
	follower_end(b, "the site's UUID changed, which requires a full reload");
}

static void bridge_borrow(struct bridge *b, const json *nodes, int64_t serial)
{
	b->borrow_serial = serial;
	mirror_borrow(b->mirror, nodes);
	loop_defer_schedule(b->work);
}

static int bridge_on_put(
	struct bridge *b, enum mirror_area area, const char *name, const json *message)
{
	int rc = mirror_put(
		b->mirror, area, name, message_text(message, "entry"), loop_now(b->loop));
	struct mirror_installer *installer = mirror_installer(b->mirror, name);

	if (rc == 0 && area == MIRROR_NODES && installer)
		installer->deployment = message_deployment(message);
	return rc;
}

static int bridge_on_message(struct bridge *b, const json *message)
{
	const char *op = message_text(message, "op"), *name = message_text(message, "name");
	enum mirror_area area = 0;

	while (area < MIRROR_AREAS && !text_eq(message_text(message, "area"), mirror_areas[area]))
		area++;
	if (area < MIRROR_AREAS && text_eq(op, "put") && name &&
		bridge_on_put(b, area, name, message) < 0)
		return -EINVAL;
	if (name && message_flag(message, "urgent"))
		mirror_hurry(b->mirror, name);
	if (text_eq(op, "await"))
		mirror_await(
			b->mirror, json_get(message, "needs"), message_number(message, "ticket"));
	if (area < MIRROR_AREAS && text_eq(op, "begin"))
		mirror_begin(b->mirror, area);
	if (area < MIRROR_AREAS && text_eq(op, "end"))
		mirror_end(b->mirror, area);
	if (text_eq(op, "complete"))
		bridge_on_complete(b, message);
	if (text_eq(op, "synced"))
		commits_synced(b, message);
	if (text_eq(op, "ping"))
		free(TAKE(b->status));
	if (text_eq(op, "allow"))
		allow_decode(&b->allow, message);
	if (text_eq(op, "borrow"))
		bridge_borrow(b, json_get(message, "nodes"), message_number(message, "serial"));
	if (text_eq(op, "reopen") && name)
		mirror_reopen(b->mirror, name, message_number(message, "since"));
	return 0;
}

static void bridge_on_agent_closed(int rc, const char *why, void *arg)
{
	struct bridge *b = arg;

	log_info("bridge", "the agent has disconnected%s%s", rc < 0 ? ": " : "", rc < 0 ? why : "");
	stream_free(TAKE(b->agent));
	bridge_borrow(b, NULL, 0);
}

static void bridge_on_agent_readable(struct buf *received, void *arg)
{
	struct bridge *b = arg;
	struct err err = {"an entry is invalid"};
	int rc;

	loop_defer_schedule(b->work);
	do {
		CLEANUP(json_wipep) json *message = NULL;

		rc = message_take(received, &message, &err);
		if (rc > 0 && bridge_on_message(b, message) < 0)
			rc = -EPROTO;
	} while (rc > 0);
	if (rc < 0)
		bridge_on_agent_closed(rc, err.text, b);
}

/* Takes the stream. */
static void bridge_link(struct bridge *b, struct stream *stream, const json *hello)
{
	static const struct stream_ops ops = {
		.readable = bridge_on_agent_readable, .closed = bridge_on_agent_closed};
	struct err err = {""};

	if (bridge_on_hello(b, hello, &err) < 0) {
		log_error("bridge", "the agent was refused: %s", err.text);
		stream_free(stream);
		return;
	}
	log_info("bridge", "the agent has connected");
	stream_free(b->agent);
	b->agent = stream;
	b->allow.serial = 0;
	bridge_borrow(b, NULL, 0);
	free(TAKE(b->status));
	/* the agent sends nothing more before it has the first status */
	stream_set_user(stream, &agent_limits, &ops, b);
	commits_relinked(b);
	loop_defer_schedule(b->work);
}

/* ---- connections of the agent ---- */

static struct stream *caller_release(struct caller *c)
{
	struct stream *stream = c->stream;

	list_del(&c->link);
	free(c);
	return stream;
}

static void caller_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	stream_free(caller_release(arg));
}

static void caller_on_readable(struct buf *received, void *arg)
{
	struct bridge *b = ((struct caller *)arg)->b;
	CLEANUP(json_wipep) json *message = NULL;
	struct stream *stream;
	const char *op;
	int fd;

	if (message_take(received, &message, NULL) == 0)
		return;
	op = message_text(message, "op");
	stream = caller_release(arg);
	fd = stream_take_descriptor(stream);
	if (fd >= 0 && text_eq(op, "confluent") && b->mirror) {
		greeting_begin(b, fd, stream);
		return;
	}
	if (fd >= 0 && text_eq(op, "remote")) {
		stream_free(stream);
		splice_remote(b, fd);
		return;
	}
	if (fd >= 0)
		close(fd);
	if (text_eq(op, "hello"))
		bridge_link(b, stream, message);
	else if (text_eq(op, "member") && b->mirror)
		splice_member(b, stream);
	else
		stream_free(stream);
}

static void bridge_on_accept(int fd, const char *peer UNUSED, void *arg)
{
	static const struct stream_ops ops = {
		.readable = caller_on_readable, .closed = caller_on_closed};
	struct caller *c = xcalloc(1, sizeof(*c));

	c->b = arg;
	list_add_tail(&c->b->callers, &c->link);
	if (stream_new(&c->stream, c->b->loop, fd, NULL, &agent_limits, &ops, c, NULL) < 0)
		caller_release(c);
}

/* ---- the process ---- */

static void bridge_on_signal(int signo UNUSED, void *arg)
{
	struct bridge *b = arg;

	if (b->exit_by || !b->mirror)
		loop_stop(b->loop);
	b->exit_by = loop_now(b->loop) + EXIT_TIMEOUT;
	loop_defer_schedule(b->work);
}

static void bridge_close(struct bridge *b)
{
	struct caller *c;

	while ((c = list_first(&b->callers, struct caller, link)))
		stream_free(caller_release(c));
	stream_free(b->agent);
	follower_end(b, "the bridge is exiting");
	bridge_forget_member(b);
	commits_free(b);
	splices_free(b);
	loop_timer_free(b->invite_timer);
	loop_timer_free(b->timer);
	loop_defer_free(b->work);
	free(b->status);
	free(b->uuid);
}

static int bridge_serve(struct bridge *b, struct err *err)
{
	struct loop_signal *term = loop_signal_new(b->loop, SIGTERM, bridge_on_signal, b);
	struct loop_signal *intr = loop_signal_new(b->loop, SIGINT, bridge_on_signal, b);
	struct net_listener *listener = NULL;
	int rc = net_listen_unix(&listener, b->loop, b->conf->hardware.bridge, 0600, (gid_t)-1,
		bridge_on_accept, b, err);

	list_init(&b->callers);
	list_init(&b->greetings);
	list_init(&b->splices);
	commits_init(b);
	random_bytes(b->token, sizeof(b->token));
	sm_init(&b->sm, &bridge_machine, BRIDGE_WAITING, loop_now(b->loop), NULL, NULL);
	b->work = loop_defer_new(b->loop, bridge_on_work, b);
	b->timer = loop_timer_new(b->loop, "bridge", bridge_on_work, b);
	b->invite_timer = loop_timer_new(b->loop, "invitation", invite_on_timer, b);
	if (rc == 0) {
		notify_send("READY=1");
		log_info("bridge", "ready for the agent at %s", b->conf->hardware.bridge);
		rc = loop_run(b->loop, err);
	}
	bridge_close(b);
	net_listener_free(listener);
	loop_signal_free(term);
	loop_signal_free(intr);
	return rc;
}

int bridge_run(const struct conf *conf)
{
	struct bridge b = {.conf = conf};
	struct err err = {""};
	int rc;

	/* it has every secret in memory */
	prctl(PR_SET_DUMPABLE, 0);
	logsink_use(STDERR_FILENO);
	rc = loop_new(&b.loop, &err);
	if (rc == 0) {
		rc = bridge_serve(&b, &err);
		loop_free(b.loop);
	}
	if (rc < 0)
		log_error("bridge", "%s", err.text);
	logsink_close();
	return rc < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}

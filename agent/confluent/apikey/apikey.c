/*
 * States of a connection:
 *
 *     talking -> storing -> barrier -> disarming -> [second barrier] -> [hold] -> answered
 *        | ^       | ^        | ^         | ^
 *      recheck -> ------------ waiting ------------
 *
 * waiting: the step can't be taken now, or has failed. The server's timer has it decided again.
 * recheck: a node that is to be refused may have been armed on another member a moment ago.
 * second barrier: only after a wait, or while one of the node's servers is catching up; see barrier_withholds().
 * hold: an installer gives up 1 s after the challenge. An answer that arrives while it closes is never read, and the
 * reset that follows can't be told from that of a client that has read it. So none is sent around that time.
 *
 * From `disarming` on, a connection that ends without a delivered answer goes to `rollback`.
 */
#include "config.h"
#include "apikey/apikey.h"

#include <errno.h>
#include <linux/sockios.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "api/database.h"
#include "apikey/delays.h"
#include "apikey/grant.h"
#include "apikey/rules.h"
#include "barrier/barrier.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "installers/recorder.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/net.h"
#include "model/db.h"
#include "plan/plan.h"
#include "write/writer.h"

#define CONNECTIONS_MAX	 4096
#define PER_ADDRESS_MAX	 64
#define TALK_TIMEOUT	 (10 * USEC_PER_SEC)
#define CLOSE_TIMEOUT	 (5 * USEC_PER_SEC)
#define CLOSE_AT_STOP	 USEC_PER_SEC /* leaves time for a rollback before the agent ends */
#define RECHECK_DELAY	 (300 * USEC_PER_MSEC)
#define LATE		 (900 * USEC_PER_MSEC)
#define HOLD_BEGIN	 (950 * USEC_PER_MSEC)
#define HOLD_END	 (2 * USEC_PER_SEC)
#define ROLLBACK_RETRY	 USEC_PER_SEC
#define ROLLBACK_TIMEOUT (120 * USEC_PER_SEC) /* outlasts an election, or a short loss of quorum */
#define NETWORKS_CACHE	 USEC_PER_SEC
#define HEARTBEAT	 (4 * USEC_PER_SEC)
#define RETRY_DELAY	 (500 * USEC_PER_MSEC)
#define RESUME_PERIOD	 (20 * USEC_PER_MSEC)
#define RESUME_AT_ONCE	 64
/* Writes at a time. Requests that have waited leave the writer room to begin others at once; new ones never fill its queue. */
#define WRITES_RESUMED (WRITER_PLANS_MAX * 3 / 4)
#define WRITES_MAX     (WRITER_PLANS_MAX * 6)

enum conn_state {
	CONN_TALKING,
	CONN_RECHECK,
	CONN_WAITING,
	CONN_STORING,
	CONN_BARRIER,
	CONN_DISARMING,
	CONN_SECOND_BARRIER,
	CONN_HOLD,
	CONN_ANSWERED,
	CONN_ROLLBACK
};

struct apikey_server {
	struct apikey_config config;
	struct list conns;   /* oldest first */
	struct list waiting; /* in the order in which they are resumed */
	struct loop_timer *resume;
	unsigned conns_max, writes;
	struct subnet *local;
	size_t n_local;
	usec_t local_expires;
	struct log_limit refusals, rollbacks;
	struct delays delays;
	struct loop_timer *verdict;
};

struct conn {
	struct list link, queued;
	struct apikey_server *server;
	enum conn_state state;
	int fd;		    /* -1 during the rollback */
	struct loop_io *io; /* NULL: the node has left */
	struct loop_timer *timer, *heartbeat;
	usec_t deadline; /* of the request, or of the rollback */
	usec_t resume_at;
	char *obstacle;	      /* why it has last waited; NULL: it has not */
	char *former;	      /* the node's hash when this one arrived */
	bool entitled;	      /* it has sent a key that the rules allow */
	bool may_be_disarmed; /* by a write that has ended */
	bool confirmed;	      /* see struct grant_facts */
	usec_t challenged;
	int64_t revision; /* of the key */
	bool counted;	  /* in the server's delays */
	char *peer;
	struct handshake handshake;
	struct api_write *write;
	struct barrier_wait *wait;
	struct plan *rollback; /* NULL: nothing was disarmed */
};

static usec_t conn_now(const struct conn *c)
{
	return loop_now(c->server->config.rt->loop);
}

static bool conn_is_stopping(const struct conn *c)
{
	return c->server->config.rt->stopping;
}

static void conn_end_write(struct conn *c)
{
	c->write = NULL;
	c->server->writes--;
}

static void conn_forget_write(struct conn *c)
{
	const struct api_database *database = c->server->config.database;

	if (!c->write)
		return;
	database->forget(c->write, database->arg);
	conn_end_write(c);
}

static void conn_free(struct conn *c)
{
	list_del(&c->link);
	list_del(&c->queued);
	conn_forget_write(c);
	barrier_forget(c->wait);
	plan_free(c->rollback);
	loop_timer_free(c->timer);
	loop_timer_free(c->heartbeat);
	loop_io_free(c->io);
	if (c->fd >= 0)
		close(c->fd);
	free(c->obstacle);
	free(c->former);
	free(c->peer);
	free(c);
}

static void conn_write(struct conn *c, struct plan *plan, api_written_fn *written)
{
	const struct api_database *database = c->server->config.database;

	c->server->writes++;
	c->write = database->write(plan, written, c, database->arg);
}

static void conn_log(struct conn *c, struct log_limit *limit, const char *what, const char *why)
{
	const char *name = *c->handshake.name ? c->handshake.name : "a node";
	char shown[TEXT_PRINTABLE_MAX];
	unsigned left_out = 0;
	bool pass = log_limit_pass(limit, conn_now(c), &left_out);
	CLEANUP(freep)
	char *others = pass && left_out ? xasprintf(" (%u similar messages suppressed)", left_out)
					: xstrdup("");

	log_line(pass ? LOG_LEVEL_WARNING : LOG_LEVEL_DEBUG, "apikey", "%s at %s %s: %s%s",
		text_printable(name, strlen(name), shown), c->peer, what, why, others);
}

/* Counts the attempt, once. Unless a late one waits for another member, this one is the cause. */
static void conn_count(struct conn *c, bool late)
{
	struct apikey_server *s = c->server;
	const char *member = c->wait ? barrier_late_member(s->config.barrier, c->wait) : NULL;

	if (c->counted)
		return;
	c->counted = true;
	if (!member)
		member = s->config.rt->identity->name;
	delays_add(&s->delays, late ? member : NULL, loop_now(s->config.rt->loop));
	if (loop_timer_due(s->verdict) == USEC_NEVER)
		loop_timer_after(s->verdict, USEC_PER_SEC);
}

static void conn_refuse(struct conn *c, const char *why)
{
	conn_log(c, &c->server->refusals, "was refused an API key", why);
	conn_free(c);
}

/* The socket's buffer has room for all that a connection is ever sent. */
static bool conn_send(struct conn *c, const void *data, size_t len)
{
	return send(c->fd, data, len, MSG_DONTWAIT | MSG_NOSIGNAL) == (ssize_t)len;
}

/* Once it has sent its key, confluent's apiclient crashes at an orderly end without an answer. After a reset it asks again. */
static void conn_set_reset_on_close(const struct conn *c, bool reset)
{
	const struct linger linger = {.l_onoff = reset};

	(void)setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger));
}

/* The loop may not have reported yet that the node has left. */
static bool conn_is_waiting(const struct conn *c)
{
	char byte;

	return recv(c->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && errno == EAGAIN;
}

static int conn_unacknowledged(const struct conn *c)
{
	int bytes = 0;

	return ioctl(c->fd, SIOCOUTQ, &bytes) == 0 ? bytes : 0;
}

/* ---- the answer ---- */

static void log_disarmed(const char *node, const char *why)
{
	log_error("apikey",
		"%s has no API key, and may be disarmed (%s): run nodeattrib %s " APIKEY_ARMED
		"=once",
		node, why, node);
}

static void conn_on_rolled_back(int rc, const char *why, struct plan *plan UNUSED, void *arg)
{
	struct conn *c = arg;

	conn_end_write(c);
	if (rc < 0 && conn_now(c) < c->deadline) {
		loop_timer_after(c->timer, ROLLBACK_RETRY);
		return;
	}
	if (rc < 0)
		log_disarmed(c->handshake.name, why);
	conn_free(c);
}

static void conn_roll_back(struct conn *c, const char *why)
{
	if (!c->rollback) {
		conn_refuse(c, why);
		return;
	}
	conn_log(c, &c->server->rollbacks, "did not get its API key, and is armed again", why);
	c->state = CONN_ROLLBACK;
	c->deadline = conn_now(c) + ROLLBACK_TIMEOUT;
	loop_io_free(TAKE(c->io));
	barrier_forget(TAKE(c->wait));
	conn_forget_write(c);
	list_del(&c->queued);
	loop_timer_at(c->timer, USEC_NEVER);
	loop_timer_at(c->heartbeat, USEC_NEVER);
	close(c->fd);
	c->fd = -1;
	conn_write(c, plan_apikey_copy(c->rollback), conn_on_rolled_back);
}

static void conn_answer(struct conn *c)
{
	conn_set_reset_on_close(c, false);
	if (!conn_send(c, HANDSHAKE_ACCEPTED, sizeof(HANDSHAKE_ACCEPTED) - 1)) {
		conn_roll_back(c, "the peer closed the connection");
		return;
	}
	conn_count(c, false);
	(void)shutdown(c->fd, SHUT_WR);
	c->state = CONN_ANSWERED;
	loop_timer_at(c->heartbeat, USEC_NEVER);
	loop_timer_after(c->timer, conn_is_stopping(c) ? CLOSE_AT_STOP : CLOSE_TIMEOUT);
}

static void conn_answer_disarmed(struct conn *c)
{
	usec_t waited = conn_now(c) - c->challenged;

	if (!c->io || !conn_is_waiting(c)) {
		conn_roll_back(c, "it disconnected before etcd answered");
	} else if (waited < HOLD_BEGIN || waited >= HOLD_END) {
		conn_answer(c);
	} else {
		conn_count(c, true);
		c->state = CONN_HOLD;
		loop_timer_at(c->timer, c->challenged + HOLD_END);
	}
}

/* A node that has given up just before the answer never acknowledges it. reset: some clients end so after reading it,
 * and a reset acknowledges nothing. */
static void conn_finish(struct conn *c, bool reset)
{
	/* The FIN counts as a byte. */
	if (!reset && conn_unacknowledged(c) > 1) {
		/* Otherwise the kernel goes on sending it, and the node could have a key and be armed. */
		conn_set_reset_on_close(c, true);
		conn_roll_back(c, "the answer was lost");
		return;
	}
	log_info("apikey", "%s at %s registered its API key", c->handshake.name, c->peer);
	conn_free(c);
}

/* ---- waiting ---- */

static void conn_decide(struct conn *c);

/* Ends a request that has been waiting, and logs for what. */
static void conn_give_up(struct conn *c, const char *what)
{
	CLEANUP(freep)
	char *why =
		c->obstacle ? xasprintf("%s while waiting: %s", what, c->obstacle) : xstrdup(what);

	conn_roll_back(c, why);
}

static void conn_enqueue(struct conn *c, const char *why, usec_t delay)
{
	struct apikey_server *s = c->server;

	free(c->obstacle);
	c->obstacle = xstrdup(why);
	c->state = CONN_WAITING;
	c->resume_at = conn_now(c) + delay;
	list_add_tail(&s->waiting, &c->queued);
	if (loop_timer_due(s->resume) == USEC_NEVER)
		loop_timer_after(s->resume, RESUME_PERIOD);
	if (conn_now(c) >= c->deadline)
		conn_give_up(c, "its time ran out");
}

/* The node may have other servers afterwards, so the barrier is repeated. */
static void conn_wait(struct conn *c, const char *why)
{
	c->confirmed = false;
	conn_enqueue(c, why, RETRY_DELAY);
}

static void conn_on_heartbeat(void *arg)
{
	struct conn *c = arg;
	const usec_t left = c->deadline - conn_now(c);

	/* The later states end by themselves. */
	if (left <= 0 && c->state < CONN_DISARMING) {
		conn_give_up(c, "its time ran out");
		return;
	}
	/* If this fails, the socket becomes readable. */
	if (c->state != CONN_TALKING)
		(void)conn_send(c, HANDSHAKE_EMPTY, sizeof(HANDSHAKE_EMPTY) - 1);
	loop_timer_after(c->heartbeat, left > 0 ? usec_min(left, HEARTBEAT) : HEARTBEAT);
}

static void server_on_resume(void *arg)
{
	struct apikey_server *s = arg;

	for (int i = 0; i < RESUME_AT_ONCE && s->writes < WRITES_RESUMED; i++) {
		struct conn *c = list_first(&s->waiting, struct conn, queued);

		if (!c || conn_now(c) < c->resume_at)
			break;
		list_del(&c->queued);
		conn_decide(c);
	}
	if (!list_empty(&s->waiting))
		loop_timer_after(s->resume, RESUME_PERIOD);
}

/* ---- deciding and writing ---- */

/* The key is safe even if this wait has timed out. */
static void conn_on_second_barrier(bool complete UNUSED, void *arg)
{
	struct conn *c = arg;

	c->wait = NULL;
	conn_answer_disarmed(c);
}

static void conn_await_disarming(struct conn *c, int64_t revision)
{
	if (conn_is_stopping(c)) {
		conn_answer_disarmed(c);
		return;
	}
	c->state = CONN_SECOND_BARRIER;
	c->wait = barrier_wait_for_node(
		c->server->config.barrier, revision, c->handshake.name, conn_on_second_barrier, c);
}

static void conn_on_disarmed(int rc, const char *why, struct plan *plan, void *arg)
{
	struct conn *c = arg;
	struct plan_outcome outcome;

	conn_end_write(c);
	plan_outcome(plan, &outcome);
	c->may_be_disarmed |= outcome.unknown || outcome.applied;
	if (!c->may_be_disarmed)
		plan_free(TAKE(c->rollback));
	if (!c->io)
		conn_roll_back(c, "it disconnected before etcd answered");
	else if (rc < 0)
		conn_wait(c, why);
	else if (c->obstacle || barrier_withholds(c->server->config.barrier, c->revision))
		conn_await_disarming(c, outcome.revision);
	else
		conn_answer_disarmed(c);
}

/* False: the request has been queued instead, or has ended. */
static bool conn_admit_write(struct conn *c)
{
	const bool is_new = conn_now(c) < c->challenged + HOLD_END;

	if (conn_is_stopping(c)) {
		conn_roll_back(c, "this member is stopping");
		return false;
	}
	if (c->server->writes < (is_new ? WRITES_MAX : WRITES_RESUMED))
		return true;
	conn_enqueue(c, "too many keys are being written", 0);
	return false;
}

static void conn_disarm(struct conn *c, const struct db *db, const struct rules_result *result)
{
	if (!result->change.disarm) {
		conn_answer(c);
	} else if (conn_admit_write(c)) {
		c->state = CONN_DISARMING;
		plan_free(c->rollback);
		c->rollback = plan_new_apikey_rollback(db, result->node, &result->change);
		conn_write(c, plan_new_apikey(db, result->node, &result->change), conn_on_disarmed);
	}
}

static void conn_on_barrier(bool complete, void *arg)
{
	struct conn *c = arg;

	c->wait = NULL;
	c->confirmed = complete;
	if (complete)
		conn_decide(c);
	else
		conn_enqueue(c, "the key did not reach confluent on all of its servers", 0);
}

static void conn_confirm(struct conn *c, int64_t revision)
{
	c->state = CONN_BARRIER;
	c->revision = revision;
	c->wait = barrier_wait_for_node(
		c->server->config.barrier, revision, c->handshake.name, conn_on_barrier, c);
}

static void conn_on_stored(int rc, const char *why, struct plan *plan, void *arg)
{
	struct conn *c = arg;
	struct plan_outcome outcome;

	conn_end_write(c);
	plan_outcome(plan, &outcome);
	if (rc < 0)
		conn_wait(c, why);
	else
		conn_confirm(c, outcome.revision);
}

static void conn_store(struct conn *c, const struct db *db, uint32_t node)
{
	const struct plan_apikey change = {.hash = c->handshake.hash};

	if (!conn_admit_write(c))
		return;
	c->state = CONN_STORING;
	conn_write(c, plan_new_apikey(db, node, &change), conn_on_stored);
}

static void conn_challenge(struct conn *c)
{
	unsigned char nonce[HANDSHAKE_NONCE_LEN], challenge[HANDSHAKE_CHALLENGE_LEN];

	random_bytes(nonce, sizeof(nonce));
	handshake_challenge(&c->handshake, nonce, challenge);
	c->state = CONN_TALKING;
	c->challenged = conn_now(c);
	loop_timer_after(c->timer, TALK_TIMEOUT);
	loop_timer_after(c->heartbeat, HEARTBEAT);
	if (!conn_send(c, challenge, sizeof(challenge)))
		conn_refuse(c, "the peer closed the connection");
}

/* -EAGAIN: nothing can be granted or refused yet. ret->db is outdated then, or NULL. */
static int conn_facts(const struct conn *c, struct rules_facts *ret, struct err *err)
{
	struct apikey_server *s = c->server;
	const struct apikey_config *config = &s->config;
	struct api_age age;
	int rc;

	*ret = (struct rules_facts){.bundle = config->rt->identity->bundle, .wall = clock_wall()};
	if (!conn_is_waiting(c) || !subnet_parse_address(c->peer, &ret->peer))
		return err_set(err, -ENOTCONN, "the peer closed the connection");
	if (loop_now(config->rt->loop) >= s->local_expires) {
		free(s->local);
		s->n_local = subnet_list_local(&s->local);
		s->local_expires = loop_now(config->rt->loop) + NETWORKS_CACHE;
	}
	ret->local = s->local;
	ret->n_local = s->n_local;
	ret->db = config->database->read(&age, NULL, config->database->arg);
	rc = config->may_write(err, config->arg);
	if (rc == 0 && (!ret->db || !age.current))
		return err_set(err, -EAGAIN, "this member's cache of the database is not current");
	return rc;
}

/* If it fails, the node's next attempt repeats it. */
static void on_expired(
	int rc UNUSED, const char *why UNUSED, struct plan *plan UNUSED, void *arg UNUSED)
{
}

/* What the rules say about a request at this moment. */
struct ruling {
	const struct db *db;
	const char *obstacle; /* why the verdict may be outdated; NULL: it is not */
	enum rules_verdict verdict;
	struct rules_result result;
};

static void conn_refuse_by_rules(struct conn *c, const struct ruling *r)
{
	const struct api_database *database = c->server->config.database;

	if (r->verdict == RULES_EXPIRED)
		database->write(plan_new_apikey(r->db, r->result.node, &r->result.change),
			on_expired, NULL, database->arg);
	conn_roll_back(c, r->result.why.text);
}

/* A challenge promises nothing, so an outdated verdict is enough for it. */
static void conn_decide_name(struct conn *c, const struct ruling *r)
{
	if (r->verdict == RULES_GRANT) {
		conn_challenge(c);
	} else if (c->state == CONN_TALKING) {
		c->state = CONN_RECHECK;
		loop_timer_after(c->timer, RECHECK_DELAY);
	} else if (r->obstacle) {
		conn_count(c, true);
		conn_wait(c, r->obstacle);
	} else if (r->verdict == RULES_SEALED &&
		   conn_send(c, r->result.sealed.data, r->result.sealed.len)) {
		conn_free(c);
	} else {
		conn_refuse_by_rules(c, r);
	}
}

static enum grant_hash conn_compare_hash(const struct conn *c, const char *stored)
{
	if (text_eq(stored, c->handshake.hash))
		return GRANT_HASH_OWN;
	return text_eq(stored, c->former) || !*stored ? GRANT_HASH_FORMER : GRANT_HASH_RIVAL;
}

static void conn_decide_key(struct conn *c, const struct ruling *r)
{
	struct db_value hash = {.text = ""};
	struct grant_facts facts;
	uint32_t node;

	if (r->db && db_node_find(r->db, c->handshake.name, &node))
		db_node_own(r->db, node, APIKEY_HASH, &hash);
	if (c->state == CONN_TALKING) {
		conn_set_reset_on_close(c, true);
		c->former = xstrdup(hash.text);
		loop_timer_after(c->timer, LATE);
	}
	facts = (struct grant_facts){
		.current = !r->obstacle,
		.listening = conn_unacknowledged(c) == 0,
		.allowed = r->verdict == RULES_GRANT,
		.hash = conn_compare_hash(c, hash.text),
		.confirmed = c->confirmed,
		/* The transaction that disarms writes the hash again. */
		.disarmed = c->may_be_disarmed && hash.mod_revision > c->revision,
	};
	c->entitled |= facts.allowed;
	switch (grant_next(&facts)) {
	case GRANT_WAIT:
		if (conn_is_stopping(c) && !r->obstacle)
			conn_roll_back(c, "the node is unreachable");
		else
			conn_wait(c, r->obstacle ? r->obstacle : "the node is unreachable");
		break;
	case GRANT_REFUSE:
		conn_refuse_by_rules(c, r);
		break;
	case GRANT_YIELD:
		conn_refuse(c, "a later request replaced its key");
		break;
	case GRANT_STORE:
		conn_store(c, r->db, r->result.node);
		break;
	case GRANT_CONFIRM:
		conn_confirm(c, hash.mod_revision);
		break;
	case GRANT_DISARM:
		conn_disarm(c, r->db, &r->result);
		break;
	case GRANT_ANSWER:
		conn_await_disarming(c, hash.mod_revision);
		break;
	}
}

static void conn_decide(struct conn *c)
{
	struct err err = {""};
	struct rules_facts facts;
	const int rc = conn_facts(c, &facts, &err);
	struct ruling r = {.db = facts.db, .obstacle = rc < 0 ? err.text : NULL};

	if (rc < 0 && rc != -EAGAIN) {
		conn_give_up(c, err.text);
		return;
	}
	r.verdict = r.db ? rules_decide(&c->handshake, &facts, &r.result) : RULES_REFUSE;
	if (r.verdict == RULES_GRANT)
		recorder_add(c->server->config.recorder, c->handshake.name,
			c->revision ? c->revision - 1 : db_revision(r.db));
	if (c->handshake.state == HANDSHAKE_COMPLETE)
		conn_decide_key(c, &r);
	else
		conn_decide_name(c, &r);
	buf_done(&r.result.sealed);
}

/* ---- events ---- */

/* The node has ended the conversation, or broken its rules. */
static void conn_lose(struct conn *c, const char *why, bool reset)
{
	switch (c->state) {
	case CONN_TALKING:
	case CONN_RECHECK:
	case CONN_WAITING:
	case CONN_STORING:
		/* without a name it was a test of the port */
		if (*c->handshake.name)
			conn_give_up(c, why);
		else
			conn_free(c);
		break;
	case CONN_BARRIER:
		conn_roll_back(c,
			"it disconnected before the key reached confluent on all of its servers");
		break;
	case CONN_DISARMING:
		loop_io_free(TAKE(c->io));
		break;
	case CONN_SECOND_BARRIER:
	case CONN_HOLD:
		conn_roll_back(c, why);
		break;
	case CONN_ANSWERED:
		conn_finish(c, reset);
		break;
	case CONN_ROLLBACK:
		break;
	}
}

static void conn_on_readable(int events UNUSED, void *arg)
{
	struct conn *c = arg;
	unsigned char data[1024];
	ssize_t n = recv(c->fd, data, sizeof(data), MSG_DONTWAIT);
	struct err err = {""};

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0)
		conn_lose(c, "the peer closed the connection", n < 0);
	else if (handshake_feed(&c->handshake, data, (size_t)n, &err) < 0)
		conn_lose(c, err.text, true);
	else if (c->handshake.state == HANDSHAKE_DECISION ||
		 c->handshake.state == HANDSHAKE_COMPLETE)
		conn_decide(c);
}

static void conn_on_timer(void *arg)
{
	struct conn *c = arg;

	if (c->state == CONN_RECHECK)
		conn_decide(c);
	else if (c->state >= CONN_WAITING && c->state <= CONN_SECOND_BARRIER)
		conn_count(c, true);
	else if (c->state == CONN_HOLD)
		conn_answer_disarmed(c);
	else if (c->state == CONN_ROLLBACK)
		conn_write(c, plan_apikey_copy(c->rollback), conn_on_rolled_back);
	else
		conn_lose(c, "it did not complete the handshake in time", false);
}

/* Keeps the connections from this address, or if it is NULL all, below max. False: all of them are entitled to a key. */
static bool server_make_room(struct apikey_server *s, const char *peer, unsigned max)
{
	struct conn *c, *oldest = NULL;
	unsigned count = 0;

	list_foreach (c, &s->conns, link) {
		if (peer && !text_eq(c->peer, peer))
			continue;
		count++;
		if (!oldest && !c->entitled)
			oldest = c;
	}
	if (count >= max && oldest)
		conn_refuse(oldest, "too many connections");
	return count < max || oldest;
}

void apikey_server_accept(struct apikey_server *server, int fd)
{
	struct loop *loop = server->config.rt->loop;
	struct conn *c = xcalloc(1, sizeof(*c));

	c->server = server;
	c->fd = fd;
	c->peer = net_peer_address(fd);
	c->deadline =
		loop_now(loop) + usec_max(server->config.rt->conf->hardware.grace, TALK_TIMEOUT);
	if (!server_make_room(server, c->peer, PER_ADDRESS_MAX) ||
		!server_make_room(server, NULL, server->conns_max)) {
		conn_refuse(c, "too many connections");
		return;
	}
	list_add_tail(&server->conns, &c->link);
	c->io = loop_io_new(loop, fd, LOOP_READ, conn_on_readable, c);
	c->timer = loop_timer_new(loop, "API key", conn_on_timer, c);
	c->heartbeat = loop_timer_new(loop, "API key", conn_on_heartbeat, c);
	loop_timer_after(c->timer, TALK_TIMEOUT);
	loop_timer_after(c->heartbeat, HEARTBEAT);
	if (!conn_send(c, HANDSHAKE_GREETING, sizeof(HANDSHAKE_GREETING) - 1))
		conn_free(c);
}

static void server_on_verdict(void *arg)
{
	struct apikey_server *s = arg;
	CLEANUP(freep) char *members = delays_members(&s->delays, loop_now(s->config.rt->loop));

	s->config.delayed(members, s->config.arg);
	if (members)
		loop_timer_after(s->verdict, USEC_PER_SEC);
}

/* ---- life ---- */

struct apikey_server *apikey_server_new(const struct apikey_config *config)
{
	struct apikey_server *s = xcalloc(1, sizeof(*s));
	struct rlimit files = {.rlim_cur = RLIM_INFINITY};

	(void)getrlimit(RLIMIT_NOFILE, &files);
	s->config = *config;
	s->conns_max = (unsigned)MIN(files.rlim_cur / 2, (rlim_t)CONNECTIONS_MAX);
	s->resume = loop_timer_new(config->rt->loop, "waiting API keys", server_on_resume, s);
	list_init(&s->waiting);
	list_init(&s->conns);
	s->verdict = loop_timer_new(config->rt->loop, "delays of API keys", server_on_verdict, s);
	return s;
}

bool apikey_server_owes_keys(const struct apikey_server *server)
{
	const struct conn *c;

	list_foreach (c, &server->conns, link) {
		if (c->rollback)
			return true;
	}
	return false;
}

void apikey_server_hurry(struct apikey_server *server)
{
	struct conn *c;

	list_foreach (c, &server->conns, link) {
		if (c->state == CONN_ANSWERED) {
			loop_timer_after(c->timer, CLOSE_AT_STOP);
		} else if (c->state == CONN_SECOND_BARRIER) {
			/* It has a rollback, so this does not free it. */
			barrier_forget(TAKE(c->wait));
			conn_answer_disarmed(c);
		}
	}
}

void apikey_server_free(struct apikey_server *server)
{
	struct conn *c;

	if (!server)
		return;
	while ((c = list_first(&server->conns, struct conn, link))) {
		if (c->rollback && c->state != CONN_ANSWERED)
			log_disarmed(c->handshake.name, "this member is stopping");
		conn_free(c);
	}
	server->config.delayed(NULL, server->config.arg);
	loop_timer_free(server->resume);
	loop_timer_free(server->verdict);
	delays_done(&server->delays);
	free(server->local);
	free(server);
}

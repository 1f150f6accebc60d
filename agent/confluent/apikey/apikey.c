/*
 * States of a connection:
 *
 *     talking -> storing -> barrier -> disarming -> [second barrier] -> [hold] -> answered
 *        | ^
 *      recheck
 *
 * recheck: a node that is to be refused may have been armed on another member a moment ago.
 * second barrier: only while one of the node's servers is catching up; see barrier_withholds().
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
#include <sys/socket.h>
#include <unistd.h>

#include "api/database.h"
#include "apikey/delays.h"
#include "apikey/rules.h"
#include "barrier/barrier.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/net.h"
#include "model/db.h"
#include "plan/plan.h"

#define CONNECTIONS_MAX	 1024
#define PER_ADDRESS_MAX	 64
#define TALK_TIMEOUT	 (10 * USEC_PER_SEC)
#define CLOSE_TIMEOUT	 (5 * USEC_PER_SEC)
#define RECHECK_DELAY	 (300 * USEC_PER_MSEC)
#define LATE		 (900 * USEC_PER_MSEC)
#define HOLD_BEGIN	 (950 * USEC_PER_MSEC)
#define HOLD_END	 (2 * USEC_PER_SEC)
#define ROLLBACK_RETRY	 USEC_PER_SEC
#define ROLLBACK_TIMEOUT (120 * USEC_PER_SEC) /* outlasts an election, or a short loss of quorum */
#define NETWORKS_CACHE	 USEC_PER_SEC

enum conn_state {
	CONN_TALKING,
	CONN_RECHECK,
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
	struct list conns; /* oldest first */
	struct subnet *local;
	size_t n_local;
	usec_t local_expires;
	struct log_limit refusals, rollbacks;
	struct delays delays;
	struct loop_timer *verdict;
};

struct conn {
	struct list link;
	struct apikey_server *server;
	enum conn_state state;
	int fd;
	struct loop_io *io; /* NULL: the node has left */
	struct loop_timer *timer;
	usec_t deadline; /* of the talk, or of the rollback */
	usec_t challenged;
	int64_t revision; /* of the key */
	bool counted;	  /* in the server's delays */
	char *peer;
	struct handshake handshake;
	struct api_write *write;
	struct barrier_wait *wait;
	struct plan *rollback; /* NULL: nothing was disarmed */
};

static void conn_free(struct conn *c)
{
	const struct api_database *database = c->server->config.database;

	list_del(&c->link);
	if (c->write)
		database->forget(c->write, database->arg);
	barrier_forget(c->wait);
	plan_free(c->rollback);
	loop_timer_free(c->timer);
	loop_io_free(c->io);
	close(c->fd);
	free(c->peer);
	free(c);
}

static void conn_write(struct conn *c, struct plan *plan, api_written_fn *written)
{
	const struct api_database *database = c->server->config.database;

	c->write = database->write(plan, written, c, database->arg);
}

static void conn_log(struct conn *c, struct log_limit *limit, const char *what, const char *why)
{
	const char *name = *c->handshake.name ? c->handshake.name : "a node";
	char shown[TEXT_PRINTABLE_MAX];
	unsigned left_out = 0;
	bool pass = log_limit_pass(limit, loop_now(c->server->config.rt->loop), &left_out);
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

/* The socket's buffer is empty whenever it is the server's turn. */
static bool conn_send(struct conn *c, const void *data, size_t len)
{
	return send(c->fd, data, len, MSG_DONTWAIT | MSG_NOSIGNAL) == (ssize_t)len;
}

/* The loop may not have reported yet that the node has left. */
static bool conn_is_waiting(const struct conn *c)
{
	char byte;

	return recv(c->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && errno == EAGAIN;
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

	c->write = NULL;
	if (rc < 0 && loop_now(c->server->config.rt->loop) < c->deadline) {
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
	c->deadline = loop_now(c->server->config.rt->loop) + ROLLBACK_TIMEOUT;
	loop_io_free(TAKE(c->io));
	barrier_forget(TAKE(c->wait));
	loop_timer_at(c->timer, USEC_NEVER);
	(void)shutdown(c->fd, SHUT_RDWR);
	conn_write(c, plan_apikey_copy(c->rollback), conn_on_rolled_back);
}

static void conn_answer(struct conn *c)
{
	if (!conn_send(c, HANDSHAKE_ACCEPTED, sizeof(HANDSHAKE_ACCEPTED) - 1)) {
		conn_roll_back(c, "the peer closed the connection");
		return;
	}
	conn_count(c, false);
	(void)shutdown(c->fd, SHUT_WR);
	c->state = CONN_ANSWERED;
	loop_timer_after(c->timer, CLOSE_TIMEOUT);
}

static void conn_answer_disarmed(struct conn *c)
{
	usec_t waited = loop_now(c->server->config.rt->loop) - c->challenged;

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
	int unacknowledged = 0; /* the FIN counts as a byte */

	if (!reset && ioctl(c->fd, SIOCOUTQ, &unacknowledged) == 0 && unacknowledged > 1) {
		conn_roll_back(c, "the answer was lost");
		return;
	}
	log_info("apikey", "%s at %s registered its API key", c->handshake.name, c->peer);
	conn_free(c);
}

/* ---- deciding and writing ---- */

static void conn_decide(struct conn *c);

/* The key is safe even if this wait has timed out. */
static void conn_on_second_barrier(bool complete UNUSED, void *arg)
{
	struct conn *c = arg;

	c->wait = NULL;
	conn_answer_disarmed(c);
}

static void conn_await_disarming(struct conn *c, int64_t revision)
{
	c->state = CONN_SECOND_BARRIER;
	c->wait = barrier_wait_for_node(
		c->server->config.barrier, revision, c->handshake.name, conn_on_second_barrier, c);
}

static void conn_on_disarmed(int rc UNUSED, const char *why, struct plan *plan, void *arg)
{
	struct conn *c = arg;
	struct plan_outcome outcome;

	c->write = NULL;
	plan_outcome(plan, &outcome);
	if (outcome.unknown)
		conn_roll_back(c, why);
	else if (!outcome.applied)
		conn_refuse(c, why);
	else if (c->io && barrier_withholds(c->server->config.barrier, c->revision))
		conn_await_disarming(c, outcome.revision);
	else
		conn_answer_disarmed(c);
}

static void conn_disarm(struct conn *c, const struct db *db, const struct rules_result *result)
{
	struct db_value hash;

	if (!db_node_own(db, result->node, APIKEY_HASH, &hash) ||
		!text_eq(hash.text, c->handshake.hash)) {
		conn_refuse(c, "a later request replaced its key");
	} else if (!result->change.disarm) {
		conn_answer(c);
	} else {
		c->state = CONN_DISARMING;
		c->rollback = plan_new_apikey_rollback(db, result->node, &result->change);
		conn_write(c, plan_new_apikey(db, result->node, &result->change), conn_on_disarmed);
	}
}

static void conn_on_barrier(bool complete, void *arg)
{
	struct conn *c = arg;

	c->wait = NULL;
	if (complete)
		conn_decide(c);
	else
		conn_refuse(c,
			"the key did not reach confluent on all of its servers in time; the node "
			"stays armed");
}

/* The loser of a race does not try again: it would replace the key of the winner. */
static void conn_on_stored(int rc, const char *why, struct plan *plan, void *arg)
{
	struct conn *c = arg;
	struct plan_outcome outcome;

	c->write = NULL;
	if (rc < 0) {
		conn_refuse(c, why);
		return;
	}
	plan_outcome(plan, &outcome);
	c->state = CONN_BARRIER;
	c->revision = outcome.revision;
	c->wait = barrier_wait_for_node(
		c->server->config.barrier, outcome.revision, c->handshake.name, conn_on_barrier, c);
}

static void conn_store(struct conn *c, const struct db *db, uint32_t node)
{
	const struct plan_apikey change = {.hash = c->handshake.hash};

	c->state = CONN_STORING;
	/* The writer and the barrier have deadlines, so this only counts the attempt as late. */
	loop_timer_after(c->timer, LATE);
	conn_write(c, plan_new_apikey(db, node, &change), conn_on_stored);
}

static void conn_challenge(struct conn *c)
{
	unsigned char nonce[HANDSHAKE_NONCE_LEN], challenge[HANDSHAKE_CHALLENGE_LEN];

	random_bytes(nonce, sizeof(nonce));
	handshake_challenge(&c->handshake, nonce, challenge);
	c->state = CONN_TALKING;
	c->challenged = loop_now(c->server->config.rt->loop);
	loop_timer_at(c->timer, c->deadline);
	if (!conn_send(c, challenge, sizeof(challenge)))
		conn_refuse(c, "the peer closed the connection");
}

static int conn_facts(const struct conn *c, struct rules_facts *ret, struct err *err)
{
	struct apikey_server *s = c->server;
	const struct apikey_config *config = &s->config;
	const char *obstacle = config->obstacle(config->arg);
	struct api_age age;

	if (obstacle)
		return err_set(err, -EHOSTDOWN, "%s", obstacle);
	*ret = (struct rules_facts){.bundle = config->rt->identity->bundle, .wall = clock_wall()};
	ret->db = config->database->read(&age, err, config->database->arg);
	if (!ret->db)
		return -EAGAIN;
	if (!age.current)
		return err_set(err, -EAGAIN, "this member's cache of the database is not current");
	if (!conn_is_waiting(c) || !subnet_parse_address(c->peer, &ret->peer))
		return err_set(err, -ENOTCONN, "the peer closed the connection");
	if (loop_now(config->rt->loop) >= s->local_expires) {
		free(s->local);
		s->n_local = subnet_list_local(&s->local);
		s->local_expires = loop_now(config->rt->loop) + NETWORKS_CACHE;
	}
	ret->local = s->local;
	ret->n_local = s->n_local;
	return 0;
}

/* If it fails, the node's next attempt repeats it. */
static void on_expired(
	int rc UNUSED, const char *why UNUSED, struct plan *plan UNUSED, void *arg UNUSED)
{
}

static void conn_decide(struct conn *c)
{
	const struct api_database *database = c->server->config.database;
	bool complete = c->handshake.state == HANDSHAKE_COMPLETE;
	enum rules_verdict verdict = RULES_REFUSE;
	struct rules_result result = {0};
	struct rules_facts facts = {0};
	const int rc = conn_facts(c, &facts, &result.why);

	if (rc == 0)
		verdict = rules_decide(&c->handshake, &facts, &result);
	else if (rc != -ENOTCONN && (complete || c->state == CONN_RECHECK))
		conn_count(c, true);
	if (verdict == RULES_GRANT && c->state == CONN_BARRIER) {
		conn_disarm(c, facts.db, &result);
	} else if (verdict == RULES_GRANT && complete) {
		conn_store(c, facts.db, result.node);
	} else if (verdict == RULES_GRANT) {
		conn_challenge(c);
	} else if (!complete && c->state == CONN_TALKING) {
		c->state = CONN_RECHECK;
		loop_timer_after(c->timer, RECHECK_DELAY);
	} else if (verdict == RULES_SEALED && !complete &&
		   conn_send(c, result.sealed.data, result.sealed.len)) {
		conn_free(c);
	} else {
		if (verdict == RULES_EXPIRED)
			database->write(plan_new_apikey(facts.db, result.node, &result.change),
				on_expired, NULL, database->arg);
		conn_refuse(c, result.why.text);
	}
	buf_done(&result.sealed);
}

/* ---- events ---- */

/* The node has ended the conversation, or broken its rules. */
static void conn_lose(struct conn *c, const char *why, bool reset)
{
	switch (c->state) {
	case CONN_TALKING:
	case CONN_RECHECK:
	case CONN_STORING:
		/* without a name it was a test of the port */
		if (*c->handshake.name)
			conn_refuse(c, why);
		else
			conn_free(c);
		break;
	case CONN_BARRIER:
		conn_refuse(c,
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
	else if (c->state >= CONN_STORING && c->state <= CONN_SECOND_BARRIER)
		conn_count(c, true);
	else if (c->state == CONN_HOLD)
		conn_answer_disarmed(c);
	else if (c->state == CONN_ROLLBACK)
		conn_write(c, plan_apikey_copy(c->rollback), conn_on_rolled_back);
	else
		conn_lose(c, "it did not complete the handshake in time", false);
}

/* Keeps the connections from this address, or if it is NULL all, below max. False: all of them have sent their key. */
static bool server_make_room(struct apikey_server *s, const char *peer, unsigned max)
{
	struct conn *c, *oldest = NULL;
	unsigned count = 0;

	list_foreach (c, &s->conns, link) {
		if (peer && !text_eq(c->peer, peer))
			continue;
		count++;
		if (!oldest && c->handshake.state != HANDSHAKE_COMPLETE)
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
	c->deadline = loop_now(loop) + TALK_TIMEOUT;
	if (!server_make_room(server, c->peer, PER_ADDRESS_MAX) ||
		!server_make_room(server, NULL, CONNECTIONS_MAX)) {
		conn_refuse(c, "too many connections");
		return;
	}
	list_add_tail(&server->conns, &c->link);
	c->io = loop_io_new(loop, fd, LOOP_READ, conn_on_readable, c);
	c->timer = loop_timer_new(loop, "API key", conn_on_timer, c);
	loop_timer_at(c->timer, c->deadline);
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

	s->config = *config;
	list_init(&s->conns);
	s->verdict = loop_timer_new(config->rt->loop, "delays of API keys", server_on_verdict, s);
	return s;
}

void apikey_server_free(struct apikey_server *server)
{
	struct conn *c;

	if (!server)
		return;
	while ((c = list_first(&server->conns, struct conn, link))) {
		if (c->state >= CONN_DISARMING && c->state != CONN_ANSWERED)
			log_disarmed(c->handshake.name, "this member is stopping");
		conn_free(c);
	}
	server->config.delayed(NULL, server->config.arg);
	loop_timer_free(server->verdict);
	delays_done(&server->delays);
	free(server->local);
	free(server);
}

#include "config.h"
#include "hardware/outcome_watch.h"

#include <string.h>
#include <sys/statvfs.h>

#include "api/database.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "consolelog/log_folder.h"
#include "consolelog/log_reader.h"
#include "hardware/outcome_file.h"
#include "hardware/setup.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "model/db.h"
#include "probe/prober.h"
#include "trust/seal.h"
#include "wire/frame.h"
#include "wire/json.h"

#define PERIOD (5 * USEC_PER_SEC)
/* So many nodes of the database are visited in a period, and so many logs are read. */
#define VISITS_MAX  8192
#define POLL_MAX    2048
#define VISITS_TIME (20 * USEC_PER_MSEC)
/* Confluent gets a change within this time, so later output is that of a new connection. */
#define SUPPLY_SECONDS 10
/* A longer frame has no error, and parsing it would double the cost of an inventory. */
#define FRAME_MAX 4096
/* XFS refuses writes while it still reports some free blocks. */
#define DISK_FULL ((uint64_t)64 << 10)
/* Nobody removes the logs of a confluent that has run for a shorter time. */
#define YOUNG_SECONDS 3600
#define POWER	      "/power/state"
#define BMC	      "hardwaremanagement.manager"

/* The thread's, until it is done. */
struct log_poll {
	struct outcome_watch *watch; /* not for the thread */
	struct log_folder folder;
	char *socket;
	struct log_console_query nodes[POLL_MAX];
	size_t n;
	enum log_console consoles[POLL_MAX];
	usec_t started;	    /* when confluent has; 0: it is not known */
	usec_t false_start; /* a start that has been in the future, because the clock was set back */
	struct disk_facts disk;
	bool full;
};

struct outcome_watch {
	struct outcome_watch_config config;
	struct outcomes *outcomes;
	struct outcome_file *file;
	usec_t created_at;
	struct outcome_report report;
	struct loop_timer *timer;
	struct worker *worker; /* NULL: it was not needed so far */
	bool polling;
	uint32_t next;	  /* the node to visit */
	bool visited_all; /* a node without an outcome has come to this member since */
	char *folder;	  /* of the report */
	usec_t started;	  /* of the last poll, like the next */
	usec_t false_start;
};

static const struct db *watch_db(const struct outcome_watch *w)
{
	struct api_age age;

	/* cppcheck-suppress returnDanglingLifetime ; the result does not point into age */
	return w->config.database->read(&age, NULL, w->config.database->arg);
}

static const char *node_text(const struct db *db, uint32_t node, const char *attribute)
{
	struct db_value value;

	db_node_value(db, node, attribute, &value);
	return value.text;
}

/* A manager may be a costly expression, so this leaves updating the index to the scans of the failover. */
static bool watch_counts_node(const struct outcome_watch *w, const struct db *db, uint32_t node)
{
	const struct api_database *database = w->config.database;
	const bool alone = database->alone && database->alone(database->arg);

	return (alone || text_eq(db_managed_text(db, node), w->config.rt->identity->name)) &&
	       *node_text(db, node, BMC);
}

static bool watch_on_node_is_own(const char *name, void *arg)
{
	const struct db *db = watch_db(arg);
	uint32_t node;

	return db_node_find(db, name, &node) && watch_counts_node(arg, db, node);
}

static uint64_t watch_mix(const struct outcome_watch *w, uint64_t sum, const char *text, size_t len)
{
	const struct hash_key *key = outcome_file_key(w->file);

	return hash_bytes(&(struct hash_key){key->k0 ^ sum, key->k1}, text, len);
}

/* Returns a checksum of the address and the credentials, which are decrypted for it if `clear` is set. */
static uint64_t watch_login_sum(
	const struct outcome_watch *w, const struct db *db, uint32_t node, bool clear)
{
	static const char *const secrets[] = {"secret.hardwaremanagementuser",
		"secret.hardwaremanagementpassword", "secret.ipmikg"};
	CLEANUP(buf_done) struct buf address = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct db_value value;
	uint64_t sum;

	db_node_value(db, node, BMC, &value);
	(void)db_node_text(db, node, &value, &address, NULL);
	sum = watch_mix(w, 0, buf_cstr(&address), address.len);
	for (size_t i = 0; i < ARRAY_SIZE(secrets); i++) {
		CLEANUP(secret_freep) char *opened = NULL;
		size_t len;

		if (db_node_value(db, node, secrets[i], &value) && clear) {
			CLEANUP(freep) char *key = db_value_key(db, node, secrets[i], &value);

			if (seal_open(w->config.rt->identity->bundle, key, value.text, value.len,
				    &opened, &len, NULL) == 0)
				value = (struct db_value){.text = opened, .len = len};
		}
		sum = watch_mix(w, sum, value.text, value.len);
	}
	return sum;
}

/* ---- requests ---- */

static bool resource_needs_bmc(const char *resource)
{
	static const char *const resources[] = {POWER, "/boot/", "/health/", "/sensors/",
		"/identify", "/events/hardware/log", "/inventory/hardware/",
		"/inventory/firmware/all/", "/configuration/"};

	for (size_t i = 0; i < ARRAY_SIZE(resources); i++) {
		if (text_starts(resource, resources[i]))
			return true;
	}
	return false;
}

/* 502 is a refused login, and 504 a timeout. 500 is an error of the resolver or the network if it has an errno. Otherwise it
 * may be a feature that the BMC lacks, but each one has power. */
static bool error_is_failure(int64_t code, const char *error, const char *resource)
{
	if (code == 500)
		return strstr(error, "[Errno ") || text_starts(resource, POWER);
	return code == 502 || code == 504;
}

static void watch_note_answer(
	struct outcome_watch *w, const char *node, const char *resource, const json *answer)
{
	const usec_t now = loop_now(w->config.rt->loop);
	const char *error = json_text(json_get(answer, "error"));
	const struct db *db = watch_db(w);
	int64_t code = 0;
	uint32_t number;

	if (!db || !db_node_find(db, node, &number) || !watch_counts_node(w, db, number))
		return;
	if (error && (json_i64(answer, "errorcode", &code, NULL) < 0 ||
			     !error_is_failure(code, error, resource)))
		return;
	outcomes_note_request(
		w->outcomes, node, error, error ? watch_login_sum(w, db, number, false) : 0, now);
	outcome_file_changed(w->file);
}

void outcome_watch_answer(struct outcome_watch *w, const char *path, const struct frame *frame)
{
	const char *one = text_after(path, "/nodes/");
	const char *nodes = one ? one : text_after(path, "/noderange/");
	const char *resource = nodes ? strchr(nodes, '/') : NULL;
	CLEANUP(json_wipep) json *answer = NULL;

	if (!resource || !resource_needs_bmc(resource) || frame->type != FRAME_JSON ||
		frame->len > FRAME_MAX || json_parse(frame->body, frame->len, &answer, NULL) < 0)
		return;
	if (json_is_object(json_get(answer, "databynode"))) {
		const json *part;

		json_foreach (part, json_get(answer, "databynode"))
			watch_note_answer(w, json_name(part), resource, part);
	} else if (one && !json_get(answer, "_requestdone") && !json_get(answer, "item")) {
		CLEANUP(freep) char *node = xstrndup(one, (size_t)(resource - one));

		watch_note_answer(w, node, resource, answer);
	}
}

/* A failure says nothing about a BMC whose network has come back since, or whose address or credentials have changed. */
static void watch_review_failure(struct outcome_watch *w, const struct db *db, uint32_t node)
{
	const char *name = db_node_name(db, node);
	const uint64_t login = outcomes_failed_login(w->outcomes, name);
	const usec_t returned_at = prober_returned_at(w->config.prober, name);

	if (returned_at)
		outcomes_note_return(w->outcomes, name, returned_at);
	if (login && login != watch_login_sum(w, db, node, false))
		outcomes_forget_request(w->outcomes, name);
}

/* ---- the logs, on the thread ---- */

static int poll_run(void *data, struct err *err)
{
	struct log_poll *p = data;
	struct statvfs fs;
	uid_t user = 0;

	p->started = setup_confluent_started(p->socket, &user);
	if (!p->started)
		return 0;
	if (p->started / USEC_PER_SEC > clock_wall() / USEC_PER_SEC)
		p->false_start = p->started;
	if (log_folder_resolve(&p->folder, err) < 0 || statvfs(p->folder.path, &fs) < 0)
		return 0;
	p->disk = (struct disk_facts){
		.size = (uint64_t)fs.f_blocks * fs.f_frsize,
		.free = (uint64_t)fs.f_bavail * fs.f_frsize,
		.no_inodes = fs.f_files && !fs.f_favail,
	};
	/* A confluent that runs as root may use the reserved blocks. */
	p->full = p->disk.size &&
		  (user ? p->disk.free : (uint64_t)fs.f_bfree * fs.f_frsize) < DISK_FULL;
	log_read_consoles(&p->folder, p->started == p->false_start ? 0 : p->started / USEC_PER_SEC,
		p->nodes, p->n, p->consoles);
	return 0;
}

static void poll_free(void *data)
{
	struct log_poll *p = data;

	for (size_t i = 0; i < p->n; i++)
		free(p->nodes[i].node);
	log_folder_done(&p->folder);
	free(p->socket);
	free(p);
}

/* ---- the logs, on the loop ---- */

static enum outcome_console watch_last_console(const struct outcome_watch *w, const char *node)
{
	enum outcome_console last = w->visited_all ? OUTCOME_NO_CONSOLE : OUTCOME_CONSOLE_UNKNOWN;

	outcomes_find(w->outcomes, node, &last);
	return last;
}

/* While a console can't be judged, one that was down remains one that has yet to connect. */
static enum outcome_console watch_unjudged_console(const struct outcome_watch *w, const char *node)
{
	const enum outcome_console last = watch_last_console(w, node);

	return last == OUTCOME_NO_CONSOLE || last == OUTCOME_CONSOLE_DOWN ? OUTCOME_NO_CONSOLE
									  : OUTCOME_CONSOLE_UNKNOWN;
}

static enum outcome_console watch_console(
	const struct outcome_watch *w, const struct log_poll *p, size_t i)
{
	const bool young = clock_wall() / USEC_PER_SEC < p->started / USEC_PER_SEC + YOUNG_SECONDS;
	const enum outcome_console last = watch_last_console(w, p->nodes[i].node);

	if (p->consoles[i] == LOG_CONSOLE_UNKNOWN)
		return watch_unjudged_console(w, p->nodes[i].node);
	if (p->consoles[i] == LOG_CONSOLE_CONNECTED)
		return OUTCOME_CONSOLE_CONNECTED;
	if (p->consoles[i] == LOG_CONSOLE_DOWN)
		return OUTCOME_CONSOLE_DOWN;
	/* A quiet console stays connected when its log is removed, so only one that has had to connect lately is down. */
	if (last == OUTCOME_NO_CONSOLE || p->nodes[i].output_since > clock_wall() / USEC_PER_SEC ||
		(last == OUTCOME_CONSOLE_UNKNOWN && young))
		return OUTCOME_CONSOLE_DOWN;
	return last;
}

static void watch_take_disk(struct outcome_watch *w, struct log_poll *p)
{
	struct outcome_report *report = &w->report;
	const bool restarted = p->started != w->started;

	report->was_full = p->full || (report->was_full && !restarted);
	w->started = p->started;
	free(w->folder);
	w->folder = TAKE(p->folder.path);
	report->disk = p->disk;
	report->disk.folder = w->folder;
	free(TAKE(report->logs_error));
	if (p->full)
		report->logs_error = xasprintf(
			"the disk of %s is full; free up space before restarting confluent",
			w->folder);
}

static void watch_judge(struct outcome_watch *w)
{
	struct outcome_verdict *verdict = &w->report.nodes;
	const bool was_failing = verdict->failing;

	if (watch_db(w))
		outcomes_prune(w->outcomes, watch_on_node_is_own, w);
	outcomes_judge(w->outcomes, loop_now(w->config.rt->loop), verdict);
	outcome_file_changed(w->file);
	if (verdict->failing && !was_failing)
		log_warning("hardware", "most nodes have stopped working, such as %s: %s",
			verdict->node, verdict->error);
	if (was_failing && !verdict->failing)
		log_info("hardware", "most nodes no longer fail");
	w->config.changed(w->config.arg);
}

static void watch_on_polled(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct log_poll *p = arg;
	struct outcome_watch *w = p->watch;

	for (size_t i = 0; i < p->n; i++)
		outcomes_note_console(w->outcomes, p->nodes[i].node, watch_console(w, p, i),
			loop_now(w->config.rt->loop));
	w->polling = false;
	w->false_start = p->false_start;
	if (w->next == 0 && watch_db(w))
		w->visited_all = true;
	watch_take_disk(w, p);
	watch_judge(w);
}

static bool node_is_logged(const struct db *db, uint32_t node)
{
	const char *logging = node_text(db, node, "console.logging");

	return *node_text(db, node, "console.method") && (!*logging || text_eq(logging, "full"));
}

/* For a new address or password confluent closes an IPMI console, and logs nothing unless it connects again. A secret that was
 * only encrypted anew, as in a rekey, closes nothing. */
static struct log_console_query watch_query(
	struct outcome_watch *w, const struct db *db, uint32_t node)
{
	struct log_console_query query = {.node = xstrdup(db_node_name(db, node))};
	const int64_t now = clock_wall() / USEC_PER_SEC;
	struct outcome_login *login;
	uint64_t stored;

	if (!text_eq(node_text(db, node, "console.method"), "ipmi"))
		return query;
	/* outcomes_login() would make the node one that is known to have no console. */
	if (!outcomes_find(w->outcomes, query.node, NULL))
		outcomes_note_console(w->outcomes, query.node, watch_last_console(w, query.node),
			loop_now(w->config.rt->loop));
	login = outcomes_login(w->outcomes, query.node);
	stored = watch_login_sum(w, db, node, false);
	outcome_login_note(login,
		stored == login->stored ? login->clear : watch_login_sum(w, db, node, true), now);
	login->stored = stored;
	query.connected_since = login->changed_after;
	query.output_since = login->changed_after ? login->changed_before + SUPPLY_SECONDS : 0;
	return query;
}

/* Goes on through the nodes, and adds those to the poll whose console should be logged. p NULL: no log can be read now. */
static void watch_visit_nodes(struct outcome_watch *w, const struct db *db, struct log_poll *p)
{
	const bool has_consoles = p && !w->report.was_full && w->config.has_consoles(w->config.arg);
	const usec_t now = loop_now(w->config.rt->loop);
	/* What an earlier run has found stands while this one gets in touch with confluent. */
	const bool starting = now < w->created_at + OUTCOMES_CONNECT;
	size_t counted = 0;
	const char *name;
	uint32_t node;

	for (size_t visits = 0; visits < VISITS_MAX && counted < POLL_MAX &&
				loop_now(w->config.rt->loop) < now + VISITS_TIME;
		visits++) {
		if (!bitset_next(db_nodes(db), w->next, &node)) {
			w->next = 0;
			return;
		}
		w->next = node + 1;
		if (!watch_counts_node(w, db, node))
			continue;
		counted++;
		name = db_node_name(db, node);
		watch_review_failure(w, db, node);
		if (!node_is_logged(db, node))
			outcomes_note_console(w->outcomes, name, OUTCOME_NO_CONSOLE, now);
		else if (has_consoles)
			p->nodes[p->n++] = watch_query(w, db, node);
		else if (!starting || !outcomes_find(w->outcomes, name, NULL))
			outcomes_note_console(
				w->outcomes, name, watch_unjudged_console(w, name), now);
	}
}

/* NULL: there are no logs to poll, or their disk hangs. */
static struct log_poll *watch_make_poll(struct outcome_watch *w)
{
	const struct runtime *rt = w->config.rt;
	struct log_poll *p;

	if (!w->config.follows || w->polling ||
		(!w->worker && worker_new(&w->worker, rt->loop, NULL) < 0))
		return NULL;
	p = xcalloc(1, sizeof(*p));
	p->watch = w;
	p->false_start = w->false_start;
	p->folder = log_folder_of(rt->conf);
	p->socket = xstrdup(rt->conf->hardware.socket);
	return p;
}

static void watch_on_timer(void *arg)
{
	struct outcome_watch *w = arg;
	const struct db *db = watch_db(w);
	struct log_poll *p = watch_make_poll(w);

	loop_timer_after(w->timer, PERIOD);
	if (db && !w->polling)
		watch_visit_nodes(w, db, p);
	if (!p) {
		watch_judge(w);
		return;
	}
	w->polling = true;
	worker_submit(w->worker, poll_run, p, poll_free, watch_on_polled, p);
}

/* ---- life ---- */

const struct outcome_report *outcome_watch_report(const struct outcome_watch *w)
{
	return &w->report;
}

struct outcome_watch *outcome_watch_new(const struct outcome_watch_config *config)
{
	struct outcome_watch *w = xcalloc(1, sizeof(*w));
	struct hash_key key;

	random_bytes(&key, sizeof(key));
	w->config = *config;
	w->created_at = loop_now(config->rt->loop);
	w->outcomes = outcomes_new(&key);
	w->file = outcome_file_new(config->rt, w->outcomes);
	outcomes_judge(w->outcomes, w->created_at, &w->report.nodes);
	w->timer = loop_timer_new(config->rt->loop, "outcomes of nodes", watch_on_timer, w);
	loop_timer_after(w->timer, 0);
	return w;
}

void outcome_watch_free(struct outcome_watch *w)
{
	if (w->worker)
		worker_abandon(w->worker);
	loop_timer_free(w->timer);
	outcome_file_free(w->file);
	outcomes_free(w->outcomes);
	free(w->report.logs_error);
	free(w->folder);
	free(w);
}

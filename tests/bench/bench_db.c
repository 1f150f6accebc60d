/*
 * How fast the database in memory is, and how large: bench_db [NODES [ATTRIBUTES]] (20000 and 15)
 * feeds that many nodes, a dozen racks' groups for each thousand, in the order of keys, and prints
 * times. Each time of reading is the best of five.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/macros.h"
#include "base/mem.h"
#include "base/num.h"
#include "events/manager_changes.h"
#include "io/loop.h"
#include "model/db.h"
#include "noderange/noderange.h"
#include "plan/plan.h"
#include "wire/json.h"

#define ROUNDS 5

static const char *const names[] = {"collective.manager", "collective.managercandidates",
	"console.method", "custom.owner", "hardwaremanagement.manager", "hardwaremanagement.method",
	"id.index", "id.model", "id.serial", "id.uuid", "location.rack", "location.u",
	"net.eth0.hwaddr", "net.eth0.switch", "net.eth0.switchport", "net.ib0.hwaddr",
	"net.ib0.switch", "net.ib0.switchport", "power.a.outlet", "power.a.pdu", "power.b.outlet",
	"power.b.pdu", "info.note", "dns.domain"};

static double now(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (double)ts.tv_sec * 1e3 + (double)ts.tv_nsec / 1e6;
}

static long resident_kib(void)
{
	char line[128] = "";
	char *end;
	FILE *file = fopen("/proc/self/statm", "re");
	unsigned long long pages = 0;

	if (file && fgets(line, sizeof(line), file) && (end = strchr(line, ' ')))
		pages = strtoull(end + 1, NULL, 10);
	if (file)
		fclose(file);
	return (long)(pages * (unsigned long long)sysconf(_SC_PAGESIZE) / 1024);
}

static void must(int rc)
{
	if (rc < 0)
		abort();
}

static void feed(struct db *db, const char *key, const char *value, double *longest)
{
	static int64_t revision;
	double begin = now(), took;

	must(db_put(db, key, strlen(key), value, strlen(value), ++revision, NULL));
	took = now() - begin;
	if (took > *longest)
		*longest = took;
}

/* Values, of which some are the same on many nodes, and some are different on each. */
static const char *value_for(const char *name, unsigned i, char value[64])
{
	if (strcmp(name, "collective.manager") == 0)
		snprintf(value, 64, "mgt%u", i % 5);
	else if (strcmp(name, "hardwaremanagement.manager") == 0)
		snprintf(value, 64, "{node}-bmc");
	else if (strcmp(name, "location.rack") == 0)
		snprintf(value, 64, "r%u", i / 40);
	else if (strstr(name, "method"))
		snprintf(value, 64, "ipmi");
	else if (strstr(name, "id.uuid") || strstr(name, "hwaddr"))
		snprintf(value, 64, "%08x-%08x", i * 2654435761u, i * 40503u);
	else
		snprintf(value, 64, "%u", i % 1000);
	return value;
}

static size_t feed_nodes(struct db *db, unsigned nodes, unsigned attributes, double *longest)
{
	char key[128], value[64];
	size_t keys = 0;

	for (unsigned g = 0; g <= nodes / 83; g++, keys++) {
		snprintf(key, sizeof(key), "groups/rack%u/noderange", g);
		feed(db, key, "", longest);
	}
	feed(db, "groups/compute/noderange", "", longest);
	feed(db, "groups/everything/dns.servers", "10.0.0.1", longest);
	for (unsigned i = 0; i < nodes; i++) {
		for (unsigned a = 0; a < attributes; a++, keys++) {
			snprintf(key, sizeof(key), "nodes/n%05u/%s", i, names[a]);
			feed(db, key, value_for(names[a], i, value), longest);
		}
		snprintf(key, sizeof(key), "nodes/n%05u/groups", i);
		snprintf(value, sizeof(value), "rack%u,compute", i / 83);
		feed(db, key, value, longest);
		keys++;
	}
	return keys + 1;
}

static void read_all(const struct db *db, const char *name)
{
	CLEANUP(buf_done) struct buf out = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	double best = 1e9;
	uint32_t node;

	for (unsigned round = 0; round < ROUNDS; round++) {
		double begin = now();

		bitset_foreach (node, db_nodes(db)) {
			struct db_value value;

			if (db_node_value(db, node, name, &value))
				must(db_node_text(db, node, &value, &out, NULL));
		}
		best = MIN(best, now() - begin);
	}
	printf("%-44s %8.2f ms\n", name, best);
}

/* Lists the members of a group as a JSON array, like an answer to a client. */
static void print_names(const struct db *db)
{
	CLEANUP(freep) uint32_t *sorted = NULL;
	size_t n = db_sorted(db, db_nodes(db), &sorted);
	double best = 1e9;

	for (unsigned round = 0; round < ROUNDS; round++) {
		struct buf out = BUF_INIT((size_t)256 << 20);
		CLEANUP(freep) const char **list = xcalloc(n + 1, sizeof(*list));
		double begin = now();
		json *texts;

		for (size_t i = 0; i < n; i++)
			list[i] = db_node_name(db, sorted[i]);
		texts = json_new_texts(list, n);
		must(json_print(texts, &out));
		json_free(texts);
		best = MIN(best, now() - begin);
		buf_done(&out);
	}
	printf("%-44s %8.2f ms\n", "names of all as JSON", best);
}

static bool count_one(const char *name, const struct db_value *value, void *arg)
{
	size_t *count = arg;

	*count += *name && value->text;
	return true;
}

static void read_everything(const struct db *db)
{
	double best = 1e9;
	size_t count = 0;
	uint32_t node;

	for (unsigned round = 0; round < ROUNDS; round++) {
		double begin = now();

		count = 0;
		bitset_foreach (node, db_nodes(db))
			db_node_each(db, node, count_one, &count);
		best = MIN(best, now() - begin);
	}
	printf("all attributes of all nodes (%zu)%*s %8.2f ms\n", count, 8, "", best);
}

static void evaluate(const struct db *db, const char *text)
{
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	const struct noderange_source source = db_noderange_source(db);
	double best = 1e9;
	int rc = 0;

	for (unsigned round = 0; round < ROUNDS; round++) {
		double begin = now();

		rc = noderange_evaluate(&source, text, &set, NULL);
		best = MIN(best, now() - begin);
	}
	if (rc < 0)
		printf("noderange %-34s %8.2f ms (refused)\n", text, best);
	else
		printf("noderange %-34s %8.2f ms (%zu nodes)\n", text, best, bitset_count(&set));
}

/* Times an expression with n fields that every node inherits. */
static void time_expressions(struct db *db, unsigned n)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	double longest = 0;

	for (unsigned i = 0; i < n; i++)
		must(buf_str(&text, i ? "-{location.rack}-{n1/48:03d}" : "{n1%48}"));
	feed(db, "groups/everything/custom.fields", buf_cstr(&text), &longest);
	printf("%u fields: ", 2 * n - 1);
	evaluate(db, "custom.fields=x");
}

static void time_changes(struct db *db)
{
	double longest = 0, begin;
	size_t managed;

	begin = now();
	managed = bitset_count(db_managed_by(db, "mgt1"));
	printf("%-44s %8.2f ms (%zu nodes)\n", "managed by mgt1, first question", now() - begin,
		managed);
	begin = now();
	db_ranks(db);
	printf("%-44s %8.2f ms\n", "natural order of all, first question", now() - begin);
	feed(db, "nodes/new1/groups", "", &longest);
	begin = now();
	db_ranks(db);
	printf("%-44s %8.2f ms\n", "natural order after one new node", now() - begin);
	longest = 0;
	feed(db, "groups/everything/collective.manager", "mgt9", &longest);
	printf("%-44s %8.2f ms\n", "a change of everything", longest);
	begin = now();
	managed = bitset_count(db_managed_by(db, "mgt9"));
	printf("%-44s %8.2f ms (%zu nodes)\n", "managed by, after it", now() - begin, managed);
}

/* ---- reports of changed managers ---- */

static void count_changes(const struct manager_change *list UNUSED, size_t n, void *arg)
{
	*(size_t *)arg += n;
}

static void time_report(struct manager_changes *changes, const struct db *db,
	const struct loop *loop, const char *what)
{
	double begin = now(), longest = 0, turn;
	size_t n = 0;
	bool done;

	do {
		turn = now();
		done = manager_changes_update(
			       changes, db, loop, loop_now(loop) + 4 * USEC_PER_MSEC) &&
		       manager_changes_report(changes, db, 8000, count_changes, &n);
		longest = MAX(longest, now() - turn);
	} while (!done);
	printf("%-44s %8.2f ms (%zu nodes, longest turn %.2f ms)\n", what, now() - begin, n,
		longest);
}

static void time_manager_changes(struct db *db)
{
	struct manager_changes *changes = manager_changes_new();
	CLEANUP(freep) struct manager_change *list = NULL;
	struct loop *loop;
	double begin, longest = 0;
	struct err err;
	size_t n;

	must(loop_new(&loop, &err));
	time_report(changes, db, loop, "managers of all nodes reported");
	feed(db, "groups/everything/collective.manager", "mgt8", &longest);
	time_report(changes, db, loop, "again after a change of everything");
	feed(db, "nodes/new1/collective.manager", "mgt1", &longest);
	time_report(changes, db, loop, "again after a change of one node");
	begin = now();
	n = manager_changes_snapshot(changes, db, &list);
	printf("%-44s %8.2f ms (%zu nodes)\n", "snapshot of managers", now() - begin, n);
	manager_changes_free(changes);
	loop_free(loop);
}

/* ---- requests about 100,000 nodes: the longest turn of the loop ---- */

struct timing {
	struct err err;
	struct plan_pieces *pieces;
	struct plan *plan;
	double began, longest;
	unsigned turns;
};

static void begin_plan(struct timing *t)
{
	*t = (struct timing){.pieces = plan_pieces_new(), .began = now()};
}

/* Records a turn of the loop that has ended with rc. True: another one is needed. */
static bool turn(struct timing *t, int rc)
{
	if (rc < 0 && rc != -EAGAIN) {
		fprintf(stderr, "bench_db: %s\n", t->err.text);
		exit(EXIT_FAILURE);
	}
	t->longest = MAX(t->longest, now() - t->began);
	t->turns++;
	t->began = now();
	return rc == -EAGAIN;
}

static void end_plan(struct timing *t, const struct db *db, const char *what)
{
	struct plan_unit *unit = NULL;
	double made = t->longest;

	plan_give_numbers(t->plan, 1);
	t->longest = 0;
	t->began = now();
	while (turn(t, plan_next(t->plan, db, &unit) == PLAN_MORE ? -EAGAIN : 0))
		;
	if (unit)
		plan_not_applied(t->plan, unit, PLAN_REFUSED, "this is a measurement");
	plan_free(t->plan);
	turn(t, 0);
	plan_pieces_free(t->pieces);
	printf("%-44s %8.2f ms (%u turns), then %.2f ms\n", what, made, t->turns, t->longest);
}

static void time_plans(const struct db *db)
{
	static const struct plan_change owner = {"custom.owner", PLAN_TYPED, "somebody"};
	static const struct plan_change pattern = {"custom.*", PLAN_TYPED, "somebody"};
	static const struct plan_change members = {"nodes", PLAN_TYPED, "n00000-n99999"};
	struct timing t;

	begin_plan(&t);
	while (turn(&t, plan_new_node_set(&t.plan, db, t.pieces, "compute", &owner, 1, &t.err)))
		;
	end_plan(&t, db, "nodeattrib compute custom.owner=");
	begin_plan(&t);
	while (turn(&t, plan_new_node_set(&t.plan, db, t.pieces, "compute", &pattern, 1, &t.err)))
		;
	end_plan(&t, db, "nodeattrib compute custom.*=");
	begin_plan(&t);
	while (turn(&t, plan_new_node_rename(&t.plan, db, t.pieces, "compute", "m{n1}", &t.err)))
		;
	end_plan(&t, db, "noderename compute");
	begin_plan(&t);
	while (turn(&t, plan_new_node_delete(&t.plan, db, t.pieces, "compute", &t.err)))
		;
	end_plan(&t, db, "noderemove compute");
	begin_plan(&t);
	while (turn(&t, plan_new_node_create(
				&t.plan, db, t.pieces, "m00000-m99999", false, &owner, 1, &t.err)))
		;
	end_plan(&t, db, "nodedefine of 100,000");
	begin_plan(&t);
	while (turn(&t, plan_new_group_set(&t.plan, db, t.pieces, "rack1", &members, 1, &t.err)))
		;
	end_plan(&t, db, "nodegroupattrib rack1 nodes=");
	begin_plan(&t);
	while (turn(&t, plan_new_group_delete(&t.plan, db, t.pieces, "compute", &t.err)))
		;
	end_plan(&t, db, "nodegroupremove compute");
}

int main(int argc, char **argv)
{
	uint64_t nodes = 20000, attributes = 15;
	double longest = 0, begin, took;
	long before;
	struct db *db;
	size_t keys;

	if ((argc > 1 && num_u64(argv[1], &nodes) < 0) ||
		(argc > 2 && num_u64(argv[2], &attributes) < 0) || nodes > 1000000 ||
		attributes > ARRAY_SIZE(names)) {
		fprintf(stderr, "usage: bench_db [NODES [ATTRIBUTES]]\n");
		return EXIT_FAILURE;
	}
	db = db_new(1);
	before = resident_kib();
	begin = now();
	keys = feed_nodes(db, (unsigned)nodes, (unsigned)attributes, &longest);
	took = now() - begin;
	printf("%-44s %8.2f ms (%.0f a second, longest %.2f ms)\n", "feeding", took,
		(double)keys / took * 1e3, longest);
	printf("%-44s %8.1f MiB (%zu keys)\n", "resident", (double)(resident_kib() - before) / 1024,
		db_keys(db));
	time_changes(db);
	time_manager_changes(db);
	if (nodes >= 100000)
		time_plans(db);
	read_all(db, "collective.manager");
	read_all(db, "hardwaremanagement.manager");
	read_all(db, "dns.servers");
	print_names(db);
	read_everything(db);
	evaluate(db, "location.rack=r7");
	evaluate(db, "net.*switch=7");
	evaluate(db, "hardwaremanagement.manager=n00007-bmc");
	for (unsigned n = 1; n <= 256; n = n < 4 ? n + 1 : 4 * n)
		time_expressions(db, n);
	begin = now();
	db_free(db);
	printf("%-44s %8.2f ms\n", "freeing", now() - begin);
	return EXIT_SUCCESS;
}

#include "config.h"
#include "installers/installers.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "findings/findings.h"
#include "model/db.h"
#include "model/deployment.h"
#include "noderange/noderange.h"
#include "wire/fields.h"

/* A transaction takes 1 MiB. Only thousands of very long names get near this. */
#define VALUE_MAX      ((size_t)960 << 10)
#define ENTRY_OVERHEAD 96
/* Within this time a node that has missed its answer is armed again. */
#define ROLLBACK_TIME (10 * USEC_PER_SEC)
/* A remedy has to hold the whole noderange, so a longer one is split. */
#define RANGE_MAX (FINDING_TEXT_MAX - 512)
#define NAMES_MAX 1024

static const char *const step_names[] = {[STEP_PENDING] = "pending", [STEP_STAGED] = "staged"};

static bool installer_has_key(const struct installer *one, const struct db *db, uint32_t *ret_node)
{
	return one->identity && db_node_find(db, one->node, ret_node) &&
	       deployment_of(db, *ret_node).identity == one->identity &&
	       deployment_is_unfinished(db, *ret_node);
}

static bool installer_runs(const struct installer *one, const struct db *db, uint32_t *ret_node)
{
	return installer_has_key(one, db, ret_node) && !deployment_awaits_key(db, *ret_node);
}

/* True: its key is stored, and its request may still be waiting for the answer. */
static bool installer_waits(
	const struct installer *one, const struct db *db, usec_t wall, uint32_t *ret_node)
{
	return wall < one->at + INSTALLERS_KEY_TIME && installer_has_key(one, db, ret_node) &&
	       !deployment_of(db, *ret_node).ordered;
}

/* A time far in the future is of a clock that was wrong, and must not hold a stop for longer. */
static usec_t installer_time_left(const struct installer *one, usec_t wall)
{
	const usec_t left = one->at + INSTALLERS_LIMIT - wall;

	return left > 2 * INSTALLERS_LIMIT ? 0 : usec_max(left, 0);
}

static enum installer_step installer_step(const struct db *db, uint32_t node)
{
	struct db_value pending;

	db_node_value(db, node, DEPLOYMENT_PENDING, &pending);
	return pending.len ? STEP_PENDING : STEP_STAGED;
}

/* Returns the node's entry, which is zeroed if it is new. NULL: the list is full. */
static struct installer *installers_insert(struct installers *list, const char *node)
{
	size_t low = 0, high = list->n;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		const int order = strcmp(list->at[middle].node, node);

		if (order == 0)
			return &list->at[middle];
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	if (list->n == INSTALLERS_MAX)
		return NULL;
	list->at = xgrow(list->at, list->n, sizeof(*list->at));
	memmove(&list->at[low + 1], &list->at[low], (list->n - low) * sizeof(*list->at));
	list->n++;
	list->at[low] = (struct installer){.node = xstrdup(node)};
	return &list->at[low];
}

void installers_done(struct installers *list)
{
	for (size_t i = 0; i < list->n; i++)
		free(list->at[i].node);
	free(list->at);
	*list = (struct installers){0};
}

/* ---- on the member itself ---- */

void installers_add(struct installers *list, const char *node, int64_t revision, usec_t wall)
{
	struct installer *one = installers_insert(list, node);

	if (!one)
		return;
	one->at = wall;
	one->lost = false;
	one->interrupted = STEP_NONE;
	one->asked_at = revision;
}

/* Each attempt of the node stores another key, so the entry follows them until the node is disarmed or deployed anew. */
static void installer_follow_key(
	struct installer *one, const struct installers_facts *f, uint32_t node)
{
	struct db_value pending, key, armed;
	bool has_key;

	db_node_value(f->db, node, DEPLOYMENT_PENDING, &pending);
	db_node_value(f->db, node, APIKEY_HASH, &key);
	db_node_value(f->db, node, APIKEY_ARMED, &armed);
	if (pending.len && pending.mod_revision > one->asked_at) {
		one->asked_at = 0;
		return;
	}
	has_key = key.mod_revision > one->asked_at;
	if (has_key)
		one->identity = deployment_of(f->db, node).identity;
	if (llabs(f->wall - one->at) >
		(has_key && !armed.len ? ROLLBACK_TIME : INSTALLERS_KEY_TIME))
		one->asked_at = 0;
}

/* restarted: confluent is another one than at the last update. False: the entry is to be dropped. */
static bool installer_update(
	struct installer *one, const struct installers_facts *f, bool restarted)
{
	CLEANUP(freep) char *profile = NULL;
	uint32_t node;

	if (!db_node_find(f->db, one->node, &node) || !deployment_is_unfinished(f->db, node))
		return false;
	profile = deployment_profile(f->db, node);
	if (json_get(f->diskless, profile))
		return false;
	if (one->asked_at)
		installer_follow_key(one, f, node);
	if (f->outage || (restarted && one->at < f->confluent))
		one->interrupted = installer_step(f->db, node);
	else if (one->interrupted != installer_step(f->db, node))
		one->interrupted = STEP_NONE;
	if (one->asked_at)
		return true;
	if (!installer_runs(one, f->db, &node))
		return false;
	if (installer_time_left(one, f->wall) > 0)
		return true;
	/* The server has not rebooted, but may have been cut off from the node, too. */
	one->lost |= f->offline_at > one->at;
	return one->lost || one->interrupted;
}

void installers_update(struct installers *list, const struct installers_facts *facts)
{
	const bool rebooted = !text_starts(facts->boot, list->boot) || facts->init != list->init;
	/* The times are only tested for equality, so that a step of the clock is not taken for a restart. */
	const bool restarted = list->confluent && facts->confluent != list->confluent;
	size_t kept = 0;

	snprintf(list->boot, sizeof(list->boot), "%s", facts->boot);
	list->init = facts->init;
	if (facts->confluent)
		list->confluent = facts->confluent;
	for (size_t i = 0; i < list->n; i++) {
		struct installer *one = &list->at[i];

		one->lost |= rebooted && !one->asked_at;
		if (installer_update(one, facts, restarted))
			list->at[kept++] = *one;
		else
			free(one->node);
	}
	list->n = kept;
}

char *installers_encode(const struct installers *list)
{
	CLEANUP(json_freep) json *record = json_new_object();
	size_t size = 0;
	json *nodes;

	json_set_str(record, "boot", list->boot);
	json_set_i64(record, "init", list->init);
	json_set_bool(record, "floats", list->floats);
	json_set_i64(record, "confluent", list->confluent);
	nodes = json_set(record, "nodes", json_new_object());
	for (size_t i = 0; i < list->n && size < VALUE_MAX; i++) {
		const struct installer *one = &list->at[i];
		json *entry;

		if (!one->identity)
			continue;
		size += strlen(one->node) + ENTRY_OVERHEAD;
		entry = json_set(nodes, one->node, json_new_object());
		json_set_i64(entry, "id", one->identity);
		json_set_number(entry, "at", one->at / USEC_PER_SEC);
		if (one->lost)
			json_set_bool(entry, "lost", true);
		if (one->interrupted)
			json_set_str(entry, "interrupted", step_names[one->interrupted]);
	}
	return size ? fields_print(TAKE(record), 2 * VALUE_MAX) : NULL;
}

/* ---- on any member ---- */

static void installers_decode_entry(struct installers *list, const json *entry)
{
	struct installer *one;
	int64_t identity, at;
	bool lost;

	if (json_i64(entry, "id", &identity, NULL) < 0 || json_i64(entry, "at", &at, NULL) < 0 ||
		at <= 0 || at > UINT32_MAX || json_bool_or(entry, "lost", false, &lost, NULL) < 0)
		return;
	one = installers_insert(list, json_name(entry));
	if (!one || one->at)
		return;
	*one = (struct installer){one->node, identity, at * USEC_PER_SEC, lost};
	for (enum installer_step step = STEP_PENDING; step <= STEP_STAGED; step++) {
		if (text_eq(json_text(json_get(entry, "interrupted")), step_names[step]))
			one->interrupted = step;
	}
}

void installers_decode(struct installers *list, const char *value, size_t len)
{
	CLEANUP(json_freep) json *record = NULL;
	const json *nodes, *entry;
	const char *boot;

	if (json_parse(value, len, &record, NULL) < 0 ||
		json_str(record, "boot", &boot, NULL) < 0 ||
		json_i64_or(record, "init", 0, &list->init, NULL) < 0 ||
		json_bool_or(record, "floats", false, &list->floats, NULL) < 0 ||
		json_i64_or(record, "confluent", 0, &list->confluent, NULL) < 0 ||
		json_object(record, "nodes", &nodes, NULL) < 0)
		return;
	snprintf(list->boot, sizeof(list->boot), "%s", boot);
	json_foreach (entry, nodes)
		installers_decode_entry(list, entry);
}

usec_t installers_find_running(
	const struct installers *list, const struct db *db, usec_t wall, struct bitset *nodes)
{
	usec_t longest = 0;

	for (size_t i = 0; i < list->n; i++) {
		const usec_t left = installer_time_left(&list->at[i], wall);
		uint32_t node;

		if (left == 0 || !(installer_runs(&list->at[i], db, &node) ||
					 installer_waits(&list->at[i], db, wall, &node)))
			continue;
		bitset_add(nodes, node);
		longest = usec_max(longest, left);
	}
	return longest;
}

char *installers_fold(const char *const *names, size_t *n)
{
	for (*n = MIN(*n, (size_t)NAMES_MAX);; *n /= 2) {
		char *range = noderange_fold(names, *n);

		if (strlen(range) <= RANGE_MAX)
			return range;
		free(range);
	}
}

/* `nodedeploy -c` leaves a staged node as it is. The values are emptied, because a cleared one could be inherited from a group. */
void installers_advise_giving_up(json *notes, const char *const *names, size_t n)
{
	while (n > 0) {
		size_t some = n;
		CLEANUP(freep) char *range = installers_fold(names, &some);
		CLEANUP(freep) char *word = findings_quote(range);
		CLEANUP(freep)
		char *note = xasprintf("Only if %s dead: nodeattrib %s " DEPLOYMENT_PENDING
				       "= " DEPLOYMENT_STAGED "=",
			some == 1 ? "the installer is" : "the installers are", word);

		json_add_str(notes, note);
		names += some;
		n -= some;
	}
}

void casualties_done(struct casualties *casualties)
{
	bitset_done(&casualties->cut_off);
	bitset_done(&casualties->moved);
	bitset_done(&casualties->interrupted);
	bitset_done(&casualties->overdue);
}

void installers_find_casualties(const struct installers *list, const struct db *db,
	const char *boot, usec_t wall, struct casualties *ret)
{
	const bool all_lost = !boot || !text_starts(boot, list->boot);

	for (size_t i = 0; i < list->n; i++) {
		const struct installer *one = &list->at[i];
		const bool lost = all_lost || one->lost;
		const bool has_time = installer_time_left(one, wall) > 0;
		uint32_t node;

		if (!(lost || one->interrupted) || !installer_runs(one, db, &node))
			continue;
		if (lost)
			bitset_add(list->floats && has_time ? &ret->moved : &ret->cut_off, node);
		else if (one->interrupted == installer_step(db, node))
			bitset_add(has_time ? &ret->interrupted : &ret->overdue, node);
	}
}

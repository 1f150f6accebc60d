/*
 * Changes and creates nodes. One unit makes all changes of a request on one node, or none.
 *
 * Each written key is compared with its former revision. A new key also needs the condition that
 * the node still exists. A new node's name must have no keys; stray keys that somebody left there
 * are deleted in the same unit.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "model/keys.h"
#include "noderange/natsort.h"
#include "noderange/noderange.h"
#include "plan/plan_private.h"

/* In n1-n10000, the keys of n100 are between those of n10 and n11. From this job on, such a longer name comes too
 * late to be written by a transaction that is under way at the same time. */
#define FIRST_DENSE_JOB 256
/* Attributes that one piece rehearses; this takes some milliseconds. */
#define REHEARSED_MAX 4096
/* About so many new names are listed by a piece of an expansion. */
#define EXPANDED_PER_PIECE 32768

/* The state while the unit of one node is made. */
struct node_change {
	struct plan *plan;
	const struct db *db;
	struct job *job;
	struct unit *unit;
	struct err *err;
	uint32_t node;
	struct plan_request *request;
	bool adds;    /* the unit adds a new key */
	bool matched; /* the pattern matches an attribute of the node */
	int rc;
};

/* The group from which the node inherits the attribute if it has no value of its own. */
static const char *inherited_from(const struct db *db, uint32_t node, const char *name)
{
	const uint32_t *groups;
	size_t n = db_node_groups(db, node, &groups);
	struct db_value value;

	for (size_t i = 0; i < n; i++) {
		if (!*db_group_noderange(db, groups[i]) &&
			db_group_own(db, groups[i], name, &value))
			return db_group_name(db, groups[i]);
	}
	return NULL;
}

static void plan_node_warn_of_clear(const struct node_change *s, const char *name)
{
	struct db_value value;
	const char *group;

	if (!db_node_value(s->db, s->node, name, &value)) {
		plan_names_addf(&s->job->warnings,
			"Attribute \"%s\" is either already cleared, or does not match a "
			"defined attribute (if referencing an attribute group, try a "
			"wildcard)",
			name);
		return;
	}
	if (value.inherited) {
		plan_names_addf(&s->job->warnings,
			"The attribute \"%s\" is inherited from group \"%s\", leaving "
			"the inherited value alone (use \"%s=\" with no value to "
			"explicitly blank the value if desired)",
			name, db_group_name(s->db, value.group), name);
		return;
	}
	group = inherited_from(s->db, s->node, name);
	if (group)
		plan_names_addf(&s->job->warnings,
			"The attribute \"%s\" was defined specifically for the node and "
			"clearing now has a value inherited from the group \"%s\"",
			name, group);
}

/* As confluent does, refuses any profile for a locked node, even the one that it has; plan_lock.c has the general rule. A
 * deployment that was under way when the node was locked still ends: confluent empties the profile with a literal value. */
static int plan_node_check_lock(const struct node_change *s, const char *name)
{
	if (!text_eq(name, DEPLOYMENT_PENDING) ||
		(s->request->how == PLAN_VALUE && !*s->request->value))
		return 0;
	if (plan_is_locked(s->db, s->node))
		return err_set(s->err, -EINVAL, PLAN_LOCKED);
	plan_compare_key(s->db, s->unit, KEY_NODES, s->job->object, DEPLOYMENT_LOCK);
	return 0;
}

/* True: the request is that of nodedeploy. It may change no value of a node that is always armed, but has to supersede the
 * reports of the former installation. */
static bool plan_node_orders_deployment(const struct node_change *s, const char *name)
{
	return text_eq(name, DEPLOYMENT_PENDING) && *s->request->value && !s->plan->tracks &&
	       plan_find_request(s->plan, DEPLOYMENT_STATE);
}

static int plan_node_set_one(struct node_change *s, const char *name)
{
	const struct plan_value *value;
	const char *key;
	struct db_value own;
	int64_t revision = 0;
	bool there;
	int rc;

	rc = plan_request_value(s->request, name, &value, s->err);
	if (rc < 0)
		return rc;
	key = unit_key(s->unit, KEY_NODES, s->job->object, name);
	there = db_raw(s->db, key, &revision);
	if (value->clear) {
		if (!s->request->implied && (!there || db_node_own(s->db, s->node, name, &own)))
			plan_node_warn_of_clear(s, name);
		if (there) {
			unit_compare(s->unit, PLAN_MOD, key, revision);
			unit_delete(s->unit, key);
		}
		return 0;
	}
	rc = plan_node_check_lock(s, name);
	if (rc < 0)
		return rc;
	if (there && db_node_own(s->db, s->node, name, &own) &&
		plan_value_same(s->plan, key, value, &own) && !plan_node_orders_deployment(s, name))
		return 0;
	if (s->request->how == PLAN_UNSET && db_node_value(s->db, s->node, name, &own))
		return 0;
	unit_compare(s->unit, PLAN_MOD, key, revision);
	unit_put_value(s->unit, key, value);
	s->adds |= !there;
	return 0;
}

static bool plan_node_on_attribute(const char *name, const struct db_value *value UNUSED, void *arg)
{
	struct node_change *s = arg;
	const struct attribute *attribute;

	if (!attribute_matches(s->request->name, name))
		return true;
	attribute = attribute_find(name);
	/* a pattern never changes these, which have commands of their own */
	if (!attribute || attribute->kind == ATTRIBUTE_INTEGER || text_eq(name, DEPLOYMENT_LOCK))
		return true;
	s->matched = true;
	s->rc = plan_node_set_one(s, name);
	return s->rc == 0;
}

static int plan_node_set_matching(struct node_change *s)
{
	s->matched = false;
	s->rc = 0;
	db_node_each(s->db, s->node, plan_node_on_attribute, s);
	if (s->rc == 0 && !s->matched && s->request->how == PLAN_CLEAR)
		plan_node_warn_of_clear(s, s->request->name);
	return s->rc;
}

static int plan_node_set(struct node_change *s)
{
	bool groups = false;
	int rc = 0;

	for (size_t i = 0; i < s->plan->n_requests && rc >= 0; i++) {
		s->request = &s->plan->requests[i];
		if (!s->request->attribute) {
			rc = plan_node_set_matching(s);
		} else if (s->request->attribute->kind == ATTRIBUTE_LIST) {
			rc = plan_node_groups(s->db, s->job->object, s->request, s->unit, s->err);
			groups |= rc == WORK_UNIT;
		} else {
			rc = plan_node_set_one(s, s->request->name);
		}
	}
	if (rc < 0)
		return rc;
	if (s->unit->view.n_ops == 0)
		return WORK_NOTHING;
	if (s->adds && !groups)
		unit_compare(s->unit, PLAN_EXISTS,
			unit_key(s->unit, KEY_NODES, s->job->object, "groups"), 0);
	return plan_check_lock(s->plan, s->db, s->job->object, s->unit, s->err);
}

static int plan_node_report(struct node_change *s)
{
	static const char *const fence[] = {
		APIKEY_HASH, APIKEY_ARMED, DEPLOYMENT_PENDING, DEPLOYMENT_STAGED};
	struct plan *plan = s->plan;

	plan->superseded = !deployment_continues(deployment_of(s->db, s->node), plan->deployment);
	for (size_t i = 0; i < plan->n_requests; i++) {
		if (!deployment_accepts(
			    s->db, s->node, plan->requests[i].name, plan->requests[i].value))
			plan->superseded = true;
	}
	if (plan->superseded)
		return err_set(s->err, -ESTALE, DEPLOYMENT_SUPERSEDED);
	for (size_t i = 0; i < ARRAY_SIZE(fence); i++)
		plan_compare_key(s->db, s->unit, KEY_NODES, s->job->object, fence[i]);
	return plan_node_set(s);
}

void plan_set_deployment(struct plan *plan, struct deployment deployment)
{
	plan->deployment = deployment;
}

bool plan_is_superseded(const struct plan *plan)
{
	return plan->superseded;
}

/* The length of the start, before any digit, of the plan's first name. */
static size_t plan_node_stem(const struct plan *plan)
{
	return strcspn(plan->jobs[0].object, "0123456789");
}

/* Only a longer name can have keys between those of n17 and n18. etcd would read all keys of such a range before it
 * refuses the transaction, so a plan does not try it if the database has a longer name, or after any failure. */
static bool plan_node_is_dense(const struct plan *plan, const struct job *job)
{
	return !plan->retried && job - plan->jobs >= FIRST_DENSE_JOB &&
	       strncmp(job->object, plan->jobs[0].object, plan_node_stem(plan)) == 0 &&
	       strlen(job->object) >= plan->longest_name;
}

static int plan_node_create(struct node_change *s)
{
	struct plan *plan = s->plan;
	const char *name = s->job->object;
	char number[32];
	int rc;

	s->job->creates = true;
	plan_compare_none(s->db, unit_key(s->unit, KEY_NODES, name, ""), s->unit);
	s->unit->view.compares[0].dense = plan_node_is_dense(plan, s->job);
	rc = plan_node_groups(s->db, name, plan_find_request(plan, "groups"), s->unit, s->err);
	if (rc < 0)
		return rc;
	snprintf(number, sizeof(number), "%" PRId64, plan->first_number + s->job->number);
	unit_put_text(s->unit, unit_key(s->unit, KEY_NODES, name, "id.index"), number);
	return plan_put_values(plan, KEY_NODES, name, s->unit, s->err);
}

static int plan_node_work(
	struct plan *plan, const struct db *db, struct job *job, struct unit *unit, struct err *err)
{
	struct node_change s = {.plan = plan, .db = db, .job = job, .unit = unit, .err = err};

	if (db_node_find(db, job->object, &s.node))
		return plan->deployment.identity ? plan_node_report(&s) : plan_node_set(&s);
	if (job->number >= 0)
		return plan_node_create(&s);
	return err_set(err, -ENOENT, "node %s no longer exists", job->object);
}

static const struct plan_kind node_set_kind = {
	.done = "changed", .work = plan_node_work, .space = plan_rehearse_space};
static const struct plan_kind node_create_kind = {
	.done = "created", .work = plan_node_work, .space = plan_rehearse_space};

/* True when the effect of the request depends on the node. */
static bool plan_depends_on_node(const struct plan *plan)
{
	for (size_t i = 0; i < plan->n_requests; i++) {
		const struct plan_request *request = &plan->requests[i];

		if (!request->attribute || request->how == PLAN_PREPEND ||
			request->how == PLAN_REMOVE || text_eq(request->name, DEPLOYMENT_PENDING))
			return true;
	}
	return false;
}

/* Notes patterns that match no attribute of any node: a pattern only changes attributes that a node
 * has. */
static void plan_note_unmatched(struct plan *plan)
{
	char shown[TEXT_PRINTABLE_MAX];

	for (size_t i = 0; i < plan->n_requests; i++) {
		const struct plan_request *request = &plan->requests[i];

		if (request->attribute || request->how == PLAN_CLEAR || request->n > 0)
			continue;
		plan_names_addf(&plan->notes,
			"%s: nothing was set, because a pattern only matches existing attributes, "
			"and these nodes have none that match",
			text_printable(request->name, strlen(request->name), shown));
	}
}

static bool plan_node_is_locked(const struct db *db, const struct job *job)
{
	uint32_t node;

	return job->number < 0 && db_node_find(db, job->object, &node) && plan_is_locked(db, node);
}

/* Rehearses the jobs of all nodes if the effect depends on the node, else only those of the first
 * new node, the first existing one, and the locked ones that the plan may arm. */
static int plan_node_rehearse(struct plan *plan, const struct db *db, struct err *err)
{
	bool all = plan_depends_on_node(plan), arms = plan_may_arm(plan, db);
	size_t end = plan->n_jobs, work = 0;
	bool seen[2] = {false, false};
	int rc = 0;

	if (all || arms)
		end = plan_piece_end(plan, all ? 16 : 1);
	for (; plan->made < end && rc >= 0 && work < REHEARSED_MAX; plan->made++) {
		struct job *job = &plan->jobs[plan->made];
		bool new = job->number >= 0;
		bool each = all || (arms && plan_node_is_locked(db, job));

		if (each || !seen[new])
			rc = plan_rehearse(plan, db, job, err);
		if (each && rc >= 0)
			work += MAX((size_t)rc, plan->n_requests);
		seen[new] = true;
	}
	if (rc < 0)
		return plan_bad(err);
	if (plan->made < plan->n_jobs)
		return -EAGAIN;
	plan_note_unmatched(plan);
	plan_review_addresses(plan, db);
	return 0;
}

int plan_new_node_set(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *noderange, const struct plan_change *changes, size_t n, struct err *err)
{
	static plan_make_fn *const make[] = {plan_node_rehearse, NULL};
	CLEANUP(plan_freep) struct plan *plan = plan_resume(pieces);
	int rc;

	if (plan)
		return plan_make(ret, TAKE(plan), db, pieces, err);
	plan = plan_alloc(&node_set_kind);
	if (n == 0)
		return err_set(err, -EINVAL, "Bad Request - no request data provided");
	rc = plan_add_nodes(plan, db, pieces, noderange, err);
	if (rc < 0)
		return rc;
	if (plan->n_jobs == 0)
		return err_set(err, -EINVAL,
			"Bad Request - No action to take, noderange is empty (if trying to define "
			"group attributes, use nodegroupattrib)");
	rc = plan_add_requests(plan, db, changes, n, plan->jobs[0].object, err);
	if (rc < 0)
		return plan_bad(err);
	plan->make = make;
	return plan_make(ret, TAKE(plan), db, pieces, err);
}

int plan_new_node_lock(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *noderange, const char *word, struct err *err)
{
	CLEANUP(plan_freep) struct plan *plan = plan_alloc(&node_set_kind);
	const struct plan_value *value;
	int rc;

	if (!text_eq(word, "unlocked") && !text_eq(word, "locked") && !text_eq(word, "autolock")) {
		char shown[TEXT_PRINTABLE_MAX];

		return err_set(err, -EINVAL,
			"Bad Request - invalid deployment lock \"%s\": expected unlocked, locked "
			"or autolock",
			text_printable(word, strlen(word), shown));
	}
	rc = plan_add_nodes(plan, db, pieces, noderange, err);
	if (rc < 0)
		return rc;
	if (plan->n_jobs == 0)
		return err_set(err, -EINVAL, "Bad Request - No action to take, noderange is empty");
	plan->requests = xcalloc(1, sizeof(*plan->requests));
	plan->n_requests = 1;
	plan_request_init_value(plan->requests, DEPLOYMENT_LOCK, word);
	rc = plan_request_value(plan->requests, DEPLOYMENT_LOCK, &value, err);
	if (rc < 0)
		return plan_bad(err);
	*ret = TAKE(plan);
	return 0;
}

static int plan_node_expand(
	struct plan_pieces *pieces, const char *text, struct noderange_names *ret, struct err *err)
{
	int rc = noderange_expand_piece(pieces ? pieces->noderange : NULL, text, ret, err);

	if (rc == -EAGAIN)
		return plan_pieces_admit(pieces, EXPANDED_PER_PIECE) ? -EAGAIN : -EBUSY;
	if (rc < 0) {
		/* for a single name, report what is wrong with the name */
		if (!strpbrk(text, " \t,-:+[]()@~=<>"))
			(void)name_object_check(text, "node", err);
		return plan_bad(err);
	}
	if (ret->n == 0)
		return err_set(err, -EINVAL, "Bad Request - \"\" is not a valid node name");
	if (ret->n > PLAN_OBJECTS_MAX)
		return err_set(err, -EINVAL,
			"Bad Request - %zu nodes in one request, at most %zu are accepted", ret->n,
			PLAN_OBJECTS_MAX);
	return 0;
}

/* One name, which may look like a range. */
static int plan_node_add_name(struct plan *plan, const char *name, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];

	if (strpbrk(name, " \t"))
		return err_set(err, -EINVAL, "Bad Request - Name \"%s\" is not supported",
			text_printable(name, strlen(name), shown));
	if (name_object_check(name, "node", err) < 0)
		return plan_bad(err);
	(void)plan_add_job(plan, name);
	return 0;
}

/* Checks the names of the new nodes and adds a job for each. */
static int plan_node_add_new(struct plan *plan, const struct db *db UNUSED, struct err *err)
{
	size_t end = plan_piece_of(plan, plan->range.n, 2);

	for (; plan->made < end; plan->made++) {
		const char *name = plan->range.at[plan->made];

		if (name_object_check(name, "node", err) < 0)
			return plan_bad(err);
		(void)plan_add_job(plan, name);
	}
	if (plan->made < plan->range.n)
		return -EAGAIN;
	noderange_names_done(&plan->range);
	return 0;
}

static int plan_node_number_new(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	size_t end = plan_piece_end(plan, 1);
	uint32_t node;

	for (; plan->made < end; plan->made++) {
		struct job *job = &plan->jobs[plan->made];

		if (!db_node_find(db, job->object, &node))
			job->number = (int64_t)plan->numbers++;
	}
	return plan->made < plan->n_jobs ? -EAGAIN : 0;
}

/* Finds the longest name of an existing node that has the stem of the plan. */
static int plan_node_measure_names(struct plan *plan, const struct db *db, struct err *err UNUSED)
{
	const struct bitset *nodes = db_nodes(db);
	size_t stem = plan_node_stem(plan), end = plan_piece_of(plan, SIZE_MAX, 1);
	uint32_t node = (uint32_t)plan->made;

	if (plan->n_jobs <= FIRST_DENSE_JOB)
		return 0;
	for (; bitset_next(nodes, node, &node); node++) {
		const char *name = db_node_name(db, node);

		if (node >= end) {
			plan->made = node;
			return -EAGAIN;
		}
		if (strncmp(name, plan->jobs[0].object, stem) == 0)
			plan->longest_name = MAX(plan->longest_name, strlen(name));
	}
	return 0;
}

int plan_new_node_create(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *names, bool one, const struct plan_change *changes, size_t n, struct err *err)
{
	static plan_make_fn *const make[] = {plan_node_add_new, plan_refuse_shared_name,
		plan_node_number_new, plan_node_measure_names, plan_node_rehearse,
		plan_note_existing, NULL};
	CLEANUP(plan_freep) struct plan *plan = plan_resume(pieces);
	int rc;

	if (plan)
		return plan_make(ret, TAKE(plan), db, pieces, err);
	plan = plan_alloc(&node_create_kind);
	plan->create = true;
	rc = one ? plan_node_add_name(plan, names, err)
		 : plan_node_expand(pieces, names, &plan->range, err);
	if (rc < 0)
		return rc;
	natsort_sort((const char **)plan->range.at, plan->range.n);
	rc = plan_add_requests(
		plan, db, changes, n, one ? plan->jobs[0].object : plan->range.at[0], err);
	if (rc < 0)
		return plan_bad(err);
	plan->make = make;
	return plan_make(ret, TAKE(plan), db, pieces, err);
}

/* ---- deleting and renaming ---- */

/*
 * Deletes and renames nodes, with one unit per node. Deleting removes all keys below the node's
 * name. Renaming copies them to the new name and deletes the old ones in the same unit. Two nodes
 * can't exchange their names in one request: a new name must be free when the request is made.
 */

static int plan_node_delete_work(struct plan *plan UNUSED, const struct db *db, struct job *job,
	struct unit *unit, struct err *err UNUSED)
{
	uint32_t node;

	if (!db_node_find(db, job->object, &node))
		return WORK_NOTHING;
	unit_compare(unit, PLAN_EXISTS, unit_key(unit, KEY_NODES, job->object, "groups"), 0);
	unit_delete_prefix(unit, unit_key(unit, KEY_NODES, job->object, ""));
	return WORK_UNIT;
}

static const struct plan_kind node_delete_kind = {.done = "deleted", .work = plan_node_delete_work};

int plan_new_node_delete(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *noderange, struct err *err)
{
	static plan_make_fn *const make[] = {plan_find_referrers, plan_note_referrers, NULL};
	CLEANUP(plan_freep) struct plan *plan = plan_resume(pieces);
	int rc;

	if (plan)
		return plan_make(ret, TAKE(plan), db, pieces, err);
	plan = plan_alloc(&node_delete_kind);
	plan->removes_nodes = true;
	plan->make = make;
	rc = plan_add_nodes(plan, db, pieces, noderange, err);
	return rc < 0 ? rc : plan_make(ret, TAKE(plan), db, pieces, err);
}

struct plan *plan_new_node_delete_names(const char *const *names, size_t n)
{
	struct plan *plan = plan_alloc(&node_delete_kind);

	for (size_t i = 0; i < n; i++)
		(void)plan_add_job(plan, names[i]);
	return plan;
}

int plan_node_rename_work(struct plan *plan UNUSED, const struct db *db, struct job *job,
	struct unit *unit, struct err *err)
{
	uint32_t node, other;
	int rc;

	if (!db_node_find(db, job->object, &node))
		return err_set(err, -ENOENT, "The following nodes to rename do not exist: %s",
			job->object);
	if (db_node_find(db, job->to, &other))
		return err_set(err, -EINVAL,
			"The following requested new names conflict with existing nodes: %s",
			job->to);
	rc = plan_copy_object(db, KEY_NODES, job->object, job->to, node, unit, err);
	if (rc == 0)
		rc = plan_copy_groups(db, job->object, job->to, unit, err);
	if (rc < 0)
		return rc;
	unit_delete_prefix(unit, unit_key(unit, KEY_NODES, job->object, ""));
	if (unit_check(unit, NULL) < 0)
		return err_set(err, -E2BIG,
			"%s is too large to be renamed in one transaction (%d keys, %zu KiB): move "
			"attributes to a group first, or define %s and remove %s",
			job->object, PLAN_UNIT_OPS_MAX, PLAN_UNIT_BYTES_MAX >> 10, job->to,
			job->object);
	return WORK_UNIT;
}

static const struct plan_kind node_rename_kind = {
	.done = "renamed", .work = plan_node_rename_work, .space = plan_rehearse_space};

/* ---- new names ---- */

static int plan_node_new_name(const struct plan *plan, const struct db *db, struct job *job,
	struct buf *name, struct err *err)
{
	uint32_t node;
	int rc;

	if (!db_node_find(db, job->object, &node))
		return err_set(err, -ENOENT, "The following nodes to rename do not exist: %s",
			job->object);
	rc = db_node_evaluate(db, node, plan->to, name, err);
	if (rc == 0)
		rc = name_object_check(buf_cstr(name), "node", err);
	if (rc == 0)
		job->to = xstrdup(buf_cstr(name));
	return rc;
}

static int plan_node_make_names(struct plan *plan, const struct db *db, struct err *err)
{
	CLEANUP(buf_done) struct buf name = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	size_t end = plan_piece_end(plan, 4);

	for (; plan->made < end; plan->made++) {
		if (plan_node_new_name(plan, db, &plan->jobs[plan->made], &name, err) < 0)
			return plan_bad(err);
	}
	return plan->made < plan->n_jobs ? -EAGAIN : 0;
}

static int plan_node_check_twice(struct plan *plan, const struct db *db UNUSED, struct err *err)
{
	CLEANUP(freep) char **names = xcalloc(plan->n_jobs, sizeof(*names));
	const struct plan_names all = {.at = names, .n = plan->n_jobs};
	const char *twice;

	for (size_t i = 0; i < plan->n_jobs; i++)
		names[i] = plan->jobs[i].to;
	twice = plan_names_twice(&all);
	if (!twice)
		return 0;
	err_set(err, -EINVAL, "Requested to rename multiple nodes to the same name: %s", twice);
	return plan_bad(err);
}

/* The number of names that an error lists. */
#define NAMES_SHOWN 10

static int plan_node_refuse_taken(const struct plan *plan, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ERR_TEXT_MAX);
	const struct plan_names *names = &plan->names;
	int rc = 0;

	for (size_t i = 0; i < names->n && rc == 0; i++)
		rc = buf_printf(&text, "%s%s", i ? "," : "", names->at[i]);
	if (rc == 0 && plan->n_found > names->n)
		rc = buf_printf(&text, " and %zu more", plan->n_found - names->n);
	err_set(err, -EINVAL, "The following requested new names conflict with existing nodes: %s",
		buf_cstr(&text));
	return plan_bad(err);
}

static int plan_node_check_taken(struct plan *plan, const struct db *db, struct err *err)
{
	size_t end = plan_piece_end(plan, 1);
	uint32_t node;

	for (; plan->made < end; plan->made++) {
		const char *to = plan->jobs[plan->made].to;

		if (db_node_find(db, to, &node) && plan->n_found++ < NAMES_SHOWN)
			plan_names_add(&plan->names, to);
	}
	if (plan->made < plan->n_jobs)
		return -EAGAIN;
	return plan->n_found > 0 ? plan_node_refuse_taken(plan, err) : 0;
}

int plan_new_node_rename(struct plan **ret, const struct db *db, struct plan_pieces *pieces,
	const char *noderange, const char *to, struct err *err)
{
	static plan_make_fn *const make[] = {plan_node_make_names, plan_node_check_twice,
		plan_node_check_taken, plan_refuse_shared_name, plan_find_referrers,
		plan_note_referrers, NULL};
	CLEANUP(plan_freep) struct plan *plan = plan_resume(pieces);
	int rc;

	if (plan)
		return plan_make(ret, TAKE(plan), db, pieces, err);
	plan = plan_alloc(&node_rename_kind);
	rc = plan_add_nodes(plan, db, pieces, noderange, err);
	if (rc < 0)
		return rc;
	if (plan->n_jobs == 0)
		return err_set(err, -EINVAL, "Bad Request - No action to take, noderange is empty");
	plan->to = xstrdup(to);
	plan->removes_nodes = true;
	plan->make = make;
	return plan_make(ret, TAKE(plan), db, pieces, err);
}

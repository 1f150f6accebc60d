/*
 * Makes a plan of a request: adds a job for each node and checks the changes. Steps that look at
 * each job are divided into pieces if there are many jobs.
 */
#include "config.h"

#include <errno.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/noderange.h"
#include "noderange/noderange_progress.h"
#include "plan/plan_private.h"

/* The number of nodes that one piece may look at; this takes some milliseconds. */
#define PIECE 16384

struct plan_pieces *plan_pieces_new(void)
{
	struct plan_pieces *pieces = xcalloc(1, sizeof(*pieces));

	pieces->noderange = noderange_progress_new();
	return pieces;
}

void plan_pieces_free(struct plan_pieces *pieces)
{
	if (!pieces)
		return;
	noderange_progress_free(pieces->noderange);
	plan_free(pieces->plan);
	free(pieces);
}

struct plan *plan_resume(struct plan_pieces *pieces)
{
	return pieces ? TAKE(pieces->plan) : NULL;
}

size_t plan_piece_of(const struct plan *plan, size_t n, size_t cost)
{
	return MIN(n, plan->made + PIECE / cost);
}

size_t plan_piece_end(const struct plan *plan, size_t cost)
{
	return plan_piece_of(plan, plan->n_jobs, cost);
}

int plan_make(struct plan **ret, struct plan *plan, const struct db *db, struct plan_pieces *pieces,
	struct err *err)
{
	while (*plan->make) {
		int rc = (*plan->make)(plan, db, err);

		if (rc < 0 && rc != -EAGAIN) {
			plan_free(plan);
			return rc;
		}
		if (rc == 0) {
			plan->make++;
			plan->made = plan->n_found = 0;
			plan_names_done(&plan->names);
		}
		if (pieces && (rc == -EAGAIN || plan->n_jobs > PIECE / 4)) {
			pieces->plan = plan;
			return -EAGAIN;
		}
	}
	*ret = plan;
	return 0;
}

/* ---- jobs and changes ---- */

int plan_bad(struct err *err)
{
	struct err inner;

	if (!err)
		return -EINVAL;
	inner = *err;
	return err_set(err, -EINVAL, "Bad Request - %s", inner.text);
}

struct plan_request *plan_find_request(struct plan *plan, const char *name)
{
	for (size_t i = 0; i < plan->n_requests; i++) {
		if (text_eq(plan->requests[i].name, name))
			return &plan->requests[i];
	}
	return NULL;
}

static void plan_note_unlisted(struct plan *plan, const struct plan_request *request)
{
	CLEANUP(freep) char *note = NULL;

	if (!request->attribute || request->n == 0 || !request->values[0]->plain)
		return;
	note = attribute_note(request->attribute, request->name, request->values[0]->plain);
	if (note)
		plan_names_add(&plan->notes, note);
}

int plan_add_requests(struct plan *plan, const struct plan_change *changes, size_t n,
	const char *first, struct err *err)
{
	bool patterns = first && !plan->create;

	if (n > PLAN_CHANGES_MAX)
		return err_set(err, -EINVAL,
			"%zu attributes in one request, at most %d are accepted", n,
			PLAN_CHANGES_MAX);
	plan->requests = xcalloc(MAX(n, (size_t)1), sizeof(*plan->requests));
	for (size_t i = 0; i < n; i++) {
		int rc;

		if (plan_find_request(plan, attribute_unalias(changes[i].name)))
			return err_set(err, -EINVAL, "%s is in the request twice", changes[i].name);
		rc = plan_request_init(&plan->requests[plan->n_requests++], &changes[i], !first,
			first, patterns, err);
		if (rc < 0)
			return rc;
		plan_note_unlisted(plan, &plan->requests[i]);
	}
	return 0;
}

int plan_add_nodes(struct plan *plan, const struct db *db, struct plan_pieces *pieces,
	const char *noderange, struct err *err)
{
	struct noderange_source source = db_noderange_source(db);
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	CLEANUP(freep) uint32_t *sorted = NULL;
	struct err inner = {""};
	size_t n;
	int rc;

	source.complete = true;
	source.progress = pieces ? pieces->noderange : NULL;
	rc = noderange_evaluate(&source, noderange, &nodes, &inner);
	if (rc == -EAGAIN)
		return rc;
	if (rc < 0)
		return err_set(
			err, -ENOENT, "Target not found - Invalid Noderange: %s", inner.text);
	n = db_sorted(db, &nodes, &sorted);
	if (n > PLAN_OBJECTS_MAX)
		return err_set(err, -EINVAL,
			"Bad Request - %zu nodes in one request, at most %zu are accepted", n,
			PLAN_OBJECTS_MAX);
	for (size_t i = 0; i < n; i++)
		(void)plan_add_job(plan, db_node_name(db, sorted[i]));
	return 0;
}

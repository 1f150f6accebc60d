/*
 * Seals or hashes secrets that somebody wrote to etcd in clear, as nodeattrib would have done. The
 * condition of a unit is that the key is unchanged since it was read. A misspelled key is replaced
 * by the correct one, unless that exists, too: then only a person can know which value is valid.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "expression/expression.h"
#include "model/keys.h"
#include "plan/plan_private.h"

/* Evaluates an expression on its node; the result is the secret. */
static int plan_seal_evaluate(
	const struct db *db, const struct job *job, struct plan_request *request, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct err why = {""};
	uint32_t node;
	int rc;

	if (job->group)
		return err_set(err, -EINVAL,
			"%s: the value is an expression, which differs from node to node (set %s "
			"of the nodes, then remove the key with collective etcdctl del)",
			job->to, request->name);
	if (!db_node_find(db, job->object, &node))
		return -ENOENT;
	rc = db_node_evaluate(db, node, request->value, &text, &why);
	if (rc < 0)
		return err_set(err, rc, "%s: %s", job->to, why.text);
	secret_free(request->value);
	request->value = xstrdup(buf_cstr(&text));
	request->how = PLAN_VALUE;
	return 0;
}

static int plan_seal_work(
	struct plan *plan, const struct db *db, struct job *job, struct unit *unit, struct err *err)
{
	struct plan_request *request = &plan->requests[job->number];
	const char *folder = job->group ? KEY_GROUPS : KEY_NODES;
	const char *key = unit_key(unit, folder, job->object, request->name);
	const char *from = job->to;
	const struct plan_value *value;
	int64_t revision;
	uint32_t number;
	int rc;

	if (!db_raw(db, from, &revision))
		return WORK_NOTHING;
	if (revision != request->revision)
		return err_set(err, -EAGAIN, "%s was changed concurrently", from);
	if (!plan_find_object(db, !job->group, job->object, &number))
		return err_set(err, -ENOENT,
			"%s: there is no %s %s (remove the key with collective etcdctl del)", from,
			job->group ? "group" : "node", job->object);
	if (!text_eq(from, key) && db_raw(db, key, &revision))
		return err_set(err, -EEXIST,
			"%s: %s is also set, and takes precedence: remove this key (collective "
			"etcdctl del), or, if it is the valid one, clear the other and seal again",
			from, request->name);
	rc = request->how == PLAN_EXPRESSION ? plan_seal_evaluate(db, job, request, err) : 0;
	if (rc == 0)
		rc = plan_request_value(request, request->name, &value, err);
	if (rc < 0)
		return rc;
	unit_compare(unit, PLAN_MOD, from, request->revision);
	if (!text_eq(from, key)) {
		unit_compare(unit, PLAN_MOD, key, 0);
		unit_delete(unit, from);
	}
	unit_compare(unit, PLAN_EXISTS,
		unit_key(unit, folder, job->object, job->group ? "noderange" : "groups"), 0);
	unit_put_value(unit, key, value);
	return WORK_UNIT;
}

static const struct plan_kind sealing = {.done = "sealed", .work = plan_seal_work};

struct plan *plan_new_seal(void)
{
	return plan_alloc(&sealing);
}

/* Release 0.1.0 treated custom.NodeSecret.x as an ordinary attribute, so its value is a typed text,
 * in which braces have a meaning. Other secrets in clear are literal texts. */
static void plan_seal_take_typed(struct plan_request *request, const char *name)
{
	CLEANUP(buf_done) struct buf plain = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	size_t len = strlen(request->value);

	if (!text_starts(name, "custom.") || text_starts(name, "custom.nodesecret."))
		return;
	if (expression_classify(request->value, len, NULL) == EXPRESSION_FIELDS) {
		request->how = PLAN_EXPRESSION;
	} else if (expression_unescape(request->value, len, &plain) == 0) {
		secret_free(request->value);
		request->value = xstrdup(buf_cstr(&plain));
	}
}

void plan_add_seal(
	struct plan *plan, const char *key, const char *value, size_t len, int64_t mod_revision)
{
	const char *object = strchr(key, '/') + 1, *name = strchr(object, '/') + 1;
	CLEANUP(freep) char *copy = xstrndup(object, (size_t)(name - 1 - object));
	struct job *job = plan_add_job(plan, copy);
	struct plan_request *request;

	while (len > 0 && strchr("\r\n", value[len - 1]))
		len--;
	plan->requests = xrealloc(plan->requests, plan->n_requests + 1, sizeof(*plan->requests));
	request = &plan->requests[plan->n_requests];
	*request = (struct plan_request){.how = PLAN_VALUE,
		.name = attribute_hidden_meant(name),
		.value = xstrndup(value, len),
		.revision = mod_revision};
	if (!request->name)
		request->name = xstrdup(name);
	plan_seal_take_typed(request, name);
	request->attribute = attribute_find(request->name);
	job->number = (int64_t)plan->n_requests++;
	job->group = text_starts(key, KEY_GROUPS);
	job->to = xstrdup(key);
}

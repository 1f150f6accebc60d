#include "config.h"
#include "check/inspector.h"

#include <errno.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/num.h"
#include "io/child.h"
#include "io/loop.h"

#define ORDER_MAX  ((size_t)16 << 20)
#define REPORT_MAX ((size_t)8 << 20)

struct inspector {
	struct loop *loop;
	const char *const *argv;
	struct child *child;
	struct loop_defer *next;
	struct list waiting, served; /* served: by the present process */
};

struct inspector_request {
	struct list link;
	struct inspector *inspector;
	json *order;
	usec_t timeout;
	struct loop_timer *deadline;
	inspector_done_fn *done;
	void *arg;
};

void inspector_cancel(struct inspector_request *request)
{
	if (!request)
		return;
	list_del(&request->link);
	if (request->inspector->child && list_empty(&request->inspector->served))
		child_expire(request->inspector->child);
	loop_timer_free(request->deadline);
	json_free(request->order);
	free(request);
}

static void request_end(struct inspector_request *request, const json *report)
{
	inspector_done_fn *done = request->done;
	void *arg = request->arg;

	inspector_cancel(request);
	done(report, arg);
}

static json *report_new_failure(const char *why)
{
	json *report = json_new_object();

	json_set_str(json_set(report, "problems", json_new_object()), "unreadable", why);
	return report;
}

static void request_on_deadline(void *arg)
{
	struct inspector_request *request = arg;
	char shown[NUM_DURATION_MAX];
	CLEANUP(freep)
	char *why = xasprintf("no answer within %s", num_format_duration(request->timeout, shown));
	CLEANUP(json_freep) json *report = report_new_failure(why);

	json_set_bool(report, "timed_out", true);
	request_end(request, report);
}

static void inspector_answer(struct inspector *inspector, const json *report)
{
	struct inspector_request *request;

	while ((request = list_first(&inspector->served, struct inspector_request, link)))
		request_end(request, report);
	loop_defer_schedule(inspector->next);
}

static void inspector_on_done(const struct child_result *result, void *arg)
{
	struct inspector *inspector = arg;
	CLEANUP(json_freep) json *report = NULL;
	bool late = result->rc == -ETIMEDOUT;

	if (result->rc < 0 || json_parse(result->output, result->output_len, &report, NULL) < 0)
		report = report_new_failure(
			result->rc < 0 ? result->why : "collectived --inspect printed no report");
	child_free(TAKE(inspector->child));
	/* the process had the deadline of the first request only */
	while (late && !list_empty(&inspector->served)) {
		struct list *last = inspector->served.prev;

		list_del(last);
		list_add(&inspector->waiting, last);
	}
	inspector_answer(inspector, report);
}

static void inspector_on_next(void *arg)
{
	struct inspector *inspector = arg;
	const struct inspector_request *first =
		list_first(&inspector->waiting, struct inspector_request, link);
	struct child_options options = {.argv = inspector->argv,
		.max_output = REPORT_MAX,
		.done = inspector_on_done,
		.arg = inspector};
	CLEANUP(buf_done) struct buf input = BUF_INIT(ORDER_MAX);
	CLEANUP(json_freep) json *order = NULL;
	struct inspector_request *request, *tmp;
	struct err err = {"the inspection request is too long"};
	usec_t now = loop_now(inspector->loop);
	int rc;

	if (inspector->child || !first)
		return;
	list_foreach_safe (request, tmp, &inspector->waiting, link) {
		if (json_equal(request->order, first->order)) {
			list_del(&request->link);
			list_add_tail(&inspector->served, &request->link);
		}
	}
	options.timeout = MAX(loop_timer_due(first->deadline), now + USEC_PER_SEC) - now;
	order = json_clone(first->order);
	json_set_seconds(order, "seconds", options.timeout);
	rc = json_print(order, &input);
	options.input = input.data;
	options.input_len = input.len;
	if (rc < 0 || child_new(&inspector->child, inspector->loop, &options, &err) < 0) {
		CLEANUP(json_freep) json *report = report_new_failure(err.text);

		inspector_answer(inspector, report);
	}
}

struct inspector_request *inspector_ask(struct inspector *inspector, json *order, usec_t timeout,
	inspector_done_fn *done, void *arg)
{
	struct inspector_request *request = xcalloc(1, sizeof(*request));

	*request = (struct inspector_request){.inspector = inspector,
		.order = order,
		.timeout = timeout,
		.done = done,
		.arg = arg};
	request->deadline =
		loop_timer_new(inspector->loop, "inspection", request_on_deadline, request);
	loop_timer_after(request->deadline, timeout);
	list_add_tail(&inspector->waiting, &request->link);
	loop_defer_schedule(inspector->next);
	return request;
}

struct inspector *inspector_new(struct loop *loop, const char *const *argv)
{
	struct inspector *inspector = xcalloc(1, sizeof(*inspector));

	inspector->loop = loop;
	inspector->argv = argv;
	inspector->next = loop_defer_new(loop, inspector_on_next, inspector);
	list_init(&inspector->waiting);
	list_init(&inspector->served);
	return inspector;
}

void inspector_free(struct inspector *inspector)
{
	if (!inspector)
		return;
	child_free(inspector->child);
	loop_defer_free(inspector->next);
	free(inspector);
}

#include "config.h"
#include "check/start_watch.h"

#include "base/log.h"
#include "base/mem.h"
#include "check/check.h"
#include "check/inspector.h"
#include "io/loop.h"
#include "status/status.h"

/* A stop that has to wait is decided every few seconds, for hours. */
#define TRUSTED_FOR (60 * USEC_PER_SEC)
/* A server that is too busy for one roll call has the result for the next one. */
#define TIMEOUT (120 * USEC_PER_SEC)

struct start_watch {
	const struct check_env *env;
	struct inspector *inspector;
	struct inspector_request *request;
	usec_t asked_at, facts_at; /* when the last inspection began, and the last that has ended */
	usec_t rehearsed_at;	   /* when Python has last been run */
	char *stamp;		   /* of the files that have passed; NULL: none have */
};

static void start_watch_on_report(const json *report, void *arg)
{
	struct start_watch *w = arg;
	const char *error = report_text(report, "problems/start");
	const char *failure = report_text(report, "problems/unreadable");
	const char *unjudged = failure ? failure : report_text(report, "problems/unjudged");
	const char *discarded = report_text(report, "discarded");

	w->request = NULL;
	if (discarded)
		log_warning("hardware",
			"removed confluent's cache of the database, because these files were "
			"damaged: %s",
			discarded);
	if (unjudged)
		log_warning("hardware", "confluent's next start can't be tested: %s", unjudged);
	/* Nothing is known then, so those who wait for the test go on waiting. */
	if (failure)
		return;
	w->facts_at = w->asked_at;
	if (report_flag(report, "rehearsed"))
		w->rehearsed_at = loop_now(w->env->rt->loop);
	free(w->stamp);
	w->stamp = error ? NULL : xstrdup_null(report_text(report, "stamp"));
	status_report(w->env->status, FINDING_CONFLUENT_START, error);
}

bool start_watch_refresh(struct start_watch *w, json *order, usec_t since, bool for_stop)
{
	const bool outdated = for_stop && w->stamp && w->rehearsed_at < since - TRUSTED_FOR;
	CLEANUP(json_freep) json *owned = order;

	if (!order) {
		status_report(w->env->status, FINDING_CONFLUENT_START, NULL);
		return true;
	}
	if (w->facts_at >= since && !outdated)
		return true;
	if (w->request)
		return false;
	json_set_bool(order, "start", true);
	json_set_str(order, "stamp", outdated ? NULL : w->stamp);
	w->asked_at = loop_now(w->env->rt->loop);
	w->request = inspector_ask(w->inspector, TAKE(owned), TIMEOUT, start_watch_on_report, w);
	return false;
}

struct start_watch *start_watch_new(const struct check_env *env, const char *const *argv)
{
	struct start_watch *w = xcalloc(1, sizeof(*w));

	w->env = env;
	w->inspector = inspector_new(env->rt->loop, argv);
	return w;
}

void start_watch_free(struct start_watch *w)
{
	if (!w)
		return;
	inspector_cancel(w->request);
	inspector_free(w->inspector);
	free(w->stamp);
	free(w);
}

#include "config.h"
#include "app/read_group.h"

#include <errno.h>

#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "io/worker.h"
#include "log/report.h"

#define START_WAIT (500 * USEC_PER_MSEC) /* the longest wait for an answer when the agent starts */
#define RETRY	   (60 * USEC_PER_SEC)

struct read_group {
	const struct conf *conf;
	read_group_fn *changed;
	void *arg;
	struct worker *worker;	/* its own, so that nothing else waits for a name service */
	struct worker_job *job; /* the look-up under way; NULL: none */
	bool stale;		/* the configuration has changed since the look-up began */
	struct loop_timer *retry;
	struct report *report;
	char *name; /* NULL: none is configured */
	int logged; /* the last result that was logged; -EINPROGRESS: there is none yet */
	bool known; /* number is valid */
	gid_t number;
};

/* A look-up: the worker thread reads name and sets number. */
struct lookup {
	char *name;
	gid_t number;
	struct read_group *group; /* not for the worker thread */
};

static int lookup_run(void *data, struct err *err)
{
	struct lookup *l = data;
	int rc = conf_find_group(l->name, &l->number);

	if (rc == -ENOENT)
		return err_set(err, rc,
			"api.read_group: group '%s' does not exist on this system (groupadd %s)",
			l->name, l->name);
	return rc < 0 ? err_errno(err, rc, "api.read_group: the group '%s' cannot be resolved",
				l->name)
		      : 0;
}

static void lookup_free(void *data)
{
	struct lookup *l = data;

	free(l->name);
	free(l);
}

static void read_group_begin(struct read_group *group);

static void read_group_on_answer(int rc, const char *why, void *arg)
{
	struct lookup *l = arg;
	struct read_group *group = l->group;

	group->job = NULL;
	if (group->stale) {
		read_group_begin(group);
		return;
	}
	if (rc != group->logged)
		report_change(group->report, rc < 0, rc < 0 ? why : "api.read_group was resolved");
	group->logged = rc;
	if (rc < 0) {
		/* a number that was known before stays in use */
		loop_timer_after(group->retry, RETRY);
		return;
	}
	group->known = true;
	group->number = l->number;
	group->changed(read_group_number(group), group->arg);
}

static void read_group_begin(struct read_group *group)
{
	struct lookup *l;

	group->stale = group->job != NULL;
	if (!group->name || group->job)
		return;
	l = xcalloc(1, sizeof(*l));
	l->name = xstrdup(group->name);
	l->group = group;
	group->job =
		worker_submit(group->worker, lookup_run, l, lookup_free, read_group_on_answer, l);
}

static void read_group_on_retry(void *arg)
{
	read_group_begin(arg);
}

void read_group_reload(struct read_group *group)
{
	const char *name = group->conf->api.read_group;

	if (!text_eq(name, group->name)) {
		free(group->name);
		group->name = xstrdup_null(name);
		group->known = false;
		group->changed(read_group_number(group), group->arg);
	}
	/* an error that persists is logged again after each reload */
	if (group->logged)
		group->logged = -EINPROGRESS;
	loop_timer_at(group->retry, USEC_NEVER);
	read_group_begin(group);
}

const gid_t *read_group_number(const struct read_group *group)
{
	return group->known ? &group->number : NULL;
}

int read_group_new(struct read_group **ret, struct loop *loop, const struct conf *conf,
	read_group_fn *changed, void *arg, struct err *err)
{
	struct worker *worker;
	struct read_group *group;
	int rc = worker_new(&worker, loop, err);

	if (rc < 0)
		return rc;
	group = xcalloc(1, sizeof(*group));
	group->conf = conf;
	group->changed = changed;
	group->arg = arg;
	group->worker = worker;
	group->retry = loop_timer_new(loop, "read group", read_group_on_retry, group);
	group->report = report_new(loop, "api", 0);
	read_group_reload(group);
	worker_complete_jobs(worker, START_WAIT);
	if (group->job) {
		group->logged = -EINPROGRESS;
		report_change(group->report, true,
			"api.read_group: the name service has not answered yet; until it does, "
			"members of the group have no read access");
	}
	*ret = group;
	return 0;
}

void read_group_free(struct read_group *group)
{
	if (!group)
		return;
	worker_abandon(group->worker);
	loop_timer_free(group->retry);
	report_free(group->report);
	free(group->name);
	free(group);
}

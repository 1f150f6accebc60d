#include "config.h"
#include "members/readiness.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/fanout.h"
#include "channel/subject.h"
#include "cluster/links.h"
#include "copy/replica.h"
#include "hardware/hardware.h"
#include "identity/runtime.h"
#include "member/member.h"
#include "status/parts.h"
#include "status/status.h"

int readiness_check(const struct runtime *rt, const struct member_parts *parts, struct err *err)
{
	const struct replica *replica = member_replica(parts->member);

	if (rt->stopping)
		return err_set(err, -EAGAIN, "its agent is stopping");
	if (!member_quorum(parts->member))
		return err_set(err, -EAGAIN, "it has no quorum");
	if (!member_active(parts->member))
		return err_set(err, -EAGAIN, "its state is '%s'", member_state(parts->member));
	if (!replica_db(replica) || replica_age(replica) > 0)
		return err_set(err, -EAGAIN, "its cache of the database is not current");
	return 0;
}

static void readiness_on_answer(int rc, const char *why, const struct buf *answer, void *arg)
{
	struct fanout_question *q = arg;
	struct readiness *r = q->arg;
	const char *error = buf_cstr(answer);

	err_set(&r->error, 0, "%s", error);
	if (strlen(error) < answer->len)
		r->unreached = xstrdup(error + strlen(error) + 1);
	fanout_end(q, rc, why);
	if (rc < 0)
		r->not_ready = q->error;
}

int readiness_accept(const struct runtime *rt, const struct member_parts *parts,
	struct status *status, struct link_stream *stream, struct err *err)
{
	int rc = readiness_check(rt, parts, err);

	if (rc == 0)
		status_answer_links(status, stream, hardware_error(parts->hardware));
	return rc;
}

static void readiness_on_links(void *arg)
{
	struct fanout_question *q = arg;
	struct readiness *r = q->arg;

	r->unreached = links_unreached(q->call);
	links_free(q->call);
	fanout_end(q, 0, NULL);
}

static void readiness_ask_self(
	struct fanout_question *q, const struct runtime *rt, const struct member_parts *parts)
{
	struct readiness *r = q->arg;
	const char *error = hardware_error(parts->hardware);

	if (readiness_check(rt, parts, &r->not_ready) == 0 && error)
		err_set(&r->error, 0, "%s", error);
	q->call = links_ask(
		rt->loop, parts->member, parts->cluster, parts->health, readiness_on_links, q);
	if (!q->call)
		fanout_end(q, 0, NULL);
}

static void readiness_on_cancel(struct fanout_question *q)
{
	struct readiness *r = q->arg;

	if (q->call)
		links_free(q->call);
	else
		err_set(&r->not_ready, 0, "it does not answer");
}

struct fanout *readiness_ask(struct readiness *rows, size_t n, const struct runtime *rt,
	const struct member_parts *parts, void (*done)(void *arg), void *arg)
{
	CLEANUP(json_freep) json *subject = json_new_object();
	struct fanout *fanout = fanout_new(&(struct fanout_config){
		.loop = rt->loop,
		.channel = parts->channel,
		.cancel = readiness_on_cancel,
		.done = done,
		.arg = arg,
	});

	json_set_str(subject, "service", SERVICE_READY);
	for (struct readiness *r = rows; r < rows + n; r++) {
		struct fanout_question *q;

		if (*r->not_ready.text)
			continue;
		q = fanout_add(fanout, r->name, r);
		if (text_eq(r->name, member_name(parts->member)))
			readiness_ask_self(q, rt, parts);
		else
			fanout_ask(q, subject, LINK_WINDOW, readiness_on_answer);
	}
	return fanout;
}

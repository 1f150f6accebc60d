#include "config.h"
#include "members/readiness.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/channel.h"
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
	struct readiness *r = arg;
	const char *error = buf_cstr(answer);

	r->stream = NULL;
	err_set(&r->error, 0, "%s", error);
	if (strlen(error) < answer->len)
		r->unreached = xstrdup(error + strlen(error) + 1);
	if (rc < 0 && rc != -EPROTONOSUPPORT)
		err_set(&r->not_ready, rc, "%s", *why ? why : "no reason given");
	r->done(r->arg);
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
	struct readiness *r = arg;

	r->unreached = links_unreached(r->links);
	links_free(TAKE(r->links));
	r->done(r->arg);
}

void readiness_ask(struct readiness *r, const struct runtime *rt, const struct member_parts *parts)
{
	CLEANUP(json_freep) json *subject = json_new_object();
	const char *error = hardware_error(parts->hardware);

	if (text_eq(r->name, member_name(parts->member))) {
		if (readiness_check(rt, parts, &r->not_ready) == 0 && error)
			err_set(&r->error, 0, "%s", error);
		r->links = links_ask(rt->loop, parts->member, parts->cluster, parts->health,
			readiness_on_links, r);
		return;
	}
	json_set_str(subject, "service", SERVICE_READY);
	if (channel_ask(&r->stream, parts->channel, r->name, subject, LINK_WINDOW,
		    readiness_on_answer, r, &r->not_ready) < 0)
		r->stream = NULL;
}

void readiness_cancel(struct readiness *r)
{
	links_free(TAKE(r->links));
	if (!r->stream)
		return;
	link_stream_free(TAKE(r->stream), "the request was cancelled");
	err_set(&r->not_ready, 0, "it does not answer");
}

#include "config.h"
#include "command/readiness.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "copy/replica.h"
#include "hardware/hardware.h"
#include "local/env.h"
#include "member/member.h"

/* How release 0.2.0 refuses the stream; the channel carries a refusal only as text. */
#define NO_SERVICE "has no service '" SERVICE_READY "'"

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

static void readiness_on_readable(struct buf *received, void *arg)
{
	struct readiness *r = arg;

	if (r && !*r->error.text)
		err_set(&r->error, 0, "%s", buf_cstr(received));
	buf_reset(received);
}

static void readiness_on_closed(int rc, const char *why, void *arg)
{
	struct readiness *r = arg;
	bool older = rc == -EPROTONOSUPPORT || (rc == -EREMOTEIO && strstr(why, NO_SERVICE));

	if (!r)
		return;
	r->stream = NULL;
	if (rc < 0 && !older)
		err_set(&r->not_ready, rc, "%s", *why ? why : "it gave no reason");
	r->done(r->arg);
}

static const struct link_stream_ops readiness_ops = {
	.readable = readiness_on_readable, .closed = readiness_on_closed};

int readiness_accept(const struct runtime *rt, const struct member_parts *parts,
	struct link_stream *stream, struct err *err)
{
	const char *error = hardware_error(parts->hardware);
	int rc = readiness_check(rt, parts, err);

	if (rc < 0)
		return rc;
	link_stream_take(stream, &readiness_ops, NULL);
	if (error)
		rc = link_stream_send(stream, error, strlen(error));
	link_stream_finish(stream, rc < 0 ? error : NULL);
	return 0;
}

void readiness_ask(struct readiness *r, const struct runtime *rt, const struct member_parts *parts)
{
	CLEANUP(json_freep) json *subject = json_new_object();
	const char *error = hardware_error(parts->hardware);

	if (text_eq(r->name, member_name(parts->member))) {
		if (readiness_check(rt, parts, &r->not_ready) == 0 && error)
			err_set(&r->error, 0, "%s", error);
		return;
	}
	json_set_str(subject, "service", SERVICE_READY);
	if (channel_open(&r->stream, parts->channel, r->name, subject, &readiness_ops, r,
		    &r->not_ready) < 0)
		r->stream = NULL;
}

void readiness_cancel(struct readiness *r)
{
	if (!r->stream)
		return;
	link_stream_free(TAKE(r->stream), "nobody waits any more");
	err_set(&r->not_ready, 0, "it does not answer");
}

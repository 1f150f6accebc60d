/*
 * What a stream between two members is for. The member that opens it names a service of the other one, the client that
 * the requests come from, and whether that client may change something. A service may add more.
 *
 *     {"service":"hardware","client":"uid 0 pid 12","change":true}
 */
#ifndef CHANNEL_SUBJECT_H
#define CHANNEL_SUBJECT_H

#include "base/err.h"
#include "wire/json.h"

#define SERVICE_HARDWARE  "hardware"  /* the program that drives the hardware (hardware/serve.h) */
#define SERVICE_AGENT	  "agent"     /* the agent's own socket (remote/proxy.h) */
#define SERVICE_CLUSTER	  "cluster"   /* the collective's own etcd (peers/peers.h) */
#define SERVICE_BARRIER	  "barrier"   /* the revision that confluent has (barrier/barrier.h) */
#define SERVICE_PACE	  "pace"      /* the same, asked by a writer of bulk */
#define SERVICE_READY	  "ready"     /* whether the member could take over (status/status.h) */
#define SERVICE_CHECK	  "check"     /* its part in `collective check` (check/check.h) */
#define SERVICE_NAMES	  "names"     /* the same for the names of BMCs */
#define SERVICE_FINDINGS  "findings"  /* its own findings, tested now (command/roll_call.h) */
#define SERVICE_CONFLUENT "confluent" /* a confluent that follows the agent (follow/pipes.h) */
#define SERVICE_FAILSAFE  "failsafe"  /* whether it lacks quorum, too (follow/failsafe.h) */
#define SERVICE_PROBES	  "probes"    /* the BMCs that answer it (probe/round.h) */
#define SERVICE_VIDEO	  "video"     /* the video console of a node (hardware/video.h) */
#define SERVICE_FORWARD	  "forward"   /* a stream for a third member (channel/forward.h) */

#define SERVICE_CONSOLE_LOG "console_log" /* its logs of a console (consolelog/log_feed.h) */

#define SUBJECT_CLIENT_MAX 160

struct link_stream;

/* A stream that another member has opened, as the table of services in app/agent.c passes it on. */
struct service_request {
	struct link_stream *stream;
	const char *member;
	const json *subject;
};

/* The caller frees it. */
json *subject_new(const char *service, const char *client, bool may_change);
/* ret: the client as it is to be logged, "uid 0 pid 12 on mgt3". member: who has opened the stream. */
[[nodiscard]] int subject_client(const json *subject, const char *member,
	char ret[SUBJECT_CLIENT_MAX], bool *ret_may_change, struct err *err);

#endif

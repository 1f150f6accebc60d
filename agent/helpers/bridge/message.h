/*
 * What the agent (follow/) and the bridge say to each other: JSON frames on connections that the agent makes to the socket
 * hardware.bridge. `op` names the message. The first one says what a connection is for:
 *
 *     hello      format, name, key (confluent's master key), identity (the leader's certificate and key): the control link
 *     confluent  with a descriptor: a connection that confluent has made to port 13001. If it is meant for another member,
 *                the bridge answers `member` with its name, and the connection then carries the clear text both ways. The
 *                bridge makes such connections itself to get a new pipe for a console (bridge/console.h)
 *     remote     with a descriptor: a remote command, to be passed on to confluent untouched
 *     member     the connection carries the clear text of a request from another member's confluent
 *
 * On the control link, from the agent:
 *
 *     begin, end  area: what was not put between the two is deleted
 *     put         area, name, entry: JSON text in confluent's format, or null; urgent: see mirror_hurry();
 *                 deployment: see model/deployment.h
 *     await       ticket, needs: somebody waits for these entries, which were sent. `needs` is an array of names: "n1" for a
 *                 node, "users/alice", "usergroups/admins". Tickets ascend, also from one link to the next
 *     complete    revision, uuid: all changes up to this revision were sent
 *     allow       see bridge/allow.h
 *     reopen      name, since: see mirror_reopen()
 *     borrow      serial, nodes: see mirror_borrow(). It ends with the link
 *     ping        asks for a status
 *     synced      id, revision, ticket (of its needs, or 0): answers `sync`
 *
 * and from the bridge:
 *
 *     status      see bridge/status.h
 *     sync        id, everywhere, needs (missing: everything): asks for the revision of the agent's copy; with `everywhere`
 *                 after the barrier. report: see ASKER_REPORT
 *     lost        nodes, reason: reports of these nodes were dropped or given up
 *
 * A bridge outlives upgrades of the agent, so members may be added but never change their meaning. A bridge that gets
 * another format ends, and is started again from the new program.
 */
#ifndef BRIDGE_MESSAGE_H
#define BRIDGE_MESSAGE_H

#include <stdint.h>

#include "base/buf.h"
#include "model/deployment.h"
#include "wire/frame.h"
#include "wire/json.h"

#define MESSAGE_FORMAT 1
#define MESSAGE_MAX    (FRAME_HEADER + (size_t)FRAME_BODY_MAX)

struct stream;

json *message_new(const char *op);
/* Sends a frame, and wipes the message. fd: a descriptor of which a copy goes along, or -1. */
int message_send(struct stream *stream, json *message, int fd);
/* Consumes a frame. 1: *ret is its value, with a text frame as a JSON text; 0: more bytes are needed; else an error. */
[[nodiscard]] int message_take(struct buf *received, json **ret, struct err *err);

/* Members that are missing, or of another type, are NULL, 0 and false. */
const char *message_text(const json *message, const char *path);
int64_t message_number(const json *message, const char *path);
bool message_flag(const json *message, const char *path);

/* The member `deployment` of a `put`, or of a request that stores a report. A zeroed one is left out. */
void message_set_deployment(json *message, struct deployment deployment);
struct deployment message_deployment(const json *message);

#endif

/*
 * struct mirror: the view that confluent is to have, the one that it has been given, and the calls that make the first out of
 * the second. It does no I/O and reads no clock.
 *
 * Confluent acknowledges a call that has failed like any other, and one bad attribute drops the call for all its nodes. So
 * each call comes with a probe, a request for confluent's socket that shows whether it has taken effect. A call that has
 * failed is halved until the node at fault is found; that one is deleted in confluent rather than left out of date.
 *
 * Entries that somebody waits for pass the others, but nothing that is written holds up anything else for long. mirror.c
 * begins with the order of the calls, and with how it knows the revision that confluent has.
 */
#ifndef BRIDGE_MIRROR_H
#define BRIDGE_MIRROR_H

#include <stdint.h>

#include "base/buf.h"
#include "base/hash.h"
#include "base/usec.h"
#include "model/deployment.h"
#include "model/placeholders.h"
#include "wire/json.h"

/* The former manager of a node needs this long to close its console. */
#define MIRROR_HANDOVER (500 * USEC_PER_MSEC)
/* Confluent needs this long to close a console if it has to repeat a packet. A change that interrupts it blocks the session for
 * 20 s. */
#define MIRROR_LOGOUT (2 * USEC_PER_SEC)
/* Nodes. Confluent answers nobody during a call, and takes about 50 ms for so many. */
#define MIRROR_CALL_MAX 128
/* Nodes that one call may create or delete. That takes confluent about a second. */
#define MIRROR_ROSTER_CALL_MAX 1024

enum mirror_area {
	MIRROR_MEMBERS,
	MIRROR_GROUPS,
	MIRROR_NODES,
	MIRROR_USERGROUPS,
	MIRROR_USERS,
	MIRROR_AREAS
};
/* The names in confluent's database; those of its paths, too. */
extern const char *const mirror_areas[MIRROR_AREAS];

struct mirror;

/* member: the name of this one; fingerprint: of the leader's certificate; key: random. */
struct mirror *mirror_new(const char *member, const char *fingerprint, const struct hash_key *key);
/* NULL is fine. */
void mirror_free(struct mirror *m);

/* ---- what the agent says (bridge/message.h) ---- */

void mirror_begin(struct mirror *m, enum mirror_area area);
/* entry: the text of a JSON object, or NULL. -EINVAL: it is none. */
[[nodiscard]] int mirror_put(
	struct mirror *m, enum mirror_area area, const char *name, const char *entry, usec_t now);
void mirror_end(struct mirror *m, enum mirror_area area);
void mirror_complete(struct mirror *m, int64_t revision);
/* The node that was just put has a change that passes bulk changes. */
void mirror_hurry(struct mirror *m, const char *node);
/* Somebody waits until confluent has these entries as they are now. needs: see bridge/message.h. Tickets ascend. */
void mirror_await(struct mirror *m, const json *needs, int64_t ticket);
/* What confluent does for nodes. It fails their other requests with 500, because a 401 would make a node discard its key. */
enum mirror_service {
	MIRROR_MUTE,
	MIRROR_ANSWERS, /* the requests of nodes that can't have lost their key to a newer one */
	MIRROR_SERVES,	/* all requests; it also makes boot offers and answers searches */
};
/* Nothing is allowed at first. Without `consoles` this member's nodes have the method MIRROR_CLOSED. */
void mirror_allow(struct mirror *m, bool consoles, enum mirror_service service);
/* Tells confluent that this member manages these nodes, and that those of other members have no console. The array of names
 * replaces that of the last call; NULL: none. */
void mirror_borrow(struct mirror *m, const json *nodes);
/* Makes confluent connect again to the consoles that this member has taken over from another one since that time. */
void mirror_reopen(struct mirror *m, const char *former, usec_t since);

/* ---- a connection of confluent ---- */

/* Appends the database for a load, without consoles and not serving; the rest follows by calls. empty: all of it does, which
 * finds out what has made former loads fail. A call that was under way is forgotten. */
[[nodiscard]] int mirror_load(struct mirror *m, bool empty, struct buf *b);
/* Before the first load: confluent has this node from a former bridge, and may have its console open. */
void mirror_inherit(struct mirror *m, const char *node);
/* Confluent is not running, so it will have no open console at its next load. */
void mirror_ended(struct mirror *m);
/* The list of members that goes with the load. */
json *mirror_members(const struct mirror *m);
/* Takes `attributes`, an object with the names that this confluent knows. closes_first: its IPMI consoles have to be closed for
 * MIRROR_LOGOUT before they connect again, now and after mirror_reopen(). */
void mirror_adapt(struct mirror *m, json *attributes, bool closes_first);
/* Before the first call after a load: whether users go without their `secret.*`, which confluent 3 would store and dump in clear. */
void mirror_withhold_secrets(struct mirror *m, bool withholds);

/* The next call, or NULL if there is none now; the caller wipes it. Call mirror_done() before the next one. */
json *mirror_next(struct mirror *m, usec_t now);
/* The path to retrieve after that call; NULL: it can't be checked. */
const char *mirror_probe(const struct mirror *m);
/* found: the answer to the probe was not 404. */
bool mirror_probe_passes(const struct mirror *m, bool found, const json *frames);
void mirror_done(struct mirror *m, bool applied);
/* When mirror_next() has more without any other change; USEC_NEVER: never. */
usec_t mirror_wakeup(const struct mirror *m);
/* A node that has come from another manager: confluent opens its console only after a session. free() it. NULL: none. */
char *mirror_take_console(struct mirror *m);

/* ---- reports of nodes ---- */

struct mirror_installer {
	struct deployment deployment; /* as the agent has sent it last */
	/* Of the last REPORT_ADDRESS that was answered, for the REPORT_PROFILE that may follow until `expires`. */
	struct deployment reported;
	usec_t answer_by, expires;
};
/* What the bridge keeps with the node's entry, valid until the mirror changes. NULL: there is no such node. */
struct mirror_installer *mirror_installer(struct mirror *m, const char *node);

/* ---- questions ---- */

/* True: confluent has listed the attribute, or the one of which it is a named form. */
bool mirror_knows_attribute(const struct mirror *m, const char *attribute);
/* Of the last mirror_complete(); 0: there was none. */
int64_t mirror_revision(const struct mirror *m);
/* What confluent has. */
struct mirror_progress {
	int64_t applied; /* all changes up to this revision */
	int64_t awaited; /* what was awaited up to this ticket */
	int64_t ticket;	 /* the last one, whether confluent has that or not */
	bool switched;	 /* consoles and serving, as mirror_allow() and the managers say */
	bool idle;	 /* everything */
	bool deploying_switched; /* as `switched`, for the nodes that are pending or may register a new key */
	bool borrowed;		 /* as `switched`, for the nodes of mirror_borrow() */
};
/* Walks the entries that are queued. */
struct mirror_progress mirror_progress(const struct mirror *m);
/* The name of something that confluent has refused, and how many there are; NULL: nothing. */
const char *mirror_refused(const struct mirror *m, size_t *ret_count);
/* True: some node may register a new key. */
bool mirror_has_armed(const struct mirror *m);
/* The member that confluent means by this address; NULL: none. */
const char *mirror_member_at(const struct mirror *m, const char *address);
/* True: confluent is told that this member manages the node, which has no manager. */
bool mirror_is_borrowed(const struct mirror *m, const char *node);
/* True: the node is among those of mirror_borrow(). */
bool mirror_is_requested(const struct mirror *m, const char *node);
/* True: confluent has been given this attribute of the node. */
bool mirror_has_given(const struct mirror *m, const char *node, const char *attribute);
/* True: the node has a console.method in the database, whatever confluent has been given. */
bool mirror_has_method(const struct mirror *m, const char *node);

#endif

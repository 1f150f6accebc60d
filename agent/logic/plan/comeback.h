/*
 * Decides which former values of a node's deployment state may come back. Undo, restore, a rescue from older data and
 * `hardware disable` all ask here. Pure.
 *
 * The deployment state describes the machine, and no backup takes a machine back. A node that was armed at the time of a
 * backup has usually installed since, and would be installed again at its next network boot.
 *
 *     way                the former value comes back
 *     COMEBACK_BACKUP    never: the present state stays
 *     COMEBACK_UNDO      unless it arms or unlocks the node, makes a profile pending, or revives a former key
 *     COMEBACK_ALONE     unless it arms the node, or makes a profile pending
 *
 * The exception is a diskless node. Its pending profile and `apiarmed=continuous` are configuration, and come back in each way.
 * A backup does not even change these on a node that is locked.
 *
 * The rule concerns the values in effect, after inheritance and expressions. Its callers get them from model/preview.h.
 */
#ifndef PLAN_COMEBACK_H
#define PLAN_COMEBACK_H

#include <stddef.h>

#include "expression/attribute.h"
#include "model/preview.h"

/* True: the files of this profile prove that it installs nothing. */
typedef bool comeback_diskless_fn(const char *profile, const void *arg);

enum comeback_way {
	COMEBACK_BACKUP, /* the present state is known, and the former value is from a backup */
	COMEBACK_UNDO,	 /* the present state is known, and a command is taken back */
	COMEBACK_ALONE,	 /* the node is created, or only the older data is left */
};

/* What applies to all attributes of one node or group. */
struct comeback {
	enum comeback_way way;
	bool diskless; /* the files of the former pending profile prove that it installs nothing */
	bool locked;   /* deployment.lock is "locked" now */
};

#define COMEBACK_DECISIVE 6
/* The attributes that decide whether a node is installed, and with which key. The pending profile is the first. */
extern const char *const comeback_decisive[COMEBACK_DECISIVE];

/* True: deployments write the attribute, or it is the lock. All other attributes come back. */
bool comeback_is_state(const char *attribute);
/* Returns why the former value must not come back, such as "would arm a node"; NULL: it may. Both values are those in effect,
 * whether own or inherited, and "" stands for none. With COMEBACK_ALONE, `present` is "". */
const char *comeback_objection(const struct comeback *comeback, const char *attribute,
	const char *present, const char *former);

/* The edits that a way back would make to a group. They reach its nodes before it writes to any node, and also reach nodes that
 * it never writes to. */
struct comeback_group {
	struct preview
		edited; /* with the edits of this group, and of the groups that are decided already */
	bool brings_expressions; /* those of the other groups may make an expression of some deployment state */
	enum comeback_way way;
	comeback_diskless_fn *is_diskless;
	const void *site; /* its argument */
};

/* Returns the objection to what a present node of the group would get; NULL: there is none. ret_attribute is an edit of the
 * group on which that value depends. Ask again without it. */
const char *comeback_group_objection(
	const struct comeback_group *group, char ret_attribute[ATTRIBUTE_NAME_MAX + 1]);

/* Collects the nodes whose profile or arming was held back, to print the lines that set them. Begins zeroed. */
struct comeback_held {
	struct comeback_node *at;
	size_t n;
};

/* profile, armed: the former values that did not come back; "": none. Copies its arguments. */
void comeback_hold(
	struct comeback_held *held, const char *node, const char *profile, const char *armed);
/* Reports a nodeattrib line for each pair of values. It sets them, and resets no node. */
void comeback_each_command(
	struct comeback_held *held, void (*fn)(const char *command, void *arg), void *arg);
void comeback_held_done(struct comeback_held *held);

/* The words that stand before each such line. */
#define COMEBACK_COMMAND_INTRO "To boot or install the former profile at the next network boot: "

#endif

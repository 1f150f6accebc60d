/*
 * The functions that the table in programs.c refers to: the commands for nodes and groups. Each function run_…()
 * returns the exit status.
 */
#ifndef CLI_PROGRAMS_H
#define CLI_PROGRAMS_H

#include "cli/frame/verb.h"

struct session;

int run_nodeattrib(struct call *call);
int run_nodegroupattrib(struct call *call);
int run_nodelist(struct call *call);
int run_nodegrouplist(struct call *call);
int run_nodedefine(struct call *call);
int run_nodegroupdefine(struct call *call);
int run_noderemove(struct call *call);
int run_nodegroupremove(struct call *call);
int run_noderename(struct call *call);
int run_nodegrouprename(struct call *call);

/* The nodes or groups whose attributes are read or changed. */
struct target {
	bool group;
	const char *name; /* the noderange; for groups, the one that the present request is about */
	char *const *groups; /* all groups of the command */
	size_t n_groups;
};

/* Prints the attributes of the target that the words select (cli/nodes/selection.h). view: "all" or "current". */
void attributes_print(struct session *s, const struct target *target, const char *view,
	char *const *words, int count);

struct assignments;

/* Changes attributes and prints the new values. clears: the command is -c, which prints none. False: it has
 * failed. */
bool attributes_change(
	struct session *s, const struct target *target, const struct assignments *a, bool clears);

#endif

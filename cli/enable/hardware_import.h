/*
 * The import of `collective hardware enable`: brings the nodes and groups of a backup into the collective, and checks
 * that they have arrived. What the collective has already stays as it is; the import reports what differs.
 */
#ifndef CLI_HARDWARE_IMPORT_H
#define CLI_HARDWARE_IMPORT_H

#include <stdint.h>

#include "cli/enable/hardware_plan.h"
#include "cli/frame/output.h"
#include "cli/frame/verb.h"
#include "wire/json.h"

struct hardware_folder;

struct hardware_import {
	struct call *call;
	const char *folder;
	const struct hardware_folder *dumped_by; /* NULL: the folder is not confluent's */
	const char *member; /* manages the nodes of a standalone server that have no manager */
	const char *bundle; /* offline: the file of this member, whose keys open its own backups */
	enum hardware_side side;  /* decides if another server may have imported the database */
	const char *agent_folder; /* names SIDE_COLLECTIVE */
	bool of_collective; /* the backup is of a server in a collective, even if it has no members */
	bool offline;	    /* the dry run can't ask the agent */
	bool noted;	    /* a dry run has printed the notes */
	bool without_secrets; /* leaves out those that can't be read */
	bool without_nodes;   /* imports only the users and the UUID */
	bool dry_run;	      /* only finds out what is missing in the collective */
	json *answer;	      /* what the agent has said; set by hardware_import() */
};

/* An agent that has just started needs some seconds until it may write. CLI_FAILED: the error was printed. */
int hardware_wait_until_writable(struct call *call);
/* Waits until this member may write, unless it is offline. CLI_FAILED: the error was printed; the same import may be repeated. */
int hardware_import(struct hardware_import *import);
/* True: a node, group, user or user group was missing in the collective. */
bool hardware_import_added(const struct hardware_import *import);
void hardware_import_done(struct hardware_import *import);
/* Writes the numbers, and what differs. */
void hardware_import_write(const struct hardware_import *import, struct output *w);

#endif

/*
 * What `collective hardware enable` and `disable` have to do, as pure functions of what was found on this server.
 *
 * `enable` has three stages. First confluent is fed: it runs with a folder in memory, and its own files are not in use.
 * Then its database is imported. Only then it becomes a follower, because its first load replaces that database.
 *
 * The stored phase (core/switchover.h) decides which database is imported or handed over. The other facts only say which steps
 * have their result already, so a command that was interrupted is completed by repeating it, and `enable` repairs a setup.
 */
#ifndef CLI_HARDWARE_PLAN_H
#define CLI_HARDWARE_PLAN_H

#include "base/err.h"
#include "base/macros.h"
#include "core/switchover.h"

/* The state of confluent.service. */
enum hardware_unit { UNIT_MISSING, UNIT_MASKED, UNIT_STOPPED, UNIT_RUNNING };

/* FED: as release 0.2.0 wrote it. FED_ONLY: the same, with a note that confluent is not to follow.
 * OTHER: of another release, or edited. LEAVING: a `disable` has removed it, but did not finish. */
enum hardware_dropin {
	DROPIN_NONE,
	DROPIN_OTHER,
	DROPIN_FED,
	DROPIN_FED_ONLY,
	DROPIN_FOLLOWER,
	DROPIN_LEAVING
};

/* The side whose folder `enable` names in place of a dump: it goes on if both have changed since `disable`. */
enum hardware_side { SIDE_NONE, SIDE_CONFLUENT, SIDE_COLLECTIVE };

/* The marker files of releases up to 0.9.0, which stored no phase. */
struct hardware_markers {
	bool enabling;	/* `enable` has not finished */
	bool importing; /* nor has its import */
	bool imported;
	bool kept; /* `disable` has once handed a database over, perhaps of another collective */
};

struct hardware_facts {
	enum switchover_phase phase;
	bool root, systemd;
	enum hardware_unit unit;
	enum hardware_dropin dropin;
	bool ran; /* confluent was running on its own when the drop-in was written, or had nodes */
	bool at_home;	    /* confluent answers at the socket of the commands */
	bool behind;	    /* a program answers at the socket that the agent expects it at */
	bool agent;	    /* the agent answers */
	bool guard, bridge; /* these run */
	bool elsewhere; /* the agent expects the program at another socket than the drop-in gives it */
	const char *hidden; /* hardware_settings_hidden() */
	bool serves;	    /* the agent answers as a member */
	/* The agent and its folder. */
	bool shared;	/* paths.config_dir is another name of confluent's folder */
	bool moved;	/* its files have left confluent's folder */
	bool withdrawn; /* `disable` has suspended the membership */
	bool member;	/* its files make this server a member */
	bool key;	/* it has confluent's master key, which is written after the import */
	bool leads;	/* it says that confluent is to follow it */
	bool waits; /* it says: there is no place for nodes before somebody founds or joins a collective */
	/* Confluent's folder (cli/enable/hardware_folder.h). */
	bool database; /* cfg/ has one */
	bool archived, edited, prepared;
	bool loaded; /* cfg/ has a list of members */
	bool next;   /* an interrupted `disable` has made the present database */
	/* Why confluent can't follow. */
	bool feed;	    /* the command asks for feeding */
	bool no_tool;	    /* there is no confluentdbutil */
	bool other_port;    /* member.port is not the one that confluent connects to */
	bool other_version; /* of the protocol, in confluent's greeting */
	bool too_old;	    /* see hardware_plan_is_too_old() */
	/* What can be imported. */
	bool saved; /* nodes that an earlier attempt has read at confluent's socket */
	bool dump;  /* the folder that the command names */
	enum hardware_side side;
};

enum hardware_step {
	STEP_READ = 1 << 0,	   /* take note of confluent's nodes for the import */
	STEP_DROPIN = 1 << 1,	   /* write or remove the drop-in */
	STEP_STOP = 1 << 2,	   /* stop confluent */
	STEP_UNGUARD = 1 << 3,	   /* disable the guard */
	STEP_STOP_AGENT = 1 << 4,  /* because its files change */
	STEP_FILES = 1 << 5,	   /* move the agent's files; suspend or resume the membership */
	STEP_START = 1 << 6,	   /* start confluent, and wait until it answers */
	STEP_START_AGENT = 1 << 7, /* and wait until it answers, unless confluent has its socket */
	STEP_GUARD = 1 << 8,	   /* enable the guard */
	STEP_IMPORT = 1 << 9,	   /* import, and check that everything has arrived */
	STEP_LATER = 1 << 10,	   /* the import has to wait until this server is a member */
	STEP_KEY = 1 << 11,	   /* give the agent confluent's master key */
	STEP_FOLLOW =
		1 << 12, /* stop confluent, prepare its folder, write the follower's drop-in */
	STEP_BRIDGE = 1 << 13,	 /* enable the bridge */
	STEP_LOAD = 1 << 14,	 /* start confluent, and wait until it has the database */
	STEP_UNFOLLOW = 1 << 15, /* undo the last four */
	STEP_RETURN = 1 << 16,	 /* compare both databases with what `disable` has handed over */
	STEP_EXPORT = 1 << 17,	 /* make the present database, beside the one that is in use */
	STEP_SWITCH =
		1 << 18, /* as STEP_UNFOLLOW, but with that database in place of the archive */
};

/* Returns the phase in which a former release has left the server. */
enum switchover_phase hardware_plan_former_phase(
	const struct hardware_facts *f, const struct hardware_markers *markers);
/* True: this version of confluent is older than any that can follow. NULL: it is unknown. */
bool hardware_plan_is_too_old(const char *version);
/* The sentence that says why confluent is fed; NULL: it is to follow. */
const char *hardware_plan_why_fed(const struct hardware_facts *f);
/* True: confluent's own database is to be imported, with its nodes or only with its users and its UUID. */
bool hardware_plan_imports_nodes(const struct hardware_facts *f);
bool hardware_plan_imports_users(const struct hardware_facts *f);
/* The steps of the second and third stage. An agent that does not run yet is not known to wait. */
unsigned hardware_plan_rest(const struct hardware_facts *f);
/* Return the phase with which `enable` begins, and that with which `disable` ends. */
enum switchover_phase hardware_plan_first_phase(const struct hardware_facts *f);
enum switchover_phase hardware_plan_last_phase(const struct hardware_facts *f);
/* True: confluent's own database is still the present one, so `disable` leaves it in place. */
bool hardware_plan_is_unfinished(const struct hardware_facts *f);
/* True: `disable` lets confluent run on its own. */
bool hardware_plan_returns(const struct hardware_facts *f);
/* Set *ret_steps, 0 if there is nothing to do. An error says why it can't be done, and what to do. */
[[nodiscard]] int hardware_plan_enable(
	const struct hardware_facts *f, unsigned *ret_steps, struct err *err);
[[nodiscard]] int hardware_plan_disable(
	const struct hardware_facts *f, unsigned *ret_steps, struct err *err);

#endif

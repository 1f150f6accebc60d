/*
 * struct supervisor_status: what the supervisor says of the etcd on this server.
 */
#ifndef SUPERVISOR_STATUS_H
#define SUPERVISOR_STATUS_H

#include <sys/types.h>

#include "base/usec.h"
#include "core/etcd_version.h"

enum supervisor_state {
	SUPERVISOR_UNKNOWN, /* it has not answered the last order yet, or does not answer: why says so */
	SUPERVISOR_STOPPED, /* etcd is not wanted */
	SUPERVISOR_STARTING, /* it will be started (again) without an order. why: what is in the way; "": nothing */
	SUPERVISOR_RUNNING, /* the process runs; whether it serves is another question */
	SUPERVISOR_FAILED, /* it ended, and starting it again at once would not help: why has the reason */
	SUPERVISOR_REMOVED, /* it ended because it is no member of the etcd cluster any more */
	SUPERVISOR_STATES
};

struct supervisor_status {
	enum supervisor_state state;
	const char *why;     /* "": no problem */
	pid_t pid;	     /* 0: no process */
	usec_t since;	     /* CLOCK_BOOTTIME; of the process */
	const char *running; /* version of the process, as 3.4.23; "": none */
	const char *
		installed; /* version of the program on disk that a start would use; "": there is none */
	struct etcd_programs programs; /* all on disk; a supervisor that is too old names none */
	/* Why `installed` must not start, with the remedy; NULL: it may. A running etcd is not restarted then. */
	const char *unfit;
	bool old_log;	    /* see struct etcd_versions */
	bool stale_members; /* the same */
	const char *output; /* the last lines of an etcd that has failed; "": none */
	const char
		*setup; /* "collective-setup" of etcd.json when the process was started; "": none */
	bool damaged; /* it has failed because of its data: a new member with an empty folder is the remedy */
	bool port_in_use; /* etcd could not bind a port; the client derives it from why */
	bool data;	  /* etcd has data here */
};

#endif

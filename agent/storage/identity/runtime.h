/*
 * struct runtime: what every module of the agent runs on. app/ owns it, and it outlives the modules.
 */
#ifndef IDENTITY_RUNTIME_H
#define IDENTITY_RUNTIME_H

#include "base/err.h"

struct runtime {
	struct loop *loop;
	struct http *http;
	struct worker *worker; /* writes small files */
	struct worker *disk;   /* reads and writes the replica, which takes longer */
	struct conf *conf;     /* a reload changes it in place */
	const char *config_path;
	struct err reload_error;  /* why the last reload has failed; "": it has not */
	struct err needs_restart; /* the options that it could not change; "": none */
	/* It is replaced while the member is stopped: a module that outlives the member must not keep it. */
	struct identity *identity;
	struct own_address *own;
	const char *address; /* own_address_announced(); the string changes in place */
	bool stopping;	     /* set once, by the first SIGTERM or SIGINT */
};

#endif

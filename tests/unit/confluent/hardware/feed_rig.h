/*
 * A database, the member mgt1 that feeds from it, and a model of the program that is fed: nodes with attributes, changed and
 * read by the requests that the real one takes. Answers come some requests later.
 */
#ifndef TESTS_UNIT_HARDWARE_FEED_RIG_H
#define TESTS_UNIT_HARDWARE_FEED_RIG_H

#include "hardware/feed_exchange.h"
#include "model/db.h"
#include "tests/unit/logic/model/db_help.h"

#define MODEL_NODES  512
#define MODEL_VALUES 64

/* The texts of JSON booleans in the model. */
#define MODEL_TRUE  "(true)"
#define MODEL_FALSE "(false)"

struct model_node {
	char *name; /* NULL: unused */
	struct {
		char *name, *text;
	} values[MODEL_VALUES];
	size_t n;
};

struct rig {
	struct db *db;
	struct feed_exchange x;
	struct feed_source source;
	struct list requests;
	usec_t now;
	uint64_t seed; /* how many requests are ahead of their answers */

	struct model_node nodes[MODEL_NODES];
	const char *refuses; /* an attribute that the program does not know */
	const char *capital; /* an attribute that it shows in capital letters */
	const char *adds;    /* an attribute that it gives each node */
	size_t largest;	     /* names in one request */
	size_t changes;	     /* requests that change something */
	char said[8192];     /* these requests, "create n1 a=b c=d" each; cut */
	char notes[2048];    /* from feed_exchange.note, one a line; cut */
};

void rig_init(struct rig *r);
void rig_done(struct rig *r);
/* Exchanges requests and answers until nothing is left but regular checks. */
void rig_run(struct rig *r);
/* The same for so long, with regular checks. */
void rig_pass(struct rig *r, usec_t time);
/* Another run of the agent, with the same program. */
void rig_restart(struct rig *r);
/* The connection ends, after so many more requests. */
void rig_cut(struct rig *r, size_t requests);
void rig_forget(struct rig *r); /* said, notes and changes */

struct model_node *model_find(struct rig *r, const char *name);
void model_set(struct rig *r, const char *node, const char *name,
	const char *text); /* text NULL: clears */
void model_delete(struct rig *r, const char *node);
/* "" where there is none. */
const char *model_text(struct rig *r, const char *node, const char *name);
/* The names, sorted, with blanks between them. */
const char *model_names(struct rig *r);

#endif

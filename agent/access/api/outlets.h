/*
 * struct api_outlets: the outlets that a request for power/inlets drives, and what was answered for each. Confluent leaves an
 * outlet out of its answer if the PDU fails or can't be reached, and names only one of the inlets that share an outlet. The
 * client would take such an answer for a success, so the agent completes it.
 */
#ifndef API_OUTLETS_H
#define API_OUTLETS_H

#include "wire/json.h"

struct api_outlets;

struct api_outlet {
	const char *node;
	const char *inlet; /* as in answers: "default" or "inlet_NAME" */
	const char *pdu, *number;
	const char *advice; /* for the error, if no answer comes */
};

struct api_outlets *api_outlets_new(void);
void api_outlets_free(struct api_outlets *outlets); /* NULL is fine */
/* Copies the outlet. Add them in the strcmp() order of their nodes. */
void api_outlets_add(struct api_outlets *outlets, const struct api_outlet *outlet);

/* Records an answer about the node: states by inlet, or an error, which stands for all of its outlets. */
void api_outlets_note(struct api_outlets *outlets, const char *node, const json *answer);
/* Call it after the last answer. Returns the next one that the client lacks, and sets its node; NULL: there is none left. The
 * caller frees it. */
json *api_outlets_next_missing(struct api_outlets *outlets, const char **ret_node);

#endif

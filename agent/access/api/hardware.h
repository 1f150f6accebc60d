/*
 * Requests that only the hardware of nodes can answer: power, sensors, consoles and the like, and those about a server's
 * own surroundings. hardware.c finds out which nodes such a request names and which member manages each of them; the user
 * of this module carries it out (hardware/relay.h).
 */
#ifndef API_HARDWARE_H
#define API_HARDWARE_H

#include <stddef.h>

#include "api/server.h"

#define API_HERE_ONLY                                                                              \
	"collective on --here only drives power, boot device and sensors: run this command "       \
	"without it"

/* As whom the manager's agent connects to its program. Confluent checks that user's access to a named file, and makes
 * it the owner of a download. */
enum api_identity { API_AS_AGENT, API_AS_USER_IF_POSSIBLE, API_AS_USER };

/* The nodes of one manager. */
struct api_hardware_part {
	char *manager; /* "": these nodes have none; NULL: this member, because the request is about no node */
	char *path;   /* of the request, with these nodes only; NULL: unchanged */
	char *file;   /* the value of the parameter "filename" for these nodes; NULL: unchanged */
	char **nodes; /* sorted by strcmp() */
	size_t n;
	enum api_identity identity;
	struct api_outlets *outlets; /* NULL: the request is not for the outlets of nodes */
};

struct api_hardware_request {
	struct api_request *req;
	const char *operation;
	bool by_node;	/* frames name their node: {"databynode":{…}} */
	bool own_items; /* of a listing, the client gets only the items USER:ID of its user, as ID */
	bool video;	/* the answer may name a socket of confluent (hardware/video.h) */
	bool possible_here; /* `collective on --here` can make such a request */
	/* With api_peer.here: the names of the nodes and devices that this member's program has to drive itself. Else NULL. */
	json *borrowed;
	struct api_hardware_part *parts;
	size_t n;
};

struct api_hardware {
	/* Serves the request and ends it, now or later. Frees the parts with api_hardware_parts_free(), and takes `borrowed`. */
	void (*serve)(struct api_hardware_request *request, void *arg);
	/* True: the member is known to be active. */
	bool (*is_active)(const char *member, void *arg);
	/* True: the confluent of that other member is known to follow its agent. */
	bool (*is_followed)(const char *member, void *arg);
	void *arg;
	const char *name; /* of this member */
	bool follows;	  /* its program is a confluent that follows the agent, and has all nodes */
};

void api_hardware_parts_free(struct api_hardware_part *parts, size_t n);
/* True: the path is about power, boot device or sensors of nodes, which is what `collective on --here` drives. */
bool api_hardware_is_possible_here(const char *operation, const char *path);
/* True: a request with this path may be sent to a member that does not manage its nodes. */
bool api_hardware_needs_no_manager(const char *path);
/* For a change of attributes: remembers whether the client orders a deployment with it. */
void api_hardware_note_change(struct api_request *req, const json *parameters);

#endif

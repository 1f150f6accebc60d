/*
 * struct session: what the commands for nodes and groups share. It has the connection to the agent, which is opened
 * by the first request, and the exit status of the command.
 *
 * Errors are printed when they occur, and set the exit status. If the agent refuses a request, the command
 * continues; if the connection fails, it ends. If standard output is closed, the command ends without a message.
 */
#ifndef CLI_SESSION_H
#define CLI_SESSION_H

#include "cli/frame/client.h"
#include "cli/frame/verb.h"
#include "wire/json.h"

struct session {
	struct call *call;
	bool json;	    /* --json */
	bool with_revision; /* see client_set_with_revision() */
	int64_t revision;   /* of the last change; 0: not known, or this user may not undo it */
	struct client *client;
	int status;
	bool age_printed; /* a note that answers are old was printed */
};

struct session session_of(struct call *call);
/* Returns the exit status. */
int session_done(struct session *s);

/* client_request(); takes parameters. False: the connection has failed, and the error was printed. */
bool session_request(struct session *s, const char *operation, const char *path, json *parameters,
	client_frame_fn *on_frame, void *arg);

/* True: the frame is an error. It is printed, after the prefix, and sets the exit status to CLI_FAILED or, with
 * coded, to the last byte of the error's code, as upstream's tools do. */
bool session_error(struct session *s, const json *frame, const char *prefix, bool coded);
/* The same for a member of "databynode", with the name of the node as prefix. */
bool session_node_error(struct session *s, const json *node, bool coded);
/* Prints an error and sets the exit status to code. */
void session_fail(struct session *s, int code, const char *text);
/* Prints the frame's "_warnings", one a line. */
void session_warn(struct session *s, const json *frame);

/* Makes "/noderange/X/nodes/" from "/noderange/", X and "/nodes/"; new. NULL: the name would not be exactly one
 * part of the path, and the error was printed. */
char *session_path(struct session *s, const char *root, const char *name, const char *rest);

/* Prints a text on one line, without control characters (value_add_text()). */
void session_print(FILE *out, const char *text);
/* The same, and ends the line. At a terminal, a line that contains a command is wrapped (cli/frame/wrap.h). */
void session_line(FILE *out, const char *text);

/* Asks the user for confirmation if the noderange has more nodes than --maxnodes allows. False: the command must not
 * continue. */
bool session_may_change(struct session *s, const char *noderange);

/* Prints a list of names while it arrives: as lines, or with --json as {"key":["name",…]}. */
struct listing {
	struct session *s;
	const char *key;       /* in JSON */
	const char *separator; /* between entries of the text; NULL: a line each */
	unsigned long n;
	bool updated; /* something was changed that is not listed */
};

void listing_begin(struct listing *l, struct session *s, const char *key);
/* name is for JSON; shown is for the text, such as "n1: created". */
void listing_add(struct listing *l, const char *name, const char *shown);
void listing_end(struct listing *l);

#endif

/*
 * struct verb: a command, as a row of a table. The tables define the arguments and options of all commands; parsing,
 * --help, parts of the manual pages and the completion are made from them. When a verb's function is called, its
 * arguments were counted and its options parsed.
 *
 * There are two tables: verbs.c has the verbs of `collective`, programs.c the programs for nodes and groups, such as
 * nodeattrib. All are one binary, which uses the name that it is called by.
 */
#ifndef CLI_VERB_H
#define CLI_VERB_H

#include <stdio.h>

#include "base/err.h"
#include "base/macros.h"
#include "wire/json.h"

#define VERB_OPTIONS_MAX 12
#define VERB_COMMON	 2	    /* options of all verbs: --socket and --help */
#define VERB_ANY	 0x7fffffff /* for verb.max: any number of arguments */

/* Exit statuses. Some programs return the last byte of the agent's error code instead of CLI_FAILED, as upstream's do
 * (session_error()). */
enum { CLI_OK = 0, CLI_FAILED = 1, CLI_USAGE = 2 };
/* Of verbs that run a program, as in shells. */
enum { CLI_CANNOT_RUN = 126, CLI_NOT_FOUND = 127 };

enum option_value { OPTION_FLAG, OPTION_VALUE, OPTION_MAYBE /* --name or --name=VALUE */ };

struct verb_option {
	char letter;	  /* 0: none */
	const char *name; /* without the dashes; NULL: none */
	enum option_value takes;
	const char *value; /* its name in help texts */
	bool instead;	   /* replaces the arguments: with it there must be none */
	bool among;	   /* `args` shows it already, before some of the arguments */
	bool secret;	   /* the value is wiped in argv as soon as it was read */
	const char *help;
};

/* The headings of `collective --help`. The verbs of a group are adjacent in the table. */
enum verb_group { GROUP_NONE, GROUP_DAILY, GROUP_MEMBERS, GROUP_MANAGERS, GROUP_REPAIR };

struct call;

struct verb {
	const char *name;
	enum verb_group group; /* programs have none */
	bool program;	       /* a program of its own, not a verb of `collective` */
	const char *args;      /* for help texts; one line for each form */
	int min, max;	       /* number of arguments */
	bool objects;	       /* the first argument names nodes or groups */
	bool runs;   /* the second argument is a program; what follows it belongs to the program */
	bool passes; /* from the first word that is none of its options, all belong to a program */
	/* It may wait for others, and then ends with its caller (cli/frame/caller.h). Not for a verb of several steps, which
	 * had better complete them. */
	bool waits;
	const char *help; /* one line */
	const char
		*details; /* follows it in the help of this verb and in the manual; may be NULL */
	const char *
		hint; /* follows an error of usage, where people expect the verb to do something else; may be NULL */
	struct verb_option
		options[VERB_OPTIONS_MAX]; /* ends with one that has neither letter nor name */
	int (*run)(struct call *call);	   /* returns the exit status */
};

/* A verb that is being run, with its arguments. The texts belong to argv, unless stated otherwise. */
struct call {
	const struct verb *verb;
	const char *socket; /* NULL: CONFLUENT_HOST names another server */
	char **args;	    /* the arguments without the options, moved to the front of argv */
	int count;
	/* By index in verb.options, then those of the options that all verbs have. "": given without a value. */
	const char *values[VERB_OPTIONS_MAX + VERB_COMMON];
	char *secret; /* the value of an option that is secret; owned by the call */
	char *target; /* the first argument, if it was read from a file; owned by the call */
	json *paused; /* the order that pauses automatic moves, from the last answer; NULL: none */
	bool paused_printed; /* the user was told so */
	FILE *in, *out, *err;
	char *unread;	 /* lines of `in` that no question has taken yet; owned by the call */
	FILE *terminal;	 /* see ask_terminal(); owned by the call */
	bool unanswered; /* nobody has answered a question, and the error was printed */
};

/* The value of an option, by its letter or name. NULL: not given; "": given without a value. */
const char *call_option(const struct call *call, const char *name);

/* Both tables end with a row without a name. */
extern const struct verb verbs[];
extern const struct verb programs[];

/* Runs the program that argv[0] names and returns the exit status. host: the environment variable CONFLUENT_HOST, or
 * NULL. argv is overwritten. */
int cli_run(int argc, char **argv, const char *host, FILE *in, FILE *out, FILE *err);

/* Parses arguments and options into *ret; call call_done() after it, also if it fails. -EINVAL: an option is wrong.
 * -ERANGE: the number of arguments is wrong. -ECANCELED: the user has asked for help. */
[[nodiscard]] int verb_parse(
	const struct verb *verb, int argc, char **argv, struct call *ret, struct err *err);
void call_done(struct call *call);

const struct verb *verb_find(const char *name);
const struct verb *program_find(const char *name);
/* The verb with the most similar name; NULL: none is similar. */
const struct verb *verb_nearest(const char *name);

void verb_help_all(FILE *out);
void verb_help(const struct verb *verb, FILE *out);
/* The list of commands of collective(1), in mdoc. */
void verb_mdoc(FILE *out);
/* SYNOPSIS and OPTIONS of a program's manual page, in mdoc. */
void program_mdoc(const struct verb *program, FILE *out);
/* Print one line for each verb, with its name and options, for the completion. */
void verb_words(FILE *out);
void program_words(const struct verb *program, FILE *out);
/* Prints the findings that can be ignored, one per line, for the completion. */
void verb_finding_words(FILE *out);

#endif

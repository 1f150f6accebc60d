/*
 * struct assignments: the attributes that a command sets. They come from the command line (location.u=3,
 * groups,=rack1 to prepend, groups^=rack1 or groups-=rack1 to remove), from the environment, from questions, or
 * from a file. All are read and checked before anything is sent to the agent.
 *
 * Values may be secrets: they are overwritten when they are freed, and in argv as soon as they were read.
 */
#ifndef CLI_ASSIGN_H
#define CLI_ASSIGN_H

#include <stddef.h>

#include "base/err.h"
#include "base/macros.h"
#include "cli/frame/verb.h"
#include "wire/json.h"

enum assign_how { ASSIGN_SET, ASSIGN_CLEAR, ASSIGN_PREPEND, ASSIGN_REMOVE };

struct assignment {
	char *name;
	enum assign_how how;
	char *value;	/* NULL with ASSIGN_CLEAR */
	unsigned round; /* how often the same name was given before; see assign_parameters() */
};

struct assignments {
	struct assignment *list;
	size_t n;
};

void assign_done(struct assignments *a);

/* -E2BIG: one command can't have so many assignments. Check their number before they are added. */
[[nodiscard]] int assign_check_count(size_t n, struct err *err);

/* For an error about two words in a row: returns a hint to append if they look like one assignment with blanks around
 * its '=', else "". next may be NULL. */
const char *assign_hint(const char *word, const char *next);
/* Adds NAME=VALUE or another form; wipes the value in word. -EINVAL: the word is no assignment. */
[[nodiscard]] int assign_word(struct assignments *a, char *word, struct err *err);
void assign_clear(struct assignments *a, const char *name);
/* Takes the value from an environment variable: location.u from location_u or LOCATION_U. -ENOENT: neither is set. */
[[nodiscard]] int assign_environment(struct assignments *a, const char *name, struct err *err);
/* Asks for the value twice, until both answers are the same (cli/frame/ask.h). -ENODATA: the input has ended. */
[[nodiscard]] int assign_prompt(
	struct assignments *a, const char *name, struct call *call, struct err *err);
/* Reads a file of assignments. Each line is split and quoted as in a shell, and '#' before a word begins a comment. -EINVAL
 * with the line: it is ambiguous. */
[[nodiscard]] int assign_file(struct assignments *a, const char *path, struct err *err);

/* The parameters of one request. A JSON object can have each name only once, so the second assignment of a name
 * belongs to round 1, the third to round 2, and so on. Call it for round 0, 1, … until *ret_last is true, and send
 * the requests in this order. */
json *assign_parameters(const struct assignments *a, unsigned round, bool *ret_last);

#endif

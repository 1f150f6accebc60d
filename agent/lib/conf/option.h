/*
 * Inside conf/: struct conf_option, a row of the table of options (conf/options.def), and functions that set,
 * compare and format the value of any option.
 */
#ifndef CONF_OPTION_H
#define CONF_OPTION_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/owner.h"
#include "conf/conf.h"

enum option_kind {
	OPTION_TEXT,	/* char *; NULL when unset */
	OPTION_CHOICE,	/* char *, one of the words in .choices */
	OPTION_URLS,	/* struct conf_urls */
	OPTION_INT,	/* int */
	OPTION_SECONDS, /* usec_t; whole seconds in the file */
	OPTION_BOOL,	/* bool */
};

struct conf_option {
	const char *section;
	const char *name;
	enum option_kind kind;
	size_t offset; /* of the value in struct conf */
	int64_t min;   /* the smallest number, or the least number of URLs */
	int64_t max; /* the largest number, the greatest length of a text, or the greatest number of URLs */
	/* Returns -EINVAL and what is wrong with the value, such as "is not a URL"; NULL: every text is valid. */
	int (*check)(const char *value, struct err *why);
	const char *expected; /* valid values, in words */
	const char *choices;  /* for OPTION_CHOICE: the valid words, separated by blanks */
	const char *dflt;     /* the default as a text, also for numbers; NULL: unset */
	const char *unset; /* what it means if the file lacks the option; NULL: dflt, or "none" */
	const char *help;
	/* It names a path that gets the test of ownership, with these further users (base/owner.h); NULL: no path. */
	const char *owners;
	bool tested_at_use; /* not when the file is read, because the path may be on a file server that hangs */
	bool file;	  /* it names a file that must exist */
	bool secret_file; /* others must not be able to read that file */
	bool folder;	  /* it names a folder that must exist */
	bool folder_made; /* it names a folder that the agent creates */
	bool at_once;	  /* a reload puts a new value into effect */
	bool bundle; /* a member takes the value from its bundle, unless the option is in its file */
};

extern const struct conf_option conf_options[CONF_OPTIONS];

/* section NULL: searches all sections. NULL: there is no such option. */
const struct conf_option *option_find(const char *section, const char *name);
/* The option or section that was probably meant; NULL: none is similar. */
const struct conf_option *option_nearest(const char *section, const char *name);
const char *option_nearest_section(const char *name);
bool option_section_exists(const char *name);
enum conf_id option_id(const struct conf_option *o);

/* The value of a text option; NULL: it is unset, or no text. */
const char *option_text(const struct conf *conf, const struct conf_option *o);

/* Set the value, if it is valid. -EINVAL: it is not; why continues a sentence that begins with the value: "is out
 * of range (expected 5 to 300 seconds)". The caller has checked that the option is of this kind. */
int option_set_text(
	struct conf *conf, const struct conf_option *o, const char *value, struct err *why);
int option_set_number(
	struct conf *conf, const struct conf_option *o, int64_t value, struct err *why);
void option_set_bool(struct conf *conf, const struct conf_option *o, bool value);
int option_add_url(
	struct conf *conf, const struct conf_option *o, const char *value, struct err *why);
/* Frees the texts of the value and leaves it empty. */
void option_clear(struct conf *conf, const struct conf_option *o);
/* Sets the default of an option that is empty. */
void option_set_default(struct conf *conf, const struct conf_option *o);
/* Gives conf the value and the line that the option has in `from`, which gets the former value of conf. */
void option_take(struct conf *conf, struct conf *from, const struct conf_option *o);

/* The value as in a file, new. An unset text is "" in quotes. */
char *option_format(const struct conf *conf, const struct conf_option *o);
/* The value for a message, new: as above, "unset", or "not in the file" for an option that the bundle may have. */
char *option_describe(const struct conf *conf, const struct conf_option *o);
/* The valid values in words: "a number of seconds, 5 to 300". Returns dst. */
#define OPTION_EXPECTED_MAX 192
const char *option_expected(const struct conf_option *o, char dst[OPTION_EXPECTED_MAX]);

#endif

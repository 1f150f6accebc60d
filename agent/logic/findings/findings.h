/*
 * struct findings: a list of what needs an administrator, decided from struct facts by the rows of
 * findings/findings.def.
 *
 * Pure: no I/O, no clock.
 */
#ifndef FINDINGS_FINDINGS_H
#define FINDINGS_FINDINGS_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "findings/facts.h"

#define FINDING_ID_MAX	 40
#define FINDING_TEXT_MAX 2048
#define FINDING_STALE	 " (as last known)"

/* A notice may be intended, and leaves the verdict OK. */
enum finding_level { LEVEL_NOTICE, LEVEL_WARNING, LEVEL_CRITICAL, FINDING_LEVELS };
enum finding_scope { SCOPE_OWN, SCOPE_ALL, SCOPE_CHECK };

#define FINDING(name, ...) FINDING_##name,
enum finding_id {
#include "findings/findings.def"
	FINDING_ROWS
};
#undef FINDING

/* What the text of a finding is made from. No string is NULL, except as noted. */
struct finding_parts {
	/* A template as in findings.def. NULL: the finding came as text, and has no parts. */
	const char *sentence;
	size_t n;
	char *detail;
	char *plural; /* the detail for several members; NULL: it is the same */
	char *name;   /* as one word for a shell; NULL: none */
	char *quote;  /* follows the sentence, and may have the value of an attribute */
};

/* The parts as another member has sent them. Each string may be NULL. */
struct shared_parts {
	size_t n;
	const char *detail, *plural, *name, *quote;
};

struct finding {
	char id[FINDING_ID_MAX]; /* that of a later release may have no row */
	enum finding_level level;
	char *member; /* that it is about; "": none */
	char *peer;   /* another member, whose going offline ends it; NULL: none */
	struct finding_parts parts;
	char *text, *remedy, *command;
	char *public_text; /* replaces the text where no attribute may be shown; NULL: the text has none */
	int64_t until; /* when it will end, in seconds since 1970; 0: not known */
	bool silenced;
	bool minor;	   /* it is too small to have the consequences that its row lists */
	bool returns;	   /* its member is offline but expected back */
	bool stale;	   /* the text ends with "(as last known)" */
	bool local_remedy; /* the remedy names the member, so it does not serve for others */
	bool names_first;  /* it is merged, and has nothing but its members before the colon */
	size_t order;
};

/* All 0 is an empty list. */
struct findings {
	struct finding *at;
	size_t n;
};

/* Calls findings_add() with this id for each finding, if there is any. */
typedef void finding_fn(const struct facts *facts, enum finding_id id, struct findings *list);

struct finding_row {
	const char *id;
	enum finding_level level;
	enum finding_scope scope;
	finding_fn *decide;
	size_t detail; /* for findings_own and findings_each: the offset of a string in the facts */
	const char *sentence, *remedy;
	const char *cause;   /* for the manual, in Markdown */
	const char *command; /* for `show`: it shows more or solves it; NULL: collective show -v */
	/* The ids of its consequences: about the same member, and about any member or none. */
	const char *explains, *explains_all;
	bool needs_files;   /* the remedy works only while /var/lib/confluent can be read */
	const char *quotes; /* the label of the quote in the manual; NULL: it shows none */
};

extern const struct finding_row finding_rows[FINDING_ROWS];

/* "notice", "warning" or "critical". */
const char *finding_level_name(enum finding_level level);
/* FINDING_ROWS: there is no such row. */
enum finding_id finding_find(const char *id);

/* Returns the name as one word for a shell, into which remedies are pasted. The caller frees it. */
char *findings_quote(const char *name);

/* Adds a finding with the texts of its row; member and detail may be NULL. The result is valid until the next addition. */
struct finding *findings_add(struct findings *list, enum finding_id id, const char *member,
	size_t n, const char *detail);
/* The same for a row with {name}. It is quoted for a shell if necessary. */
struct finding *findings_add_named(struct findings *list, enum finding_id id, const char *member,
	size_t n, const char *detail, const char *name);
/* Adds one that has only its texts. Copies the strings, without what a terminal would not print. */
struct finding *findings_add_copy(struct findings *list, const char *id, enum finding_level level,
	const char *member, const char *text, const char *remedy, const char *command);
/* Adds a finding of another list, with its parts. */
struct finding *findings_add_clone(struct findings *list, const struct finding *finding);
/* Gives a copy the parts that came with its text, and copies them. They are ignored unless this release's row makes that
 * text of them, because a later release may have reworded the row. */
void finding_adopt_parts(struct finding *finding, const struct shared_parts *parts);
/* Replaces the sentence of the row. The template is not copied. */
void finding_set_sentence(struct finding *finding, const char *sentence);
/* Replaces the remedy of the row by one that names the member of the finding. */
void finding_set_local_remedy(struct finding *finding, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Says in the text that the finding is only the last known state. */
void finding_set_stale(struct finding *finding);
/* Continues the sentence with what may have the value of an attribute. The quote begins with its punctuation. */
void finding_set_quote(struct finding *finding, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* True: both have parts, and their sentences differ only in the member. */
bool findings_are_alike(const struct finding *a, const struct finding *b);
/* Returns the sentence for so many members, without its quote. The finding must have parts. The caller frees the result. */
char *finding_plural(const struct finding *finding, size_t members);
/* Adds the findings of all rows of this scope. */
void findings_decide(const struct facts *facts, enum finding_scope scope, struct findings *list);
/* Marks those that status.silence names, replaces consequences by their causes, withholds remedies that can't work now,
 * and sorts: the worst first, silenced ones last. */
void findings_finish(struct findings *list, const char *silence);
void findings_done(struct findings *list);

/* silence: ids with blanks or commas between them, or NULL. */
bool findings_is_silenced(const char *silence, const char *id);
/* -EINVAL: why names the first id that is unknown or cannot be silenced. The id of a retired finding is accepted. */
int findings_check_silence(const char *silence, struct err *why);

/* Appends the table for docs/reference/findings.md. */
[[nodiscard]] int findings_print_markdown(struct buf *b);

#endif

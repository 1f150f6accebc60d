/*
 * The built-in table of attributes, attributes.def: their names, values and purpose. It decides how a value is stored. Commands
 * also accept what the members' confluents list (expression/catalog.h).
 *
 * Any name can be stored that matches [A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)* and has at most ATTRIBUTE_NAME_MAX bytes. It is built in
 * if it is in the table, if it begins with `custom.`, or if it is a named form of an attribute in the table that allows it:
 * net.eth0.switch for net.switch. Any other is a secret after `secret.`, a hash after `crypted.`, and otherwise a text.
 */
#ifndef EXPRESSION_ATTRIBUTE_H
#define EXPRESSION_ATTRIBUTE_H

#include <stddef.h>

#include "base/err.h"

#define ATTRIBUTE_NAME_MAX    255
#define ATTRIBUTE_VALUE_MAX   ((size_t)256 << 10) /* bytes of one value; more is refused */
#define ATTRIBUTE_HASH_MAX    4096
#define ATTRIBUTE_PATTERN_MAX 1024 /* bytes of a pattern; a longer one matches nothing */

enum attribute_kind {
	ATTRIBUTE_TEXT,	     /* any text; an expression if it has {fields} */
	ATTRIBUTE_BOOLEAN,   /* stored as "true" or "false" */
	ATTRIBUTE_INTEGER,   /* id.index: assigned by the agent, cannot be set */
	ATTRIBUTE_LIST,	     /* groups, nodes */
	ATTRIBUTE_SECRET,    /* encrypted; members can decrypt it */
	ATTRIBUTE_HASH,	     /* crypted.*: stored as a salted hash */
	ATTRIBUTE_NODERANGE, /* the group attribute of that name */
};

/* The values that a TEXT accepts. */
enum attribute_values {
	ATTRIBUTE_ANY,
	ATTRIBUTE_ONE_OF,  /* a word that matches one of `accepted`, or nothing */
	ATTRIBUTE_SOME_OF, /* such words with commas between them */
	ATTRIBUTE_KEYS_OF, /* key=value with commas between them; the keys match */
	ATTRIBUTE_USUALLY, /* any text; one that is not in `accepted` gets a note */
};

struct attribute {
	const char *name;
	enum attribute_kind kind;
	enum attribute_values values;
	const char *accepted; /* shell patterns with blanks between them; NULL with ANY */
	bool on_node, on_group;
	bool expression;     /* may have {fields} */
	bool named;	     /* allows a name within: net.eth0.switch */
	bool state, learned; /* see attributes.def */
	const char *acts_as; /* the value that an unset attribute acts as; NULL: none */
	const char *help;
};

/* The row by which a name is stored. NULL: it is malformed, an alias, or a misspelling of a hidden attribute.
 * custom.nodesecret.* is found in any case of letters, so that no secret is taken for an ordinary attribute. */
const struct attribute *attribute_find(const char *name);
bool attribute_is_built_in(const char *name);
/* Returns net.switch for net.eth0.switch, and a name with fewer parts unchanged. The name must be valid. */
const char *attribute_general_name(const char *name, char dst[ATTRIBUTE_NAME_MAX + 1]);
/* The name for an alias (hardwaremanagement.manager for bmc), or the name itself. */
const char *attribute_unalias(const char *name);
/* The i-th row, in code point order of names; NULL behind the last. */
const struct attribute *attribute_at(size_t i);
/* " (did you mean location.u?)" for a mistyped name, or "" if no name is similar. Returns hint. */
#define ATTRIBUTE_HINT_MAX 96
const char *attribute_hint(const char *typed, char hint[ATTRIBUTE_HINT_MAX]);
bool attribute_name_valid(const char *name);
/* The attribute with a hidden value that the name may mean, because it differs only in the case of
 * letters or in blanks around it, or is an alias. Returns new text; NULL: there is none, or name is exactly it. */
char *attribute_hidden_meant(const char *name);
/* Is its value never shown? */
bool attribute_hidden(const struct attribute *attribute);
/* True for collective.manager and for what deployments write. */
bool attribute_is_state(const char *name);
/* False for what `dump --config` leaves out and its restore keeps: state, secrets, hashes and learned fingerprints. */
bool attribute_is_config(const char *name);
/* True: the value names another node, which confluent needs to work on this one: its enclosure manager, PDU or switch. */
bool attribute_refers_to_node(const char *name);
/* True: confluent recognizes a booting machine by this value, a MAC address or the UUID. */
bool attribute_identifies_node(const char *name);
/* The value of a boolean attribute that is set to this word. The words are upstream's, in any case of letters. */
bool attribute_truth(const char *value);
/* True: the row refuses values that it does not list, and therefore expressions. */
bool attribute_restricted(const struct attribute *attribute);
/* True: the text names the scheme of a hash, whichever that is, so it is not taken for a password in clear. */
bool attribute_is_hash(const char *text);
/* A note about a value that is taken although the row does not list it. New text; NULL: the value needs none. */
char *attribute_note(const struct attribute *attribute, const char *name, const char *value);
/* -EINVAL: the text is too long, not UTF-8, or has a control character other than tab and newline. err does not quote the
 * text, which may be a secret. */
[[nodiscard]] int attribute_check_text(const char *value, size_t len, struct err *err);
/* The same check, and that the row accepts the value, which has no {fields}. The error has upstream's words ("Attribute
 * console.method does not accept value telnet (valid values would be ssh,ipmi,…)"). name is as typed, for the error. */
[[nodiscard]] int attribute_check_value(
	const struct attribute *attribute, const char *name, const char *value, struct err *err);
/* Does the whole name match the shell pattern, with '*', '?', [a-z] and [!a-z]? There are no escapes; a '[' without ']' is a
 * literal character. Case matters. The time is at most proportional to the product of both lengths. */
bool attribute_matches(const char *pattern, const char *name);

#endif

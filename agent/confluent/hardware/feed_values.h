/*
 * struct feed_values: attributes of one node, as the program on this server is to have them or has them. They are flat:
 * what the node inherits is its own, and expressions are evaluated.
 *
 * Two attributes are marks that only this module sets. They tell an agent that was restarted how far the feeding got:
 *
 *     custom.fed          a checksum of the secrets, as they are in etcd: the program never shows them
 *     custom.kept.NAME    "1": the database has this pinned key, so the program need not be asked for it
 *
 * Texts may be secrets. feed_values_done() and feed_values_forget() overwrite them.
 */
#ifndef HARDWARE_FEED_VALUES_H
#define HARDWARE_FEED_VALUES_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/hash.h"
#include "base/macros.h"
#include "model/db_table.h"
#include "wire/json.h"

struct db;

#define FEED_MARK	    "custom.fed"
#define FEED_KEPT	    "custom.kept."
#define FEED_CONSOLE	    "console.method"
#define FEED_ATTRIBUTES_MAX 4096 /* of one node that the program sends; more are ignored */

/* feed_value.shown: the program does not have the value, although it was sent. */
#define FEED_ABSENT UINT64_C(1)

/* Names of attributes, which the values of all nodes share. Free all values before the table. */
struct feed_names {
	struct table table;
	struct hash_key key; /* random; also for hashes of values */
};

struct feed_value {
	struct feed_name *name;
	char *text;	/* NULL: forgotten, or the program does not show it */
	uint64_t hash;	/* of the text; 0: the program has one that is not known */
	uint64_t shown; /* of another text in which the program shows it; 0: none */
	bool sent;	/* since the attributes were last read */
	bool cleared;	/* likewise: the program should not have it any more */
	bool own;	/* the program sets it by itself, and may keep it */
	bool hidden;	/* the program does not show it */
	bool number;	/* a JSON number */
	bool boolean;	/* a JSON boolean */
};

/* Sorted by name (strcmp()). */
struct feed_values {
	struct feed_value *at;
	size_t n;
};

const char *feed_value_name(const struct feed_value *value);
struct feed_value *feed_values_find(const struct feed_values *values, const char *name);
/* Adds a value, or replaces the one of that name. text NULL: the program does not show it. Returns it; it is valid until the
 * next change. */
struct feed_value *feed_values_set(
	struct feed_values *values, struct feed_names *names, const char *name, const char *text);
void feed_values_remove(
	struct feed_values *values, struct feed_names *names, struct feed_value *value);
void feed_values_forget(struct feed_values *values);
void feed_values_done(struct feed_values *values, struct feed_names *names);

/* ---- from the database ---- */

struct feed_source {
	const struct db *db;
	/* Opens the secret at this key of etcd; the caller wipes and frees *ret. */
	int (*open)(const char *key, const char *text, size_t len, char **ret, struct err *err,
		void *arg);
	void *arg;
};

/* The attributes that the program is to have of the node. console: it may open the node's console. A secret that can't be
 * opened is left out; err then says why, and is else "". */
void feed_values_wanted(struct feed_values *ret, struct feed_names *names,
	const struct feed_source *source, uint32_t node, bool console, struct err *err);
/* Calls fn with the name of each node that this one refers to: enclosure manager, power distribution units, switches. Such a
 * node need not exist. */
void feed_each_reference(
	const struct db *db, uint32_t node, void (*fn)(const char *name, void *arg), void *arg);

/* ---- about names ---- */

/* False: it is none of ours, and the program may do with it what it likes. */
bool feed_is_fed(const char *name);
/* The program finds the value out by itself, and the database keeps it. */
bool feed_is_found(const char *name);
/* The keys of devices that the program pins at the first contact. NULL ends the list. */
extern const char *const feed_pins[];
bool feed_is_pin(const char *name);

#endif

/*
 * struct roles: what each role of confluent may request. These are confluent's own rules for Operator and Monitor, and
 * those of the site's file authorization.yaml, where the entry of a role replaces what confluent allows it:
 *
 *     allowedbyrole:
 *       Power: {retrieve: ['*'], update: ['/node*state']}
 *     deniedbyrole:
 *       Power: {update: ['/node*storage*']}
 *
 * Nothing here does I/O. A slip in the file grants less than in confluent:
 *
 * - A string in the place of a list never allows more, or denies less, than a list of it would.
 * - Denials add up, also those under a key that appears twice.
 * - The built-in ban on the accounts of BMCs holds unless a pattern of allowedbyrole spells out their path.
 * - Where confluent would fail on a malformed entry, the request is not allowed.
 */
#ifndef ACCOUNTS_ROLES_H
#define ACCOUNTS_ROLES_H

#include <stddef.h>

#include "base/err.h"
#include "wire/json.h"

#define ROLE_ADMINISTRATOR "Administrator"
#define ROLE_STUB	   "Stub" /* the user has the role of a user group */

struct roles;

/* text: the site's file; empty if there is none. -EINVAL: the error names the line. */
[[nodiscard]] int roles_parse(struct roles **ret, const char *text, size_t len, struct err *err);
void roles_free(struct roles *roles); /* NULL is fine */
/* -EINVAL: the site's file is in effect, but does not do what it seems to say. The error names the first such line. */
[[nodiscard]] int roles_check(struct roles *roles, struct err *err);
/* True: rules can allow this operation of a request. */
bool roles_know_operation(const char *operation);
/* The names of the roles that the site's file allows something, as a new array. */
json *roles_of_site(struct roles *roles);
/* True: a pattern of allowedbyrole, or of deniedbyrole, matches. Administrator is not special here. */
bool roles_allow(struct roles *roles, const char *role, const char *operation, const char *path);
bool roles_deny(struct roles *roles, const char *role, const char *operation, const char *path);
/* As Python's fnmatch: '*' also matches '/', and there are neither escapes nor classes of characters. */
bool roles_match(const char *pattern, const char *path);

#endif

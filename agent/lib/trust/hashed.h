/*
 * One-way hashes of passwords. The database keeps only the hashes of the crypted.* attributes.
 *
 * crypted.grubpassword is hashed for the boot loader: "grub.pbkdf2.sha512.10000." SALT "." HASH,
 * with 64 bytes each in upper-case hexadecimal, as grub-mkpasswd-pbkdf2 prints it. All others are
 * hashed as for /etc/shadow: SHA-512 crypt, "$6$" SALT "$" HASH (crypt(5)).
 */
#ifndef TRUST_HASHED_H
#define TRUST_HASHED_H

#include "base/err.h"

#define HASHED_VALUE_MAX 511 /* bytes of a password; the limit of crypt(3) */
#define HASHED_TEXT_MAX	 383 /* bytes of a hash */

/* Hashes a password with a new random salt; the caller frees *ret. attribute: the full name.
 * Computes for some milliseconds, and may run on a worker thread. -EINVAL: the value is empty, so
 * that anybody could log in with it. -EMSGSIZE: longer than HASHED_VALUE_MAX. No error quotes the
 * value. */
[[nodiscard]] int hashed_make(
	const char *attribute, const char *value, char **ret, struct err *err);

/* True when this attribute is hashed for the boot loader. */
bool hashed_for_grub(const char *attribute);

/* True when the text is a complete hash, in GRUB's form or in a form of crypt(5) that is still
 * secure ($5$, $6$, $7$, $y$, $gy$, $2b$ and its predecessors). For values that the user has hashed
 * already. */
bool hashed_looks_like(const char *text);

#endif

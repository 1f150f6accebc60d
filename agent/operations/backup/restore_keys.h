/*
 * struct restore_keys: the keys.json of a backup, which decrypts the secrets in its main.json. Two programs write
 * such files: `collective dump` (trust/keyset.h) and confluentdbutil (trust/confluent_keys.h). Only those of
 * `collective dump` have a member `collective`, with the id of the collective. {"bundle":TEXT}, the file
 * cfg/collective of a member, does as well.
 */
#ifndef COMMAND_RESTORE_KEYS_H
#define COMMAND_RESTORE_KEYS_H

#include <stddef.h>

#include "base/err.h"
#include "wire/json.h"

struct keyset;
struct restore_keys;

/* Copies its arguments; password may be NULL. Call restore_keys_unlock() next. -EINVAL: the object is no
 * keys.json. */
[[nodiscard]] int restore_keys_new(
	struct restore_keys **ret, const json *keys, const char *password, struct err *err);
/* Takes the set; the keys are unlocked. */
struct restore_keys *restore_keys_of_keyset(struct keyset *set);
/* Wipes the keys and the password; NULL is fine. */
void restore_keys_free(struct restore_keys *keys);

/* Decrypts the keys with the password. Deriving a key from it can take seconds, so call this on a worker thread.
 * -EACCES: the password is wrong or missing. -EINVAL: the keys have an unknown form. */
[[nodiscard]] int restore_keys_unlock(struct restore_keys *keys, struct err *err);

/* True: confluentdbutil has written the keys. */
bool restore_keys_of_confluent(const struct restore_keys *keys);
/* True: they open what is sealed with the collective key of this id. */
bool restore_keys_have(const struct restore_keys *keys, const char *id);
/* Decrypts a value of the backup. etcd_key: the key that the value belongs to. *ret is new and NUL-terminated; the
 * caller wipes it. */
[[nodiscard]] int restore_keys_open(const struct restore_keys *keys, const char *etcd_key,
	const char *text, char **ret, size_t *ret_len, struct err *err);

#endif

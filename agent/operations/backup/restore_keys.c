#include "config.h"
#include "backup/restore_keys.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "trust/confluent_keys.h"
#include "trust/keyset.h"

struct restore_keys {
	/* As in the file, encrypted or not. */
	char *collective;   /* NULL: confluentdbutil's */
	char *cryptkey;	    /* secret */
	char *integritykey; /* NULL: none; secret */
	char *password;	    /* NULL: none; secret */
	char *bundle;	    /* in place of all of them; secret */
	/* One of these is set once the keys are unlocked. */
	struct keyset *own;
	struct confluent_keys *confluent;
};

int restore_keys_new(
	struct restore_keys **ret, const json *keys, const char *password, struct err *err)
{
	const char *collective, *cryptkey, *integritykey;
	const char *bundle = json_text(json_get(keys, "bundle"));
	int rc = json_str_or(keys, "collective", NULL, &collective, err);

	if (bundle) {
		*ret = xcalloc(1, sizeof(**ret));
		(*ret)->bundle = xstrdup(bundle);
		return 0;
	}
	if (rc == 0)
		rc = json_str(keys, "cryptkey", &cryptkey, err);
	if (rc == 0)
		rc = json_str_or(keys, "integritykey", NULL, &integritykey, err);
	if (rc < 0)
		return err_wrap(err, rc, "keys.json");
	*ret = xcalloc(1, sizeof(**ret));
	(*ret)->collective = xstrdup_null(collective);
	(*ret)->cryptkey = xstrdup(cryptkey);
	(*ret)->integritykey = xstrdup_null(integritykey);
	(*ret)->password = xstrdup_null(password);
	return 0;
}

struct restore_keys *restore_keys_of_keyset(struct keyset *set)
{
	struct restore_keys *keys = xcalloc(1, sizeof(*keys));

	keys->own = set;
	return keys;
}

void restore_keys_free(struct restore_keys *keys)
{
	if (!keys)
		return;
	free(keys->collective);
	secret_free(keys->cryptkey);
	secret_free(keys->integritykey);
	secret_free(keys->password);
	secret_free(keys->bundle);
	keyset_free(keys->own);
	confluent_keys_free(keys->confluent);
	free(keys);
}

bool restore_keys_of_confluent(const struct restore_keys *keys)
{
	return keys->confluent;
}

bool restore_keys_have(const struct restore_keys *keys, const char *id)
{
	return keys->own && keyset_has(keys->own, id);
}

static int unlock_bundle(struct restore_keys *keys, struct err *err)
{
	CLEANUP(bundle_freep) struct bundle *bundle = NULL;
	int rc = bundle_parse(&bundle, keys->bundle, strlen(keys->bundle), err);

	if (rc < 0)
		return err_wrap(err, rc, "the --keys file");
	return keyset_of_bundle(bundle, &keys->own, err);
}

/* For backups of release 0.1.0, which took the byte-order mark of a password file as a part of the password. */
static int unlock_with_mark(struct restore_keys *keys)
{
	CLEANUP(secret_freep) char *marked = xasprintf("\xef\xbb\xbf%s", keys->password);
	struct err unused;

	return keyset_unlock(keys->collective, keys->cryptkey, marked, &keys->own, &unused);
}

int restore_keys_unlock(struct restore_keys *keys, struct err *err)
{
	if (keys->bundle)
		return unlock_bundle(keys, err);
	if (keys->collective) {
		int rc = keyset_unlock(
			keys->collective, keys->cryptkey, keys->password, &keys->own, err);

		return rc == -EACCES && keys->password && unlock_with_mark(keys) == 0 ? 0 : rc;
	}
	return confluent_keys_unlock(
		keys->cryptkey, keys->integritykey, keys->password, &keys->confluent, err);
}

int restore_keys_open(const struct restore_keys *keys, const char *etcd_key, const char *text,
	char **ret, size_t *ret_len, struct err *err)
{
	if (keys->confluent)
		return confluent_keys_open(keys->confluent, text, ret, ret_len, err);
	return keyset_open(keys->own, etcd_key, text, strlen(text), ret, ret_len, err);
}

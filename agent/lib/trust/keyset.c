/*
 * A wrong password and a changed text cannot be told apart, so both lead to the same error
 * (-EACCES). No error quotes a key or a password.
 */
#include "config.h"
#include "trust/keyset.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include <openssl/evp.h>
#include <openssl/rand.h>

#include "base/b64.h"
#include "base/buf.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "trust/ossl.h"

#define OPEN	 "*unencrypted:"
#define LABEL	 "collective 1 backup keys"
#define ID_BYTES (SEAL_KEY_ID_LEN / 2)
#define ENTRY	 (ID_BYTES + KDF_KEY_LEN)
#define RAW_MAX	 ((size_t)KEYSET_KEYS_MAX * ENTRY)
#define SALT_LEN 16
#define PARTS	 4

struct keyset {
	char *collective;
	size_t n;
	unsigned char keys[KEYSET_KEYS_MAX][ENTRY]; /* the id's bytes, then the key */
};

int keyset_of_bundle(const struct bundle *bundle, struct keyset **ret, struct err *err)
{
	CLEANUP(keyset_freep) struct keyset *set = xcalloc(1, sizeof(*set));

	set->collective = xstrdup(bundle->id);
	for (size_t i = 0; i < bundle_key_count(bundle) && i < KEYSET_KEYS_MAX; i++) {
		const unsigned char *key = bundle_key_at(bundle, i);
		char id[SEAL_KEY_ID_LEN + 1];
		int rc = seal_key_id(key, id, err);

		if (rc == 0)
			rc = hex_decode(id, set->keys[i], ID_BYTES);
		if (rc == 0)
			rc = kdf_collective_key(
				KDF_SEAL_KEY, key, bundle->id, set->keys[i] + ID_BYTES, err);
		if (rc < 0)
			return rc;
		set->n++;
	}
	*ret = TAKE(set);
	return 0;
}

/* NULL: the set has no key with this id. */
static const unsigned char *keyset_find(const struct keyset *set, const unsigned char id[ID_BYTES])
{
	for (size_t i = 0; i < set->n; i++) {
		if (memcmp(set->keys[i], id, ID_BYTES) == 0)
			return set->keys[i] + ID_BYTES;
	}
	return NULL;
}

void keyset_add(struct keyset *set, const struct keyset *more)
{
	if (!text_eq(set->collective, more->collective))
		return;
	for (size_t i = 0; i < more->n && set->n < KEYSET_KEYS_MAX; i++) {
		if (!keyset_find(set, more->keys[i]))
			memcpy(set->keys[set->n++], more->keys[i], ENTRY);
	}
}

bool keyset_has(const struct keyset *set, const char *id)
{
	unsigned char wanted[ID_BYTES];

	return hex_decode(id, wanted, ID_BYTES) == 0 && keyset_find(set, wanted);
}

void keyset_free(struct keyset *set)
{
	if (!set)
		return;
	free(set->collective);
	mem_wipe(set, sizeof(*set));
	free(set);
}

/* ---- with a password ---- */

static int keyset_stretch(const char *password, const unsigned char *salt, int rounds,
	unsigned char ret[KDF_KEY_LEN], struct err *err)
{
	if (PKCS5_PBKDF2_HMAC(password, (int)strlen(password), salt, SALT_LEN, rounds, EVP_sha256(),
		    KDF_KEY_LEN, ret) != 1)
		return ossl_error(err, -EIO, "cannot derive a key from the password");
	return 0;
}

/* The data that is authenticated but not encrypted. */
static int associated_data(
	struct buf *b, const char *collective, const unsigned char *salt, int rounds)
{
	int rc = buf_add(b, LABEL, sizeof(LABEL));

	if (rc == 0)
		rc = buf_add(b, collective, strlen(collective) + 1);
	if (rc == 0)
		rc = buf_add(b, salt, SALT_LEN);
	return rc == 0 ? buf_printf(b, "%d", rounds) : rc;
}

static int check_password(const char *password, struct err *err)
{
	if (!*password)
		return err_set(err, -EINVAL, "the password is empty");
	if (strlen(password) > KEYSET_PASSWORD_MAX)
		return err_set(
			err, -EINVAL, "the password is longer than %d bytes", KEYSET_PASSWORD_MAX);
	return 0;
}

static int keyset_lock_with_password(
	const struct keyset *set, const char *password, char **ret_text, struct err *err)
{
	CLEANUP(buf_done) struct buf aad = BUF_INIT(512);
	CLEANUP(freep) char *salt_text = NULL;
	CLEANUP(freep) char *nonce_text = NULL;
	CLEANUP(freep) char *sealed_text = NULL;
	unsigned char key[KDF_KEY_LEN], salt[SALT_LEN], nonce[OSSL_NONCE_LEN];
	unsigned char sealed[RAW_MAX + OSSL_TAG_LEN];
	size_t len = set->n * ENTRY;
	int rc = check_password(password, err);

	if (rc < 0)
		return rc;
	if (RAND_bytes(salt, SALT_LEN) != 1 || RAND_bytes(nonce, OSSL_NONCE_LEN) != 1)
		return ossl_error(err, -EIO, "cannot get random bytes");
	if (associated_data(&aad, set->collective, salt, KEYSET_ROUNDS) < 0)
		return err_set(err, -EINVAL, "the collective id is too long");
	rc = keyset_stretch(password, salt, KEYSET_ROUNDS, key, err);
	if (rc == 0)
		rc = ossl_encrypt(key, nonce, &aad, set->keys, len, sealed, err);
	mem_wipe(key, sizeof(key));
	if (rc < 0)
		return rc;
	salt_text = b64_encode(salt, SALT_LEN);
	nonce_text = b64_encode(nonce, OSSL_NONCE_LEN);
	sealed_text = b64_encode(sealed, len + OSSL_TAG_LEN);
	*ret_text = xasprintf("%s!%s!%s!%d", salt_text, nonce_text, sealed_text, KEYSET_ROUNDS);
	return 0;
}

int keyset_lock(const struct keyset *set, const char *password, char **ret_text, struct err *err)
{
	char *coded;

	if (password)
		return keyset_lock_with_password(set, password, ret_text, err);
	coded = b64_encode(set->keys, set->n * ENTRY);
	*ret_text = xasprintf("%s%s", OPEN, coded);
	secret_free(coded);
	return 0;
}

/* ---- reading ---- */

static int keyset_bad_text(struct err *err)
{
	return err_set(err, -EINVAL, "the keys are in an unrecognized format");
}

static int keyset_fill(struct keyset *set, const unsigned char *raw, size_t len, struct err *err)
{
	if (len == 0 || len % ENTRY != 0 || len > RAW_MAX)
		return keyset_bad_text(err);
	memcpy(set->keys, raw, len);
	set->n = len / ENTRY;
	return 0;
}

struct parts {
	struct buf at[PARTS - 1];
	int rounds;
};

static void parts_done(struct parts *parts)
{
	for (size_t i = 0; i < PARTS - 1; i++)
		buf_done(&parts->at[i]);
}

static int keyset_split(const char *text, struct parts *ret, struct err *err)
{
	static const size_t least[] = {SALT_LEN, OSSL_NONCE_LEN, OSSL_TAG_LEN + ENTRY};
	static const size_t most[] = {SALT_LEN, OSSL_NONCE_LEN, OSSL_TAG_LEN + RAW_MAX};
	int64_t rounds;

	for (size_t i = 0; i < PARTS - 1; i++) {
		const char *end = strchr(text, '!');

		buf_init(&ret->at[i], most[i] + 2);
		if (!end || b64_decode(text, (size_t)(end - text), &ret->at[i]) < 0 ||
			ret->at[i].len < least[i] || ret->at[i].len > most[i])
			return keyset_bad_text(err);
		text = end + 1;
	}
	if (num_i64(text, &rounds) < 0)
		return keyset_bad_text(err);
	if (rounds < KEYSET_ROUNDS_MIN || rounds > KEYSET_ROUNDS_MAX)
		return err_set(err, -EINVAL,
			"the keys specify %" PRId64 " rounds of PBKDF2; %d to %d are accepted",
			rounds, KEYSET_ROUNDS_MIN, KEYSET_ROUNDS_MAX);
	ret->rounds = (int)rounds;
	return 0;
}

static int keyset_do_unlock(
	struct keyset *set, const char *text, const char *password, struct err *err)
{
	CLEANUP(parts_done) struct parts parts = {.rounds = 0};
	CLEANUP(buf_done) struct buf aad = BUF_INIT(512);
	unsigned char key[KDF_KEY_LEN], raw[RAW_MAX];
	unsigned char *salt, *sealed;
	size_t len;
	int rc = keyset_split(text, &parts, err);

	if (rc < 0)
		return rc;
	if (!password)
		return err_set(err, -EACCES, "the keys are protected by a password");
	rc = check_password(password, err);
	if (rc < 0)
		return rc;
	salt = (unsigned char *)parts.at[0].data;
	sealed = (unsigned char *)parts.at[2].data;
	len = parts.at[2].len - OSSL_TAG_LEN;
	if (associated_data(&aad, set->collective, salt, parts.rounds) < 0)
		return keyset_bad_text(err);
	rc = keyset_stretch(password, salt, parts.rounds, key, err);
	if (rc == 0)
		rc = ossl_decrypt(
			key, (unsigned char *)parts.at[1].data, &aad, sealed, len, raw, err);
	if (rc == -EBADMSG)
		rc = err_set(err, -EACCES, "wrong password, or keys.json is damaged");
	if (rc == 0)
		rc = keyset_fill(set, raw, len, err);
	mem_wipe(key, sizeof(key));
	mem_wipe(raw, sizeof(raw));
	return rc;
}

int keyset_unlock(const char *collective, const char *text, const char *password,
	struct keyset **ret, struct err *err)
{
	CLEANUP(keyset_freep) struct keyset *set = xcalloc(1, sizeof(*set));
	CLEANUP(buf_wipe) struct buf raw = BUF_INIT(RAW_MAX + 2);
	const char *open = text_after(text, OPEN);
	int rc;

	if (!bundle_id_valid(collective) || strlen(text) > KEYSET_TEXT_MAX)
		return keyset_bad_text(err);
	set->collective = xstrdup(collective);
	if (!open)
		rc = keyset_do_unlock(set, text, password, err);
	else if (b64_decode(open, strlen(open), &raw) < 0)
		rc = keyset_bad_text(err);
	else
		rc = keyset_fill(set, (unsigned char *)raw.data, raw.len, err);
	if (rc == 0)
		*ret = TAKE(set);
	return rc;
}

int keyset_open(const struct keyset *set, const char *etcd_key, const char *text, size_t len,
	char **ret, size_t *ret_len, struct err *err)
{
	char id[SEAL_KEY_ID_LEN + 1];
	unsigned char wanted[ID_BYTES];
	const unsigned char *key;

	if (!seal_key_of(text, len, id) || hex_decode(id, wanted, ID_BYTES) < 0)
		return err_set(err, -EINVAL, "not a sealed value");
	key = keyset_find(set, wanted);
	if (key)
		return seal_open_with(key, set->collective, etcd_key, text, len, ret, ret_len, err);
	return err_set(err, -ENOKEY,
		"it is sealed with the collective key %s, which is not in this backup", id);
}

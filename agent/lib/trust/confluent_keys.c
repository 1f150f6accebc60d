/*
 * A text is split at each '!', and the number of parts tells GCM from CBC with HMAC. A protected
 * key is such a text after a salt. The password is stretched with PBKDF2 twice, which gives one key
 * to decrypt with and one for the HMAC.
 *
 * A changed text and one that was encrypted with another key cannot be told apart, so they lead to
 * the same error. No error quotes a key, a password or a secret.
 */
#include "config.h"
#include "trust/confluent_keys.h"

#include <errno.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include "base/b64.h"
#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "trust/kdf.h"
#include "trust/keyset.h"
#include "trust/ossl.h"
#include "trust/seal.h"

#define OPEN	      "*unencrypted:"
#define ROUNDS	      50000
#define STRETCHED_LEN 32 /* half of it decrypts, half of it authenticates */
#define KEY_MAX	      64
#define SALT_MAX      64
#define NONCE_LEN     12
#define TAG_LEN	      16
#define IV_LEN	      16
#define GCM_VERSION   2 /* of the form with GCM */

struct key {
	unsigned char data[KEY_MAX];
	size_t len; /* 0: there is none */
};

struct confluent_keys {
	struct key crypt, integrity;
};

void confluent_keys_free(struct confluent_keys *keys)
{
	if (!keys)
		return;
	mem_wipe(keys, sizeof(*keys));
	free(keys);
}

/* ---- the parts of a text ---- */

struct sealed {
	struct buf nonce, text, tag, version; /* version empty: CBC and HMAC */
};

static void sealed_done(struct sealed *s)
{
	buf_done(&s->nonce);
	buf_done(&s->text);
	buf_done(&s->tag);
	buf_done(&s->version);
}

/* Decodes the part up to the next '!' or the end, and moves *text past it. */
static int next_part(const char **text, size_t max, struct buf *ret)
{
	size_t len = strcspn(*text, "!");

	buf_init(ret, max + 2);
	if (b64_decode(*text, len, ret) < 0 || ret->len > max)
		return -EINVAL;
	*text += len;
	if (**text == '!')
		(*text)++;
	return 0;
}

static bool sealed_parse(const char *text, size_t max, struct sealed *ret)
{
	bool gcm;

	*ret = (struct sealed){.nonce = BUF_INIT(0)};
	if (next_part(&text, IV_LEN, &ret->nonce) < 0 || next_part(&text, max, &ret->text) < 0 ||
		next_part(&text, KDF_HMAC_LEN, &ret->tag) < 0 ||
		next_part(&text, 1, &ret->version) < 0 || *text)
		return false;
	gcm = ret->version.len == 1;
	return ret->nonce.len == (gcm ? NONCE_LEN : IV_LEN) &&
	       ret->tag.len == (gcm ? TAG_LEN : KDF_HMAC_LEN) &&
	       (!gcm || *ret->version.data == GCM_VERSION);
}

/* ---- opening ---- */

static const EVP_CIPHER *cipher_of(size_t key_len, bool gcm)
{
	switch (key_len) {
	case 16:
		return gcm ? EVP_aes_128_gcm() : EVP_aes_128_cbc();
	case 24:
		return gcm ? EVP_aes_192_gcm() : EVP_aes_192_cbc();
	case 32:
		return gcm ? EVP_aes_256_gcm() : EVP_aes_256_cbc();
	default:
		return NULL;
	}
}

static bool hmac_is(const struct key *key, const struct buf *data, const struct buf *expected)
{
	unsigned char hmac[KDF_HMAC_LEN];

	return kdf_hmac(key->data, key->len, buf_cstr(data), data->len, hmac, NULL) == 0 &&
	       mem_equal_const(hmac, expected->data, KDF_HMAC_LEN);
}

/* The oldest releases did not authenticate the IV. */
static bool is_authentic(const struct key *key, const struct sealed *s)
{
	CLEANUP(buf_done) struct buf data = BUF_INIT(s->text.len + s->nonce.len + 1);

	if (buf_add(&data, s->text.data, s->text.len) < 0)
		return false;
	return hmac_is(key, &data, &s->tag) ||
	       (buf_add(&data, s->nonce.data, s->nonce.len) == 0 && hmac_is(key, &data, &s->tag));
}

static bool confluent_keys_decrypt(const struct key *key, const struct sealed *s, struct buf *ret)
{
	CLEANUP(EVP_CIPHER_CTX_freep) EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	bool gcm = s->version.len > 0;
	const EVP_CIPHER *cipher = cipher_of(key->len, gcm);
	unsigned char *out = buf_reserve(ret, s->text.len + EVP_MAX_BLOCK_LENGTH);
	int len = 0, rest = 0;

	if (!ctx || !cipher || !out ||
		!EVP_DecryptInit_ex2(
			ctx, cipher, key->data, (const unsigned char *)s->nonce.data, NULL) ||
		!EVP_DecryptUpdate(ctx, out, &len, (const unsigned char *)buf_cstr(&s->text),
			(int)s->text.len) ||
		(gcm && !EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, TAG_LEN, s->tag.data)) ||
		EVP_DecryptFinal_ex(ctx, out + len, &rest) <= 0)
		return false;
	ret->len += (size_t)(len + rest);
	ret->data[ret->len] = '\0';
	return true;
}

/* False: the text was changed, or encrypted with another key. */
static bool sealed_open(
	const struct key *key, const struct key *integrity, const struct sealed *s, struct buf *ret)
{
	if (s->version.len == 0 && !is_authentic(integrity, s))
		return false;
	return confluent_keys_decrypt(key, s, ret);
}

int confluent_keys_open(const struct confluent_keys *keys, const char *text, char **ret,
	size_t *ret_len, struct err *err)
{
	CLEANUP(sealed_done) struct sealed s;
	CLEANUP(buf_wipe) struct buf clear = BUF_INIT(SEAL_VALUE_MAX + EVP_MAX_BLOCK_LENGTH);

	if (!sealed_parse(text, SEAL_VALUE_MAX, &s))
		return err_set(err, -EINVAL, "the secret is not in confluent's format");
	if (s.version.len == 0 && keys->integrity.len == 0)
		return err_set(err, -ENOKEY,
			"the secret is from an older release, and keys.json has no integritykey to "
			"check it with");
	if (!sealed_open(&keys->crypt, &keys->integrity, &s, &clear)) {
		ERR_clear_error();
		return err_set(err, -EBADMSG,
			"the secret can't be decrypted with the keys in keys.json: they belong to "
			"another confluent installation, or the file was changed");
	}
	*ret_len = clear.len;
	*ret = buf_take(&clear);
	return 0;
}

/* ---- the keys ---- */

static int no_key(struct err *err)
{
	return err_set(err, -EINVAL, "the keys are not in confluentdbutil's format");
}

static int take_key(const struct buf *raw, struct key *ret, struct err *err)
{
	if (raw->len == 0 || raw->len > KEY_MAX)
		return no_key(err);
	memcpy(ret->data, raw->data, raw->len);
	ret->len = raw->len;
	return 0;
}

static int confluent_keys_stretch(const char *password, const struct buf *salt,
	struct key *ret_crypt, struct key *ret_integrity, struct err *err)
{
	unsigned char first[STRETCHED_LEN], second[STRETCHED_LEN];
	const unsigned char *salt_data = (const unsigned char *)salt->data;
	int rc = 0;

	if (PKCS5_PBKDF2_HMAC(password, (int)strlen(password), salt_data, (int)salt->len, ROUNDS,
		    EVP_sha256(), STRETCHED_LEN, first) != 1 ||
		PKCS5_PBKDF2_HMAC((const char *)first, STRETCHED_LEN, salt_data, (int)salt->len,
			ROUNDS, EVP_sha256(), STRETCHED_LEN, second) != 1)
		rc = ossl_error(err, -EIO, "cannot derive a key from the password");
	ret_crypt->len = ret_integrity->len = STRETCHED_LEN / 2;
	memcpy(ret_crypt->data, second, ret_crypt->len);
	memcpy(ret_integrity->data, second + ret_crypt->len, ret_integrity->len);
	mem_wipe(first, sizeof(first));
	mem_wipe(second, sizeof(second));
	return rc;
}

static int unlock_key(const char *text, const char *password, struct key *ret, struct err *err)
{
	CLEANUP(buf_done) struct buf salt = BUF_INIT(0);
	CLEANUP(sealed_done) struct sealed s = {.nonce = BUF_INIT(0)};
	CLEANUP(confluent_keys_freep) struct confluent_keys *made = xcalloc(1, sizeof(*made));
	CLEANUP(buf_wipe) struct buf raw = BUF_INIT(KEY_MAX + 2 * EVP_MAX_BLOCK_LENGTH);
	int rc;

	if (next_part(&text, SALT_MAX, &salt) < 0 || salt.len == 0 ||
		!sealed_parse(text, KEY_MAX + EVP_MAX_BLOCK_LENGTH, &s))
		return no_key(err);
	if (!password || !*password)
		return err_set(err, -EACCES, "the keys are protected by a password");
	if (strlen(password) > KEYSET_PASSWORD_MAX)
		return err_set(
			err, -EACCES, "the password is longer than %d bytes", KEYSET_PASSWORD_MAX);
	rc = confluent_keys_stretch(password, &salt, &made->crypt, &made->integrity, err);
	if (rc < 0)
		return rc;
	if (!sealed_open(&made->crypt, &made->integrity, &s, &raw)) {
		ERR_clear_error();
		return err_set(err, -EACCES, "wrong password, or keys.json is damaged");
	}
	return take_key(&raw, ret, err);
}

static int read_key(const char *text, const char *password, struct key *ret, struct err *err)
{
	const char *open = text_after(text, OPEN);
	CLEANUP(buf_wipe) struct buf raw = BUF_INIT(KEY_MAX + 2);

	if (!open)
		return unlock_key(text, password, ret, err);
	if (b64_decode(open, strlen(open), &raw) < 0)
		return no_key(err);
	return take_key(&raw, ret, err);
}

int confluent_keys_unlock(const char *crypt_key, const char *integrity_key, const char *password,
	struct confluent_keys **ret, struct err *err)
{
	CLEANUP(confluent_keys_freep) struct confluent_keys *keys = xcalloc(1, sizeof(*keys));
	int rc = read_key(crypt_key, password, &keys->crypt, err);

	if (rc == 0 && !cipher_of(keys->crypt.len, true))
		rc = no_key(err);
	if (rc == 0 && integrity_key)
		rc = read_key(integrity_key, password, &keys->integrity, err);
	if (rc == 0)
		*ret = TAKE(keys);
	return rc;
}

int confluent_keys_seal(const struct confluent_keys *keys, const char *clear, size_t len,
	char **ret, struct err *err)
{
	static const unsigned char version = GCM_VERSION;
	const struct buf associated = BUF_INIT(0);
	CLEANUP(freep) unsigned char *sealed = xmalloc(len + TAG_LEN);
	unsigned char nonce[NONCE_LEN];
	char *parts[4];
	int rc;

	if (keys->crypt.len != KDF_KEY_LEN)
		return err_set(err, -EINVAL, "confluent's key must have %d bytes", KDF_KEY_LEN);
	if (RAND_bytes(nonce, sizeof(nonce)) != 1)
		return ossl_error(err, -EIO, "cannot get random bytes");
	rc = ossl_encrypt(keys->crypt.data, nonce, &associated, (const unsigned char *)clear, len,
		sealed, err);
	if (rc < 0)
		return rc;
	parts[0] = b64_encode(nonce, sizeof(nonce));
	parts[1] = b64_encode(sealed, len);
	parts[2] = b64_encode(sealed + len, TAG_LEN);
	parts[3] = b64_encode(&version, 1);
	*ret = xasprintf("%s!%s!%s!%s", parts[0], parts[1], parts[2], parts[3]);
	for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
		free(parts[i]);
	return 0;
}

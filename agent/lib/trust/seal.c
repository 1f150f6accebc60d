/*
 * The associated data are a fixed label, the collective id, the key id and the etcd key. Each but
 * the last one is followed by a NUL, so that different places never have the same bytes. No error
 * quotes a value.
 */
#include "config.h"
#include "trust/seal.h"

#include <errno.h>
#include <stdint.h>
#include <string.h>

#include <openssl/rand.h>

#include "base/b64.h"
#include "base/buf.h"
#include "base/mem.h"
#include "trust/bundle.h"
#include "trust/ossl.h"

#define MAGIC	   "sealed:1:"
#define HEAD_LEN   (sizeof(MAGIC) - 1 + SEAL_KEY_ID_LEN + 1) /* with the second colon */
#define LABEL	   "collective 1 sealed value"
#define PLACE_MAX  4096 /* bytes; etcd keys of attributes are below 1 KiB */
#define ID_BYTES   (SEAL_KEY_ID_LEN / 2)
#define SEALED_MAX (OSSL_NONCE_LEN + SEAL_VALUE_MAX + OSSL_TAG_LEN)

int seal_key_id(const unsigned char collective_key[KDF_KEY_LEN], char ret[SEAL_KEY_ID_LEN + 1],
	struct err *err)
{
	unsigned char id[KDF_KEY_LEN];
	int rc = kdf_derive(KDF_KEY_ID, collective_key, KDF_KEY_LEN, NULL, 0, id, err);

	if (rc < 0)
		return rc;
	hex_write(ret, id, ID_BYTES);
	mem_wipe(id, sizeof(id));
	return 0;
}

bool seal_key_of(const char *text, size_t len, char ret[SEAL_KEY_ID_LEN + 1])
{
	const char *id = text + sizeof(MAGIC) - 1;

	if (len <= HEAD_LEN || memcmp(text, MAGIC, sizeof(MAGIC) - 1) != 0 ||
		text[HEAD_LEN - 1] != ':')
		return false;
	for (size_t i = 0; i < SEAL_KEY_ID_LEN; i++) {
		if (!((id[i] >= '0' && id[i] <= '9') || (id[i] >= 'a' && id[i] <= 'f')))
			return false;
	}
	memcpy(ret, id, SEAL_KEY_ID_LEN);
	ret[SEAL_KEY_ID_LEN] = '\0';
	return true;
}

bool seal_is_sealed(const char *text, size_t len)
{
	char id[SEAL_KEY_ID_LEN + 1];

	return seal_key_of(text, len, id) && len <= SEAL_TEXT_MAX &&
	       len - HEAD_LEN >= B64_LEN(OSSL_NONCE_LEN + OSSL_TAG_LEN) &&
	       (len - HEAD_LEN) % 4 == 0;
}

/* The associated data, which bind a value to its etcd key. */
static int seal_place_of(struct buf *place, const char *collective, const char *id,
	const char *etcd_key, struct err *err)
{
	const char *const parts[] = {LABEL, collective, id};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < ARRAY_SIZE(parts); i++)
		rc = buf_add(place, parts[i], strlen(parts[i]) + 1);
	if (rc == 0)
		rc = buf_str(place, etcd_key);
	if (rc < 0)
		return err_set(err, rc, "the key of a sealed value is longer than %d bytes",
			PLACE_MAX / 2);
	return 0;
}

int seal_value(const struct bundle *bundle, const char *etcd_key, const void *value, size_t len,
	char **ret_text, struct err *err)
{
	CLEANUP(buf_done) struct buf place = BUF_INIT(PLACE_MAX);
	CLEANUP(freep) unsigned char *sealed = NULL;
	CLEANUP(freep) char *coded = NULL;
	char id[SEAL_KEY_ID_LEN + 1];
	unsigned char key[KDF_KEY_LEN];
	int rc;

	if (len > SEAL_VALUE_MAX)
		return err_set(err, -EMSGSIZE, "the secret is longer than %zu bytes",
			(size_t)SEAL_VALUE_MAX);
	rc = seal_key_id(bundle->key, id, err);
	if (rc == 0)
		rc = seal_place_of(&place, bundle->id, id, etcd_key, err);
	if (rc < 0)
		return rc;
	sealed = xmalloc(OSSL_NONCE_LEN + len + OSSL_TAG_LEN);
	if (RAND_bytes(sealed, OSSL_NONCE_LEN) != 1)
		return ossl_error(err, -EIO, "cannot get random bytes");
	rc = kdf_collective_key(KDF_SEAL_KEY, bundle->key, bundle->id, key, err);
	if (rc == 0)
		rc = ossl_encrypt(key, sealed, &place, value, len, sealed + OSSL_NONCE_LEN, err);
	mem_wipe(key, sizeof(key));
	if (rc < 0)
		return rc;
	coded = b64_encode(sealed, OSSL_NONCE_LEN + len + OSSL_TAG_LEN);
	*ret_text = xasprintf("%s%s:%s", MAGIC, id, coded);
	return 0;
}

/* Finds the bundle's key with this id, and derives its seal key. */
static int key_by_id(const struct bundle *bundle, const char *id, unsigned char ret[KDF_KEY_LEN],
	struct err *err)
{
	for (size_t i = 0; i < bundle_key_count(bundle); i++) {
		char has[SEAL_KEY_ID_LEN + 1];
		const unsigned char *key = bundle_key_at(bundle, i);

		if (seal_key_id(key, has, NULL) == 0 && strcmp(has, id) == 0)
			return kdf_collective_key(KDF_SEAL_KEY, key, bundle->id, ret, err);
	}
	return err_set(err, -ENOKEY,
		"the value is sealed with the collective key %s, which this member does not have",
		id);
}

int seal_open_with(const unsigned char key[KDF_KEY_LEN], const char *collective,
	const char *etcd_key, const char *text, size_t len, char **ret, size_t *ret_len,
	struct err *err)
{
	CLEANUP(buf_done) struct buf place = BUF_INIT(PLACE_MAX);
	CLEANUP(buf_done) struct buf sealed = BUF_INIT(SEALED_MAX + 2);
	char id[SEAL_KEY_ID_LEN + 1];
	unsigned char *nonce;
	char *clear;
	int rc;

	if (!seal_is_sealed(text, len) || !seal_key_of(text, len, id) ||
		b64_decode(text + HEAD_LEN, len - HEAD_LEN, &sealed) < 0 ||
		sealed.len < OSSL_NONCE_LEN + OSSL_TAG_LEN || sealed.len > SEALED_MAX)
		return err_set(err, -EINVAL, "not a sealed value (set it again)");
	rc = seal_place_of(&place, collective, id, etcd_key, err);
	if (rc < 0)
		return rc;
	*ret_len = sealed.len - OSSL_NONCE_LEN - OSSL_TAG_LEN;
	clear = xcalloc(1, *ret_len + 1);
	nonce = (unsigned char *)sealed.data;
	rc = ossl_decrypt(
		key, nonce, &place, nonce + OSSL_NONCE_LEN, *ret_len, (unsigned char *)clear, err);
	if (rc == -EBADMSG)
		err_set(err, rc,
			"the sealed value can't be decrypted: it was changed, or moved here from "
			"another key (set it again)");
	if (rc < 0) {
		mem_wipe(clear, *ret_len + 1);
		free(clear);
		return rc;
	}
	*ret = clear;
	return 0;
}

int seal_open(const struct bundle *bundle, const char *etcd_key, const char *text, size_t len,
	char **ret, size_t *ret_len, struct err *err)
{
	char id[SEAL_KEY_ID_LEN + 1];
	unsigned char key[KDF_KEY_LEN];
	int rc;

	if (!seal_is_sealed(text, len) || !seal_key_of(text, len, id))
		return err_set(err, -EINVAL, "not a sealed value (set it again)");
	rc = key_by_id(bundle, id, key, err);
	if (rc < 0)
		return rc;
	rc = seal_open_with(key, bundle->id, etcd_key, text, len, ret, ret_len, err);
	mem_wipe(key, sizeof(key));
	return rc;
}

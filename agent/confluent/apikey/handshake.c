#include "config.h"
#include "apikey/handshake.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "trust/hashed.h"

enum {
	FIELD_END = 0,
	FIELD_NAME = 1,
	FIELD_NONCE = 2,
	FIELD_ECHO = 3,
	FIELD_HASH = 4,
	FIELD_HMAC = 6,
	FIELD_SEALED = 128, /* its length has two bytes */
};

/* False: the field is of another type, is empty or has a NUL. */
static bool take_text(const struct handshake *h, unsigned type, char ret[UINT8_MAX + 1])
{
	size_t len = h->field[1];

	if (h->field[0] != type || !len || memchr(h->field + 2, '\0', len))
		return false;
	memcpy(ret, h->field + 2, len);
	ret[len] = '\0';
	return true;
}

static bool is_crypt_hash(const char *text)
{
	return (text_starts(text, "$5$") || text_starts(text, "$6$")) && hashed_looks_like(text);
}

/* Takes a complete field. Returns what is wrong with it, or NULL. */
static const char *take_field(struct handshake *h)
{
	const unsigned char *data = h->field + 2;
	unsigned type = h->field[0];
	size_t len = h->field[1];

	switch (h->state) {
	case HANDSHAKE_NAME:
		return take_text(h, FIELD_NAME, h->name) ? NULL : "it sent no name";
	case HANDSHAKE_PROOF:
		h->has_hmac = type == FIELD_HMAC;
		if (h->has_hmac && len != sizeof(h->hmac))
			return "its HMAC is not HMAC-SHA-256";
		memcpy(h->hmac, data, h->has_hmac ? len : 0);
		return NULL;
	case HANDSHAKE_ECHO:
		return type == FIELD_ECHO && len == sizeof(h->nonce) &&
				       mem_equal_const(data, h->nonce, len)
			       ? NULL
			       : "it did not return the nonce";
	case HANDSHAKE_HASH:
		return take_text(h, FIELD_HASH, h->hash) && is_crypt_hash(h->hash)
			       ? NULL
			       : "its key is not a $5$ or $6$ hash";
	default:
		return NULL;
	}
}

int handshake_feed(struct handshake *h, const unsigned char *data, size_t len, struct err *err)
{
	for (size_t i = 0; i < len; i++) {
		const char *wrong;

		if (h->state == HANDSHAKE_DECISION || h->state == HANDSHAKE_COMPLETE)
			return err_set(err, -EPROTO, "it did not wait for the answer");
		h->field[h->have++] = data[i];
		if (h->have < 2 || h->have < 2 + (size_t)h->field[1])
			continue;
		h->have = 0;
		wrong = take_field(h);
		if (wrong)
			return err_set(err, -EPROTO, "%s", wrong);
		h->state++;
	}
	return 0;
}

void handshake_challenge(struct handshake *h, const unsigned char nonce[HANDSHAKE_NONCE_LEN],
	unsigned char ret[HANDSHAKE_CHALLENGE_LEN])
{
	memcpy(h->nonce, nonce, sizeof(h->nonce));
	h->state = HANDSHAKE_ECHO;
	ret[0] = FIELD_NONCE;
	ret[1] = HANDSHAKE_NONCE_LEN;
	memcpy(ret + 2, nonce, HANDSHAKE_NONCE_LEN);
	ret[2 + HANDSHAKE_NONCE_LEN] = FIELD_END;
	ret[3 + HANDSHAKE_NONCE_LEN] = 0;
}

int handshake_sealed(const char *key, struct buf *out)
{
	size_t len = strlen(key) + 1; /* the NUL is sent, too */
	const unsigned char header[] = {
		FIELD_SEALED, (unsigned char)(len >> 8), (unsigned char)len};
	int rc = len > UINT16_MAX ? -EMSGSIZE : buf_add(out, header, sizeof(header));

	return rc < 0 ? rc : buf_add(out, key, len);
}

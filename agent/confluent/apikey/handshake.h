/*
 * struct handshake: the conversation in which a node registers its API key. Pure. A field is one byte of type, one of
 * length, and the data.
 *
 *     server  the greeting
 *     node    1: its name; then 6: an HMAC of the hash below, or any other field
 *     server  2: a nonce; 0                   or the sealed key, or it closes
 *     node    3: the nonce; 4: the hash of its new key; any field
 *     server  5
 *
 * Whenever it is its turn, the server may send empty fields of type 0 first.
 */
#ifndef APIKEY_HANDSHAKE_H
#define APIKEY_HANDSHAKE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

#define HANDSHAKE_GREETING	"\xc2\xd1\x2d\xa8\x80\xd8\x6a\xba"
#define HANDSHAKE_ACCEPTED	"\x05\x00"
#define HANDSHAKE_EMPTY		"\x00\x00"
#define HANDSHAKE_NONCE_LEN	32
#define HANDSHAKE_HMAC_LEN	32
#define HANDSHAKE_CHALLENGE_LEN (HANDSHAKE_NONCE_LEN + 4)
#define HANDSHAKE_SEALED_MAX	(UINT16_MAX + 3) /* bytes of that answer */

/* What is expected next. */
enum handshake_state {
	HANDSHAKE_NAME,
	HANDSHAKE_PROOF,
	HANDSHAKE_DECISION, /* of the server: handshake_challenge(), or the end */
	HANDSHAKE_ECHO,
	HANDSHAKE_HASH,
	HANDSHAKE_END,
	HANDSHAKE_COMPLETE,
};

/* Begins as all zero. */
struct handshake {
	enum handshake_state state;
	char name[UINT8_MAX + 1]; /* any text */
	char hash[UINT8_MAX + 1]; /* SHA-256 or SHA-512 crypt */
	bool has_hmac;
	unsigned char hmac[HANDSHAKE_HMAC_LEN];
	unsigned char nonce[HANDSHAKE_NONCE_LEN];
	unsigned char field[2 + UINT8_MAX];
	size_t have; /* bytes of the field */
};

/* Takes all bytes. -EPROTO ends the conversation; so does any byte while it is the server's turn. */
[[nodiscard]] int handshake_feed(
	struct handshake *h, const unsigned char *data, size_t len, struct err *err);
/* In HANDSHAKE_DECISION: the node may go on. ret is to be sent. */
void handshake_challenge(struct handshake *h, const unsigned char nonce[HANDSHAKE_NONCE_LEN],
	unsigned char ret[HANDSHAKE_CHALLENGE_LEN]);
/* Appends the answer for a node that is not armed and has a sealed key. -EMSGSIZE: the key is too long. */
[[nodiscard]] int handshake_sealed(const char *key, struct buf *out);

#endif

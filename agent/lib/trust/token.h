/*
 * Invitation tokens: base64(NAME "@" RANDOM), with 64 to 66 random bytes, so that the base64 needs
 * no "=". The text is one word, which can be copied through a terminal, a shell or an e-mail.
 *
 * Inviter and joiner derive a pre-shared key (PSK) and its identity from all bytes of the token.
 * These include the name, so that a token can't be used for another name. The identity is sent in
 * clear. The inviter keeps only the derived pair, never the token. A token, its text and the PSK
 * are secrets: use token_wipe(), secret_free() and token_psk_wipe(). No error quotes any part of
 * them.
 */
#ifndef TRUST_TOKEN_H
#define TRUST_TOKEN_H

#include <stddef.h>

#include "base/err.h"
#include "base/name.h"
#include "trust/kdf.h"

#define TOKEN_RANDOM_MIN 64  /* bytes */
#define TOKEN_RANDOM_MAX 256 /* bytes; more than token_make() uses, for later versions */
#define TOKEN_BYTES_MAX	 (NAME_MAX_LEN + 1 + TOKEN_RANDOM_MAX)
#define TOKEN_TEXT_MAX	 ((TOKEN_BYTES_MAX + 2) / 3 * 4)

struct token {
	char name[NAME_MAX_LEN + 1];
	unsigned char bytes[TOKEN_BYTES_MAX]; /* the decoded token, including the name */
	size_t len;
};

struct token_psk {
	unsigned char identity[KDF_KEY_LEN];
	unsigned char key[KDF_KEY_LEN];
};

/* Makes a new token for a name; secret_free() *ret_text. -EINVAL: the name is invalid. ret_psk may
 * be NULL. */
[[nodiscard]] int token_make(
	const char *name, char **ret_text, struct token_psk *ret_psk, struct err *err);

/* The whole text must be a token, without blanks or line ends around it. -EINVAL: the error begins
 * with "Invalid token format: ". */
[[nodiscard]] int token_parse(const char *text, struct token *ret, struct err *err);

[[nodiscard]] int token_derive(const struct token *token, struct token_psk *ret, struct err *err);

void token_wipe(struct token *token);
void token_psk_wipe(struct token_psk *psk);

#endif

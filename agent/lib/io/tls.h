/*
 * TLS 1.3 sessions for streams (OpenSSL 3), with an external pre-shared key (psk_dhe_ke, RFC 8446
 * section 4.2.11 and RFC 9257).
 *
 * A server has a certificate. When a client offers a PSK identity, the server calls `find` for its
 * key. With a key the handshake authenticates both sides, and no certificate is used; without one
 * the handshake continues as an ordinary one with the certificate.
 *
 * A client offers one identity and key and verifies no certificate. So it must check tls_psk_used()
 * before it trusts anything that it receives.
 *
 * A member that connects to another one offers a protocol (ALPN, RFC 7301) instead of a key, and shows its
 * certificate. The server accepts any certificate then, and so does the client: the handshake proves that each side
 * has the private key, and the users of both sessions decide by the public key, tls_peer_certificate(), whether they
 * trust the other one. tls_protocol() is NULL if the server does not know the protocol.
 */
#ifndef IO_TLS_H
#define IO_TLS_H

#include <stddef.h>

#include "base/err.h"

struct tls_server; /* the server's settings, shared by all connections of a listener */
struct tls;	   /* one session */

#define TLS_PSK_MAX 64

/* Fills key (at most TLS_PSK_MAX bytes) and returns its length; 0: unknown identity. */
typedef size_t tls_find_psk_fn(const unsigned char *identity, size_t identity_len,
	unsigned char key[TLS_PSK_MAX], void *arg);

/* Certificate and key are in PEM. No tickets, no 0-RTT, no renegotiation. */
[[nodiscard]] int tls_server_new(struct tls_server **ret, const char *certificate_pem,
	const char *key_pem, tls_find_psk_fn *find, void *arg, struct err *err);
void tls_server_free(struct tls_server *server);
/* Takes clients that offer this protocol and show a certificate, besides those with a pre-shared key. protocol is not
 * copied. */
void tls_server_set_protocol(struct tls_server *server, const char *protocol);

[[nodiscard]] int tls_new_server(struct tls **ret, struct tls_server *server, struct err *err);
[[nodiscard]] int tls_new_client(struct tls **ret, const unsigned char *identity,
	size_t identity_len, const unsigned char *key, size_t key_len, struct err *err);
[[nodiscard]] int tls_new_member(struct tls **ret, const char *protocol,
	const char *certificate_pem, const char *key_pem, struct err *err);
/* For confluent's collective protocol, which also needs TLS 1.2. Both sides show a certificate, and any is accepted: see
 * tls_peer_certificate(). pem has the certificate and its key. */
[[nodiscard]] int tls_new_confluent(
	struct tls **ret, bool server, const char *pem, struct err *err);
/* For confluent's remote commands. Only the server shows a certificate, from these files; NULL: this is the client. */
[[nodiscard]] int tls_new_remote(
	struct tls **ret, const char *certificate, const char *key, struct err *err);
void tls_free(struct tls *tls);

/* Before a server's handshake: keeps those ciphers for TLS 1.2 that are in this list of OpenSSL's, and prefers its order.
 * Of TLS 1.3 it keeps the suites that encrypt like one in the list. -EINVAL: the list is invalid, or leaves nothing. */
[[nodiscard]] int tls_restrict_ciphers(struct tls *tls, const char *list, struct err *err);
/* True if the system's policy forbids TLS 1.2. It costs as much as a new session. */
bool tls_policy_needs_tls13(void);

/* After the handshake: true if the pre-shared key authenticated it. */
bool tls_psk_used(const struct tls *tls);
/* On a server: the identity that `find` was last asked for, known or not, so that the server can
 * explain why a refused key led to an ordinary handshake. NULL: the client offered none. */
const unsigned char *tls_psk_identity(const struct tls *tls, size_t *ret_len);

/* After the handshake: the protocol that both sides know, or NULL. */
const char *tls_protocol(const struct tls *tls);
/* The other side's certificate in PEM; free() *ret. -ENOENT: it has shown none. */
[[nodiscard]] int tls_peer_certificate(const struct tls *tls, char **ret, struct err *err);

#endif

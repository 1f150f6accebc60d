/*
 * A new context has the system's policy from OpenSSL's configuration. It is only narrowed here, with the exceptions that
 * docs/reference/security.md lists.
 *
 * A join has one cipher suite, FIXED_SUITE: a pre-shared key is bound to a hash (RFC 8446, 4.2.11), and with one suite the
 * key always fits the negotiated one. OpenSSL treats the key as the master key of an earlier session. psk_ke is disabled,
 * so that every connection has its own Diffie-Hellman exchange and a token that leaks later decrypts no recording.
 *
 * What can go wrong:
 * - An unknown identity is no failure: the certificate is used instead, and tls_psk_used() returns
 *   false.
 * - A known identity with a wrong key fails when the binder is checked, before anything else is
 *   computed, and has an error text of its own.
 * - A client hello may offer many identities: only the first few are looked up.
 * - SSL_read() and SSL_write() use a socket BIO, which may raise SIGPIPE: the loop ignores it.
 */
#include "config.h"
#include "io/tls.h"

#include <assert.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "io/loop.h"
#include "io/tls_io.h"

#define FIXED_SUITE	 "TLS_AES_128_GCM_SHA256"
#define CIPHER_NAMES_MAX ((size_t)64 << 10)
#define IDENTITIES_MAX	 4
#define IDENTITY_MAX	 256

static const unsigned char cipher_id[] = {0x13, 0x01}; /* RFC 8446, B.4 */

struct tls_server {
	SSL_CTX *context;
	tls_find_psk_fn *find;
	void *arg;
	const char *protocol; /* NULL: none */
};

struct tls {
	SSL *ssl;
	struct tls_server *server; /* NULL: a client */
	bool established;
	unsigned identities_seen;
	unsigned char identity[IDENTITY_MAX];
	size_t identity_len;
	unsigned char key[TLS_PSK_MAX]; /* a client's */
	size_t key_len;
	const char *protocol; /* the one that was offered, or accepted */
};

/* Reasons for which OpenSSL's text is hard to understand. */
static const struct {
	int reason;
	const char *text;
} reasons[] = {
	{SSL_R_BINDER_DOES_NOT_VERIFY, "the other side has the wrong pre-shared key"},
	{SSL_R_SSLV3_ALERT_ILLEGAL_PARAMETER, "the other side refused our pre-shared key"},
	{SSL_R_TLSV1_ALERT_DECRYPT_ERROR, "the other side refused our pre-shared key"},
	{SSL_R_WRONG_VERSION_NUMBER, "the other side does not speak TLS"},
	{SSL_R_PACKET_LENGTH_TOO_LONG, "the other side does not speak TLS"},
	{SSL_R_HTTP_REQUEST, "the other side speaks HTTP, not TLS"},
	{SSL_R_UNSUPPORTED_PROTOCOL, "the other side does not speak TLS 1.3"},
	{SSL_R_TLSV1_ALERT_PROTOCOL_VERSION, "the other side does not speak TLS 1.3"},
	{SSL_R_NO_SHARED_CIPHER, "the other side offers no cipher that the TLS policy allows"},
	{SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE,
		"the other side refused the handshake; compare the TLS policies"},
	{SSL_R_UNEXPECTED_EOF_WHILE_READING, "the other side closed the connection"},
};

static const char *reason_text(unsigned long code)
{
	const char *text;

	if (ERR_GET_LIB(code) == ERR_LIB_SSL) {
		for (size_t i = 0; i < ARRAY_SIZE(reasons); i++) {
			if (reasons[i].reason == ERR_GET_REASON(code))
				return reasons[i].text;
		}
	}
	text = ERR_reason_error_string(code);
	return text ? text : "unknown reason";
}

/* Sets the text of the oldest error in OpenSSL's queue of this thread; the later ones follow from
 * it. */
static int tls_fail(struct err *err, int rc, const char *what)
{
	unsigned long code = ERR_get_error();

	ERR_clear_error();
	return err_set(err, rc, "%s: %s", what, code ? reason_text(code) : "unknown reason");
}

static struct tls *tls_of(const SSL *ssl)
{
	struct tls *tls = SSL_get_app_data(ssl);

	assert(tls);
	return tls;
}

/* Wraps the key in a session for OpenSSL; NULL: no memory, or the suite is missing. */
static SSL_SESSION *session_of(SSL *ssl, const unsigned char *key, size_t len)
{
	const SSL_CIPHER *cipher = SSL_CIPHER_find(ssl, cipher_id);
	SSL_SESSION *session = SSL_SESSION_new();

	if (session && cipher && SSL_SESSION_set1_master_key(session, key, len) &&
		SSL_SESSION_set_cipher(session, cipher) &&
		SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION))
		return session;
	SSL_SESSION_free(session);
	return NULL;
}

/* Server: looks up the key of an offered identity. No session: the handshake continues as if no
 * identity had been offered. */
static int on_find_session(
	SSL *ssl, const unsigned char *identity, size_t len, SSL_SESSION **ret_session)
{
	struct tls *tls = tls_of(ssl);
	unsigned char key[TLS_PSK_MAX];
	size_t key_len;

	*ret_session = NULL;
	if (len > sizeof(tls->identity) || tls->identities_seen >= IDENTITIES_MAX)
		return 1;
	tls->identities_seen++;
	memcpy(tls->identity, identity, len);
	tls->identity_len = len;
	key_len = tls->server->find(identity, len, key, tls->server->arg);
	if (!key_len || key_len > sizeof(key))
		return 1;
	*ret_session = session_of(ssl, key, key_len);
	mem_wipe(key, sizeof(key));
	return *ret_session != NULL;
}

/* Client: offers the identity. OpenSSL takes over the session. */
static int on_use_session(SSL *ssl, const EVP_MD *digest, const unsigned char **ret_identity,
	size_t *ret_len, SSL_SESSION **ret_session)
{
	struct tls *tls = tls_of(ssl);

	*ret_session = NULL;
	/* digest is set in the second hello only, when the hash has been negotiated. */
	if (digest && !EVP_MD_is_a(digest, "SHA256"))
		return 1;
	*ret_session = session_of(ssl, tls->key, tls->key_len);
	if (!*ret_session)
		return 0;
	*ret_identity = tls->identity;
	*ret_len = tls->identity_len;
	return 1;
}

/* The user decides by the public key (tls_peer_certificate()), not by the issuer or the dates. */
static int on_verify(int ok UNUSED, X509_STORE_CTX *store UNUSED)
{
	return 1;
}

/* Server: called before the server decides whether to ask for a certificate. */
static int on_select_protocol(SSL *ssl, const unsigned char **ret, unsigned char *ret_len,
	const unsigned char *offered, unsigned int len, void *arg UNUSED)
{
	struct tls *tls = tls_of(ssl);
	const char *protocol = tls->server->protocol;
	size_t n = strlen(protocol);

	for (const unsigned char *at = offered; at < offered + len; at += 1 + *at) {
		if (*at != n || memcmp(at + 1, protocol, n) != 0)
			continue;
		*ret = at + 1;
		*ret_len = *at;
		tls->protocol = protocol;
		SSL_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, on_verify);
		return SSL_TLSEXT_ERR_OK;
	}
	return SSL_TLSEXT_ERR_NOACK;
}

static bool hello_has(SSL *ssl, unsigned extension)
{
	const unsigned char *data;
	size_t len;

	return SSL_client_hello_get0_ext(ssl, extension, &data, &len);
}

/* Server: called before the suite is chosen. A joiner offers a key and no protocol. */
static int on_hello(SSL *ssl, int *ret_alert, void *arg UNUSED)
{
	bool joins = hello_has(ssl, TLSEXT_TYPE_psk) &&
		     !hello_has(ssl, TLSEXT_TYPE_application_layer_protocol_negotiation);

	if (joins && !SSL_set_ciphersuites(ssl, FIXED_SUITE)) {
		*ret_alert = SSL_AD_INTERNAL_ERROR;
		return SSL_CLIENT_HELLO_ERROR;
	}
	return SSL_CLIENT_HELLO_SUCCESS;
}

static bool cipher_is_tls13(const SSL_CIPHER *cipher)
{
	return SSL_CIPHER_get_kx_nid(cipher) == NID_kx_any;
}

static bool ciphers_have(const STACK_OF(SSL_CIPHER) * ciphers, const SSL_CIPHER *cipher)
{
	for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); i++) {
		if (sk_SSL_CIPHER_value(ciphers, i) == cipher)
			return true;
	}
	return false;
}

/* Appends "NAME:" for each of the session's ciphers for TLS 1.2 that the policy allows. */
static bool tls_name_ciphers(const struct tls *tls, struct buf *names)
{
	const STACK_OF(SSL_CIPHER) *policy = SSL_CTX_get_ciphers(SSL_get_SSL_CTX(tls->ssl));
	const STACK_OF(SSL_CIPHER) *ciphers = SSL_get_ciphers(tls->ssl);

	for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); i++) {
		const SSL_CIPHER *cipher = sk_SSL_CIPHER_value(ciphers, i);

		if (cipher_is_tls13(cipher) || !ciphers_have(policy, cipher))
			continue;
		if (buf_printf(names, "%s:", SSL_CIPHER_get_name(cipher)) < 0)
			return false;
	}
	return true;
}

/* True if one of the ciphers for TLS 1.2 has the same algorithm and key length as this suite. */
static bool ciphers_encrypt_like(const STACK_OF(SSL_CIPHER) * ciphers, const SSL_CIPHER *suite)
{
	for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); i++) {
		const SSL_CIPHER *cipher = sk_SSL_CIPHER_value(ciphers, i);

		if (!cipher_is_tls13(cipher) &&
			SSL_CIPHER_get_cipher_nid(cipher) == SSL_CIPHER_get_cipher_nid(suite))
			return true;
	}
	return false;
}

/* OpenSSL applies a list only to TLS 1.2, so a client could get around it with TLS 1.3. */
static bool tls_restrict_suites(struct tls *tls)
{
	const STACK_OF(SSL_CIPHER) *ciphers = SSL_get_ciphers(tls->ssl);
	CLEANUP(buf_done) struct buf names = BUF_INIT(CIPHER_NAMES_MAX);

	for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); i++) {
		const SSL_CIPHER *suite = sk_SSL_CIPHER_value(ciphers, i);

		if (!cipher_is_tls13(suite) || !ciphers_encrypt_like(ciphers, suite))
			continue;
		if (buf_printf(&names, "%s%s", names.len ? ":" : "", SSL_CIPHER_get_name(suite)) <
			0)
			return false;
	}
	if (names.len == 0)
		return SSL_set_max_proto_version(tls->ssl, TLS1_2_VERSION);
	return SSL_set_ciphersuites(tls->ssl, buf_cstr(&names));
}

int tls_restrict_ciphers(struct tls *tls, const char *list, struct err *err)
{
	CLEANUP(buf_done) struct buf names = BUF_INIT(CIPHER_NAMES_MAX);
	int level = SSL_get_security_level(tls->ssl);
	bool ok;

	ERR_clear_error();
	if (!SSL_set_cipher_list(tls->ssl, list))
		return tls_fail(err, -EINVAL, "rejected by OpenSSL");
	/* The list may have lowered the level with @SECLEVEL. */
	if (SSL_get_security_level(tls->ssl) < level)
		SSL_set_security_level(tls->ssl, level);
	SSL_set_options(tls->ssl, SSL_OP_CIPHER_SERVER_PREFERENCE);
	ok = tls_restrict_suites(tls) && tls_name_ciphers(tls, &names);
	if (ok && names.len == 0 && SSL_get_max_proto_version(tls->ssl) == TLS1_2_VERSION)
		return err_set(
			err, -EINVAL, "the system's TLS policy allows none of confluent's ciphers");
	if (ok && names.len > 0)
		ok = SSL_set_cipher_list(tls->ssl, buf_cstr(&names));
	else if (ok)
		ok = SSL_set_min_proto_version(tls->ssl, TLS1_3_VERSION);
	return ok ? 0 : tls_fail(err, -EIO, "cannot restrict the ciphers");
}

bool tls_policy_needs_tls13(void)
{
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	bool needs = !context || SSL_CTX_get_min_proto_version(context) >= TLS1_3_VERSION ||
		     (SSL_CTX_get_options(context) & SSL_OP_NO_TLSv1_2);

	SSL_CTX_free(context);
	return needs;
}

/* Raises the policy's limits to the oldest version with which a protocol works. 0 is no limit. */
static bool context_require(SSL_CTX *context, int version)
{
	long max = SSL_CTX_get_max_proto_version(context);

	if (max && max < version && !SSL_CTX_set_max_proto_version(context, version))
		return false;
	return SSL_CTX_get_min_proto_version(context) >= version ||
	       SSL_CTX_set_min_proto_version(context, version);
}

static int context_new(SSL_CTX **ret, const SSL_METHOD *method, int min_version, struct err *err)
{
	SSL_CTX *context;

	ERR_clear_error();
	context = SSL_CTX_new(method);
	if (!context)
		return tls_fail(err, -EIO, "cannot set up TLS");
	SSL_CTX_set_options(
		context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
	SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE |
					  SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
					  SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_verify(context, SSL_VERIFY_NONE, NULL);
	if (!context_require(context, min_version) || !SSL_CTX_set_num_tickets(context, 0) ||
		!SSL_CTX_set_max_early_data(context, 0)) {
		SSL_CTX_free(context);
		return tls_fail(err, -EIO, "cannot set up TLS");
	}
	*ret = context;
	return 0;
}

/* Without this function OpenSSL would ask for the password on the terminal. */
static int on_password(char *dst UNUSED, int size UNUSED, int writing UNUSED, void *arg UNUSED)
{
	return -1;
}

static int tls_load_pair(
	SSL_CTX *context, const char *certificate_pem, const char *key_pem, struct err *err)
{
	BIO *bio = BIO_new_mem_buf(certificate_pem, -1);
	X509 *certificate = bio ? PEM_read_bio_X509(bio, NULL, on_password, NULL) : NULL;
	int ok = certificate && SSL_CTX_use_certificate(context, certificate);
	EVP_PKEY *key;

	X509_free(certificate);
	BIO_free(bio);
	if (!ok)
		return tls_fail(err, -EINVAL, "cannot use the certificate");
	bio = BIO_new_mem_buf(key_pem, -1);
	key = bio ? PEM_read_bio_PrivateKey(bio, NULL, on_password, NULL) : NULL;
	ok = key && SSL_CTX_use_PrivateKey(context, key) && SSL_CTX_check_private_key(context);
	EVP_PKEY_free(key);
	BIO_free(bio);
	return ok ? 0 : tls_fail(err, -EINVAL, "cannot use the private key");
}

int tls_server_new(struct tls_server **ret, const char *certificate_pem, const char *key_pem,
	tls_find_psk_fn *find, void *arg, struct err *err)
{
	struct tls_server *server = xcalloc(1, sizeof(*server));
	int rc;

	server->find = find;
	server->arg = arg;
	rc = context_new(&server->context, TLS_server_method(), TLS1_3_VERSION, err);
	if (rc == 0)
		rc = tls_load_pair(server->context, certificate_pem, key_pem, err);
	if (rc < 0) {
		tls_server_free(server);
		return rc;
	}
	SSL_CTX_set_client_hello_cb(server->context, on_hello, NULL);
	SSL_CTX_set_psk_find_session_callback(server->context, on_find_session);
	*ret = server;
	return 0;
}

void tls_server_set_protocol(struct tls_server *server, const char *protocol)
{
	server->protocol = protocol;
	SSL_CTX_set_alpn_select_cb(server->context, on_select_protocol, NULL);
}

void tls_server_free(struct tls_server *server)
{
	if (!server)
		return;
	SSL_CTX_free(server->context);
	free(server);
}

static int tls_new(struct tls **ret, SSL_CTX *context, bool server, struct err *err)
{
	struct tls *tls = xcalloc(1, sizeof(*tls));

	tls->ssl = SSL_new(context);
	if (!tls->ssl || !SSL_set_app_data(tls->ssl, tls)) {
		tls_free(tls);
		return tls_fail(err, -EIO, "cannot set up a TLS session");
	}
	if (server)
		SSL_set_accept_state(tls->ssl);
	else
		SSL_set_connect_state(tls->ssl);
	*ret = tls;
	return 0;
}

int tls_new_server(struct tls **ret, struct tls_server *server, struct err *err)
{
	int rc;

	ERR_clear_error();
	rc = tls_new(ret, server->context, true, err);
	if (rc == 0)
		(*ret)->server = server;
	return rc;
}

int tls_new_client(struct tls **ret, const unsigned char *identity, size_t identity_len,
	const unsigned char *key, size_t key_len, struct err *err)
{
	struct tls *tls = NULL;
	SSL_CTX *context = NULL;
	int rc;

	if (!identity_len || identity_len > IDENTITY_MAX || !key_len || key_len > TLS_PSK_MAX)
		return err_set(err, -EINVAL,
			"a pre-shared key must have 1 to %d bytes and its identity 1 to %d",
			TLS_PSK_MAX, IDENTITY_MAX);
	rc = context_new(&context, TLS_client_method(), TLS1_3_VERSION, err);
	if (rc < 0)
		return rc;
	SSL_CTX_set_psk_use_session_callback(context, on_use_session);
	if (!SSL_CTX_set_ciphersuites(context, FIXED_SUITE)) {
		SSL_CTX_free(context);
		return tls_fail(err, -EIO, "cannot use " FIXED_SUITE);
	}
	rc = tls_new(&tls, context, false, err);
	SSL_CTX_free(context); /* the session holds it */
	if (rc < 0)
		return rc;
	memcpy(tls->identity, identity, identity_len);
	tls->identity_len = identity_len;
	memcpy(tls->key, key, key_len);
	tls->key_len = key_len;
	*ret = tls;
	return 0;
}

/* Offers one protocol. */
static int offer_protocol(struct tls *tls, const char *protocol)
{
	unsigned char list[1 + UINT8_MAX];
	size_t n = strlen(protocol);

	assert(n > 0 && n <= UINT8_MAX);
	list[0] = (unsigned char)n;
	memcpy(list + 1, protocol, n);
	tls->protocol = protocol;
	return SSL_set_alpn_protos(tls->ssl, list, (unsigned)n + 1);
}

int tls_new_member(struct tls **ret, const char *protocol, const char *certificate_pem,
	const char *key_pem, struct err *err)
{
	struct tls *tls = NULL;
	SSL_CTX *context = NULL;
	int rc = context_new(&context, TLS_client_method(), TLS1_3_VERSION, err);

	if (rc == 0)
		rc = tls_load_pair(context, certificate_pem, key_pem, err);
	if (rc == 0)
		rc = tls_new(&tls, context, false, err);
	SSL_CTX_free(context); /* the session holds it */
	if (rc < 0)
		return rc;
	if (offer_protocol(tls, protocol) != 0) {
		tls_free(tls);
		return tls_fail(err, -EIO, "cannot offer the protocol");
	}
	*ret = tls;
	return 0;
}

/* Confluent 4.0.0 to 4.0.4 speaks only TLS 1.2, whatever the policy says. These connections stay on loopback. */
static void context_allow_confluent(SSL_CTX *context)
{
	SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
	SSL_CTX_clear_options(context, SSL_OP_NO_TLSv1_2);
}

int tls_new_confluent(struct tls **ret, bool server, const char *pem, struct err *err)
{
	SSL_CTX *context = NULL;
	int rc = context_new(&context, TLS_method(), TLS1_2_VERSION, err);

	if (rc < 0)
		return rc;
	context_allow_confluent(context);
	SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, on_verify);
	rc = tls_load_pair(context, pem, pem, err);
	if (rc == 0)
		rc = tls_new(ret, context, server, err);
	SSL_CTX_free(context); /* the session holds it */
	return rc;
}

int tls_new_remote(struct tls **ret, const char *certificate, const char *key, struct err *err)
{
	SSL_CTX *context = NULL;
	int rc = context_new(
		&context, key ? TLS_server_method() : TLS_client_method(), TLS1_2_VERSION, err);

	if (rc < 0)
		return rc;
	if (!key)
		context_allow_confluent(context);
	SSL_CTX_set_default_passwd_cb_userdata(context, (char *)""); /* never prompt */
	if (key && SSL_CTX_use_certificate_chain_file(context, certificate) != 1)
		rc = tls_fail(err, -EINVAL, certificate);
	else if (key && SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) != 1)
		rc = tls_fail(err, -EINVAL, key);
	else
		rc = tls_new(ret, context, key != NULL, err);
	SSL_CTX_free(context); /* the session holds it */
	return rc;
}

void tls_free(struct tls *tls)
{
	if (!tls)
		return;
	SSL_free(tls->ssl);
	mem_wipe(tls, sizeof(*tls));
	free(tls);
}

bool tls_psk_used(const struct tls *tls)
{
	/* Without tickets and a session cache only a pre-shared key makes OpenSSL report a reused
	 * session. */
	return tls->established && tls->identity_len && SSL_session_reused(tls->ssl);
}

const unsigned char *tls_psk_identity(const struct tls *tls, size_t *ret_len)
{
	*ret_len = tls->identity_len;
	return tls->identity_len ? tls->identity : NULL;
}

const char *tls_protocol(const struct tls *tls)
{
	const unsigned char *name;
	unsigned len;

	if (!tls->established)
		return NULL;
	SSL_get0_alpn_selected(tls->ssl, &name, &len);
	return len ? tls->protocol : NULL;
}

int tls_peer_certificate(const struct tls *tls, char **ret, struct err *err)
{
	X509 *certificate = SSL_get0_peer_certificate(tls->ssl);
	BIO *bio = BIO_new(BIO_s_mem());
	char *text;
	long len;
	int rc = 0;

	ERR_clear_error();
	if (!certificate)
		rc = err_set(err, -ENOENT, "the other side did not present a certificate");
	else if (!bio || !PEM_write_bio_X509(bio, certificate))
		rc = tls_fail(err, -EIO, "cannot read the other side's certificate");
	if (rc == 0) {
		len = BIO_get_mem_data(bio, &text);
		*ret = xstrndup(text, (size_t)len);
	}
	BIO_free(bio);
	return rc;
}

int tls_attach(struct tls *tls, int fd, struct err *err)
{
	ERR_clear_error();
	if (!SSL_set_fd(tls->ssl, fd))
		return tls_fail(err, -EIO, "cannot use the connection for TLS");
	return 0;
}

/* Translates a return value <= 0 of OpenSSL: -EAGAIN, 0 after close_notify, or a final error. */
static int session_result(struct tls *tls, int rc, int *ret_want, struct err *err)
{
	const char *what = tls->established ? "TLS" : "TLS handshake failed";
	int number = errno;
	unsigned long code;

	switch (SSL_get_error(tls->ssl, rc)) {
	case SSL_ERROR_WANT_READ:
		*ret_want = LOOP_READ;
		return -EAGAIN;
	case SSL_ERROR_WANT_WRITE:
		*ret_want = LOOP_WRITE;
		return -EAGAIN;
	case SSL_ERROR_ZERO_RETURN:
		return tls->established ? 0
					: err_set(err, -EPROTO,
						  "%s: the other side closed the connection", what);
	case SSL_ERROR_SYSCALL:
		number = number ? number : ECONNRESET;
		ERR_clear_error();
		return err_set(err, tls->established ? -number : -EPROTO, "%s: %s", what,
			strerror(number));
	default:
		code = ERR_peek_error();
		if (tls->established && ERR_GET_LIB(code) == ERR_LIB_SSL &&
			ERR_GET_REASON(code) == SSL_R_UNEXPECTED_EOF_WHILE_READING) {
			ERR_clear_error();
			return err_set(err, -ECONNRESET,
				"TLS: the other side closed without a TLS shutdown");
		}
		return tls_fail(err, -EPROTO, what);
	}
}

int tls_handshake(struct tls *tls, int *ret_want, struct err *err)
{
	int rc;

	ERR_clear_error();
	errno = 0;
	rc = SSL_do_handshake(tls->ssl);
	if (rc != 1)
		return session_result(tls, rc, ret_want, err);
	tls->established = true;
	mem_wipe(tls->key, sizeof(tls->key));
	return 0;
}

ssize_t tls_read(struct tls *tls, void *dst, size_t len, int *ret_want, struct err *err)
{
	size_t n;
	int rc;

	ERR_clear_error();
	errno = 0;
	rc = SSL_read_ex(tls->ssl, dst, len, &n);
	return rc == 1 ? (ssize_t)n : session_result(tls, rc, ret_want, err);
}

ssize_t tls_write(struct tls *tls, const void *data, size_t len, int *ret_want, struct err *err)
{
	size_t n;
	int rc;

	ERR_clear_error();
	errno = 0;
	rc = SSL_write_ex(tls->ssl, data, len, &n);
	if (rc == 1)
		return (ssize_t)n;
	rc = session_result(tls, rc, ret_want, err);
	return rc ? rc : err_set(err, -ECONNRESET, "TLS: the other side closed the connection");
}

int tls_close_notify(struct tls *tls, int *ret_want, struct err *err)
{
	int rc;

	ERR_clear_error();
	errno = 0;
	rc = SSL_shutdown(tls->ssl);
	return rc >= 0 ? 0 : session_result(tls, rc, ret_want, err);
}

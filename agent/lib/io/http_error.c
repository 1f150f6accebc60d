/*
 * libcurl reports an error in three places: its code, the errno of the socket, and a text that
 * contains OpenSSL's reason. One code stands for several TLS failures that an administrator must
 * tell apart, because each has to be solved on another machine. The table `tls_reasons` tells them
 * apart by OpenSSL's texts.
 */
#include "config.h"
#include "io/http_error.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/num.h"
#include "base/text.h"
#include "base/usec.h"
#include "io/http.h"

/* An "alert" is always the other side's complaint about what we sent (RFC 8446, section 6.2). */
static const struct {
	const char *part; /* to be found in libcurl's error buffer */
	const char *meaning;
} tls_reasons[] = {
	{"alert certificate required",
		"the server requires a client certificate, but none is configured"},
	{"alert handshake failure",
		"the server refused the handshake (it may require a client certificate)"},
	{"alert bad certificate", "the server refused our client certificate (or requires one)"},
	{"alert unknown ca", "the server does not trust the CA of our client certificate"},
	{"alert certificate expired", "the server says that our client certificate has expired"},
	{"alert certificate revoked", "the server says that our client certificate is revoked"},
	{"alert certificate unknown", "the server refused our client certificate"},
	{"alert unsupported certificate",
		"the server refused our client certificate as unsuitable"},
	{"alert decrypt error", "the server cannot verify our client certificate (was it issued by "
				"another CA with the same name?)"},
	{"alert access denied", "the server refused our client certificate"},
	{"alert protocol version", "the server supports none of the allowed TLS versions"},
	{"wrong version number", "the server does not speak TLS on this port (http:// instead of "
				 "https://?)"},
	{"packet length too long", "the server does not speak TLS on this port (http:// instead of "
				   "https://?)"},
	{"http request", "the server does not speak TLS on this port"},
};

static const char *tls_meaning(const char *detail)
{
	for (size_t i = 0; i < ARRAY_SIZE(tls_reasons); i++) {
		if (strstr(detail, tls_reasons[i].part))
			return tls_reasons[i].meaning;
	}
	return NULL;
}

bool http_was_sent(CURL *easy)
{
	unsigned version = curl_version_info(CURLVERSION_NOW)->version_num;
	long bytes = 0;

	/* These two releases do not count the bytes sent. */
	if (version == 0x080700 || version == 0x080701)
		return true;
	/* libcurl counts the bytes that the socket has accepted, over all attempts of a
	 * transfer. */
	return curl_easy_getinfo(easy, CURLINFO_REQUEST_SIZE, &bytes) != CURLE_OK || bytes > 0;
}

static int socket_errno(CURL *easy)
{
	long number = 0;

	if (curl_easy_getinfo(easy, CURLINFO_OS_ERRNO, &number) != CURLE_OK)
		return 0;
	return (int)number;
}

/* Maps any errno of a socket to those that http.h promises. */
static int map_errno(int number, int otherwise)
{
	switch (number) {
	case ECONNREFUSED:
	case ETIMEDOUT:
	case EHOSTUNREACH:
	case ECONNRESET:
		return -number;
	case ENETUNREACH:
	case ENETDOWN:
	case EHOSTDOWN:
	case EADDRNOTAVAIL:
		return -EHOSTUNREACH;
	case EPIPE:
		return -ECONNRESET;
	default:
		return otherwise;
	}
}

static int explain_connect(CURL *easy, const char *detail, const char *endpoint, struct err *err)
{
	int number = socket_errno(easy);

	return err_set(err, map_errno(number, -EHOSTUNREACH), "cannot connect to %s: %s", endpoint,
		number ? strerror(number) : detail);
}

static int explain_timeout(CURL *easy, const char *endpoint, struct err *err)
{
	char duration[NUM_DURATION_MAX];
	curl_off_t total = 0;

	(void)curl_easy_getinfo(easy, CURLINFO_TOTAL_TIME_T, &total);
	num_format_duration((usec_t)total, duration);
	return err_set(err, -ETIMEDOUT, "no %s %s within %s",
		http_was_sent(easy) ? "answer from" : "connection to", endpoint, duration);
}

/* A member that joined by invitation keeps the CA and certificate in cfg/collective; libcurl reads
 * them from a descriptor. */
static bool is_of_collective(const char *path)
{
	return text_starts(path, "/proc/self/fd/");
}

static const char *ca_name(const struct http_tls *tls)
{
	if (!tls->ca)
		return "the system's CAs";
	return is_of_collective(tls->ca) ? "the CA in cfg/collective" : tls->ca;
}

static const char *own_name(const char *path)
{
	if (!path)
		return "(none)";
	return is_of_collective(path) ? "in cfg/collective" : path;
}

static int explain_own_files(
	CURLcode code, const char *endpoint, const struct http_tls *tls, struct err *err)
{
	const char *const files[] = {tls->ca, tls->certificate, tls->key};

	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		if (files[i] && access(files[i], R_OK) < 0)
			return err_set(err, -EPROTO, "cannot read %s, which is set for %s: %s",
				files[i], endpoint, strerror(errno));
	}
	if (code == CURLE_SSL_CACERT_BADFILE)
		return err_set(err, -EPROTO, "%s, set as the CA of %s, contains no PEM certificate",
			ca_name(tls), endpoint);
	return err_set(err, -EPROTO,
		"the client certificate %s and key %s, set for %s, cannot be used (both must be "
		"PEM, belong together, and have no password)",
		own_name(tls->certificate), own_name(tls->key), endpoint);
}

static int explain_server_certificate(
	const char *reason, const char *endpoint, const struct http_tls *tls, struct err *err)
{
	return err_set(err, -EPROTO, "the certificate of %s does not verify against %s: %s",
		endpoint, ca_name(tls), reason);
}

/* The CA has the expected name but another key: libcurl reports a failed calculation of OpenSSL,
 * not a broken chain. */
static bool is_bad_signature(const char *detail)
{
	return strstr(detail, "asn1 encoding routines") || strstr(detail, "rsa routines") ||
	       strstr(detail, "bad signature");
}

static int explain_tls(
	const char *meaning, const char *shown, const char *endpoint, struct err *err)
{
	return err_set(err, -EPROTO, "TLS with %s failed: %s", endpoint, meaning ? meaning : shown);
}

static int explain_lost(
	CURL *easy, CURLcode code, const char *shown, const char *endpoint, struct err *err)
{
	int number = socket_errno(easy);

	/* These two codes have no errno: the stored one may belong to another address that was
	 * tried before. */
	if (code == CURLE_GOT_NOTHING)
		return err_set(
			err, -ECONNRESET, "%s closed the connection without responding", endpoint);
	if (code == CURLE_PARTIAL_FILE)
		return err_set(err, -ECONNRESET,
			"%s closed the connection in the middle of the response", endpoint);
	return err_set(err, map_errno(number, -ECONNRESET), "connection to %s lost: %s", endpoint,
		number ? strerror(number) : shown);
}

int http_explain_unknown(const char *why, usec_t waited, const char *endpoint, struct err *err)
{
	char duration[NUM_DURATION_MAX];

	if (why)
		return err_set(
			err, -ENOENT, "cannot resolve the host name in %s: %s", endpoint, why);
	num_format_duration(waited, duration);
	return err_set(
		err, -ETIMEDOUT, "name resolution for %s timed out after %s", endpoint, duration);
}

int http_explain(CURL *easy, CURLcode code, const char *detail, const char *endpoint,
	const struct http_tls *tls, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];
	const char *meaning = tls_meaning(detail);

	/* detail may quote the server's answer. */
	text_printable(detail, strlen(detail), shown);
	if (!*shown)
		text_printable(curl_easy_strerror(code), strlen(curl_easy_strerror(code)), shown);
	switch (code) {
	case CURLE_COULDNT_RESOLVE_HOST:
		return http_explain_unknown(shown, 0, endpoint, err);
	case CURLE_COULDNT_CONNECT:
		return explain_connect(easy, shown, endpoint, err);
	case CURLE_OPERATION_TIMEDOUT:
		return explain_timeout(easy, endpoint, err);
	case CURLE_PEER_FAILED_VERIFICATION:
	case CURLE_SSL_ISSUER_ERROR:
		return explain_server_certificate(shown, endpoint, tls, err);
	case CURLE_SSL_CERTPROBLEM:
	case CURLE_SSL_CACERT_BADFILE:
	case CURLE_BAD_FUNCTION_ARGUMENT: /* a key, from 8.16 on */
		return explain_own_files(code, endpoint, tls, err);
	case CURLE_SSL_CONNECT_ERROR:
		if (is_bad_signature(detail))
			return explain_server_certificate(
				"it is signed by another CA with the same name", endpoint, tls,
				err);
		return explain_tls(meaning, shown, endpoint, err);
	case CURLE_SSL_CIPHER:
		return explain_tls(meaning, shown, endpoint, err);
	case CURLE_GOT_NOTHING:
	case CURLE_SEND_ERROR:
	case CURLE_RECV_ERROR:
	case CURLE_PARTIAL_FILE:
		/* A TLS 1.3 server reports that it refuses a client certificate after the
		 * handshake. */
		if (meaning)
			return explain_tls(meaning, shown, endpoint, err);
		return explain_lost(easy, code, shown, endpoint, err);
	case CURLE_UNSUPPORTED_PROTOCOL:
	case CURLE_WEIRD_SERVER_REPLY:
		return err_set(err, -EIO, "%s did not send a valid HTTP/1.1 response: %s", endpoint,
			shown);
	default:
		return err_set(err, -EIO, "request to %s failed: %s", endpoint, shown);
	}
}

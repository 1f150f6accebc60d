/*
 * Classifies etcd's errors by gRPC code and message. A row with a message applies to that message
 * under any of the listed codes; a row without a message applies to the rest of its code.
 */
#include "config.h"
#include "etcd/codec.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "etcd/codec_json.h"

#define ANY_CODE (-2)

static const struct {
	const char *message; /* part of the message; NULL: any */
	int code;
	enum etcd_error_kind kind;
	const char *remedy; /* NULL: the message is clear enough */
} meanings[] = {
	{"database space exceeded", ANY_CODE, ETCD_ERROR_NOSPACE,
		"etcd's database has reached its quota: compact it (collective etcdctl compact "
		"REVISION), defragment each member (collective etcdctl defrag --cluster), then "
		"collective etcdctl alarm disarm"},
	{"required revision has been compacted", ANY_CODE, ETCD_ERROR_COMPACTED, NULL},
	{"is a future revision", ANY_CODE, ETCD_ERROR_FUTURE_REVISION, NULL},
	{"requested lease not found", ANY_CODE, ETCD_ERROR_LEASE_NOT_FOUND, NULL},
	{"lease already exists", ANY_CODE, ETCD_ERROR_LEASE_EXISTS, NULL},
	{"authentication is not enabled", ANY_CODE, ETCD_ERROR_AUTH_OFF, NULL},
	{"user name is empty", ANY_CODE, ETCD_ERROR_TOKEN,
		"this etcd wants a user: set etcd.user and etcd.password_file"},
	{"invalid auth token", ANY_CODE, ETCD_ERROR_TOKEN, NULL},
	{"revision of auth store is old", ANY_CODE, ETCD_ERROR_AUTH_OLD, NULL},
	{"authentication failed", ANY_CODE, ETCD_ERROR_LOGIN,
		"check etcd.user and etcd.password_file"},
	{"permission denied", 7, ETCD_ERROR_PERMISSION,
		"give the etcd user a role that may read and write all keys of the prefix"},
	{"rpc not supported for learner", ANY_CODE, ETCD_ERROR_LEARNER,
		"this endpoint is a learner: promote it, or leave it out of etcd.endpoints"},
	{"etcdserver: no leader", ANY_CODE, ETCD_ERROR_NO_LEADER,
		"this endpoint is cut off from the majority, or the majority is down"},
	{"raft: stopped", ANY_CODE, ETCD_ERROR_STOPPED, NULL},
	{"server stopped", ANY_CODE, ETCD_ERROR_STOPPED, NULL},
	{"raft proposal dropped", ANY_CODE, ETCD_ERROR_DROPPED, NULL},
	{"corrupt cluster", ANY_CODE, ETCD_ERROR_CORRUPT,
		"etcd's replicas differ, so etcd refuses changes: replace the one that differs "
		"from the others, then end the alarm"},
	{"unhealthy cluster", ANY_CODE, ETCD_ERROR_UNHEALTHY,
		"etcd changes its members only when all voters have been connected for 5 s"},
	{"in sync with leader", ANY_CODE, ETCD_ERROR_NOT_IN_SYNC, NULL},
	{"not enough started members", ANY_CODE, ETCD_ERROR_REFUSED, NULL},
	{"too many requests", ANY_CODE, ETCD_ERROR_BUSY, NULL},
	{"trying to send message larger", ANY_CODE, ETCD_ERROR_ANSWER_TOO_LARGE, NULL},
	{"larger than max", ANY_CODE, ETCD_ERROR_TOO_LARGE, NULL},
	{"request is too large", ANY_CODE, ETCD_ERROR_TOO_LARGE, NULL},
	{"too many operations", ANY_CODE, ETCD_ERROR_TOO_LARGE, NULL},
	{"bad certificate", 14, ETCD_ERROR_UNAVAILABLE,
		"etcd's gateway can't reach its server: the server certificate must have the "
		"extended key usage clientAuth besides serverAuth"},
	{"connection closed", 14, ETCD_ERROR_UNAVAILABLE,
		"if this persists: etcd's server certificate must have the extended key usage "
		"clientAuth besides serverAuth"},
	{"connection reset by peer", 14, ETCD_ERROR_UNAVAILABLE,
		"if this persists: etcd's server certificate must have the extended key usage "
		"clientAuth besides serverAuth"},
	{"Method Not Allowed", 12, ETCD_ERROR_NO_GATEWAY, NULL},
	{NULL, 7, ETCD_ERROR_PERMISSION, NULL},
	{NULL, 16, ETCD_ERROR_TOKEN, NULL},
	{NULL, 3, ETCD_ERROR_REFUSED, NULL},
	{NULL, 5, ETCD_ERROR_REFUSED, NULL},
	{NULL, 6, ETCD_ERROR_REFUSED, NULL},
	{NULL, 9, ETCD_ERROR_REFUSED, NULL},
	{NULL, 11, ETCD_ERROR_REFUSED, NULL},
	{NULL, 12, ETCD_ERROR_REFUSED, NULL},
};

static const char no_gateway[] =
	"is this an etcd's client URL, and its gateway on (--enable-grpc-gateway; with "
	"--listen-client-http-urls it answers only there)?";

bool etcd_error_definite(enum etcd_error_kind kind)
{
	/* when two writes exceed the quota together, the second is applied and still answered with
	 * this */
	return kind != ETCD_ERROR_NONE && kind != ETCD_ERROR_TRANSPORT &&
	       kind != ETCD_ERROR_UNAVAILABLE && kind != ETCD_ERROR_STALE &&
	       kind != ETCD_ERROR_ANSWER_TOO_LARGE && kind != ETCD_ERROR_NOSPACE &&
	       kind != ETCD_ERROR_STOPPED;
}

bool etcd_error_passing(enum etcd_error_kind kind)
{
	switch (kind) {
	case ETCD_ERROR_TRANSPORT:
	case ETCD_ERROR_UNAVAILABLE:
	case ETCD_ERROR_NO_LEADER:
	case ETCD_ERROR_AUTH_OLD:
	case ETCD_ERROR_TOKEN:
	case ETCD_ERROR_BUSY:
	case ETCD_ERROR_LEARNER:
	case ETCD_ERROR_STOPPED:
	case ETCD_ERROR_DROPPED:
	case ETCD_ERROR_UNHEALTHY:
	case ETCD_ERROR_NOT_IN_SYNC:
	case ETCD_ERROR_STALE:
		return true;
	default:
		return false;
	}
}

bool etcd_error_permanent(enum etcd_error_kind kind)
{
	switch (kind) {
	case ETCD_ERROR_LOGIN:
	case ETCD_ERROR_PERMISSION:
	case ETCD_ERROR_CERTIFICATE_NAME:
	case ETCD_ERROR_NOSPACE:
	case ETCD_ERROR_CORRUPT:
	case ETCD_ERROR_LEASE_NOT_FOUND:
	case ETCD_ERROR_LEASE_EXISTS:
	case ETCD_ERROR_COMPACTED:
	case ETCD_ERROR_TOO_LARGE:
	case ETCD_ERROR_ANSWER_TOO_LARGE:
	case ETCD_ERROR_REFUSED:
	case ETCD_ERROR_TOKEN:
	case ETCD_ERROR_AUTH_OLD:
		return true;
	default:
		return false;
	}
}

bool etcd_error_of_endpoint(enum etcd_error_kind kind)
{
	switch (kind) {
	case ETCD_ERROR_TRANSPORT:
	case ETCD_ERROR_UNAVAILABLE:
	case ETCD_ERROR_NO_LEADER:
	case ETCD_ERROR_NO_GATEWAY:
	case ETCD_ERROR_LEARNER:
	case ETCD_ERROR_STOPPED:
	case ETCD_ERROR_STALE:
	case ETCD_ERROR_FOREIGN:
		return true;
	default:
		return false;
	}
}

static void codec_error_set(
	struct etcd_error *ret, enum etcd_error_kind kind, const char *message, const char *remedy)
{
	char shown[TEXT_PRINTABLE_MAX];

	ret->kind = kind;
	text_printable(message, strlen(message), shown);
	snprintf(ret->text, sizeof(ret->text), "%s%s%s%s", *shown ? shown : "no text",
		remedy ? " (" : "", remedy ? remedy : "", remedy ? ")" : "");
}

static void error_classify(struct etcd_error *ret, int code, const char *message)
{
	/* the router's message for an unknown path */
	if (code == 5 && text_eq(message, "Not Found")) {
		codec_error_set(ret, ETCD_ERROR_NO_GATEWAY, message, no_gateway);
		return;
	}
	for (size_t i = 0; i < ARRAY_SIZE(meanings); i++) {
		if (meanings[i].code != ANY_CODE && meanings[i].code != code)
			continue;
		if (meanings[i].message && !strstr(message, meanings[i].message))
			continue;
		codec_error_set(ret, meanings[i].kind, message, meanings[i].remedy);
		return;
	}
	codec_error_set(ret, ETCD_ERROR_UNAVAILABLE, message, NULL);
}

/* Reads the four formats: {"code","message"}, {"error":"text","code"}, and a stream's
 * {"error":{"code" or "grpc_code","message"}}. */
static bool codec_error_read_json(struct etcd_error *ret, const char *body, size_t len)
{
	CLEANUP(json_freep) json *root = NULL;
	const json *error;
	const char *message = NULL;
	int64_t code = -1;

	if (json_parse(body, len, &root, NULL) < 0)
		return false;
	error = json_get(root, "error");
	if (json_is_object(error)) {
		if (json_i64(error, "code", &code, NULL) < 0 &&
			json_i64(error, "grpc_code", &code, NULL) < 0)
			code = -1;
	} else {
		error = root;
		if (json_i64(error, "code", &code, NULL) < 0)
			code = -1;
	}
	if (json_str(error, "message", &message, NULL) < 0 &&
		json_str(error, "error", &message, NULL) < 0 && code < 0)
		return false;
	error_classify(ret, code >= 0 && code <= 16 ? (int)code : -1, message ? message : "");
	return true;
}

void etcd_decode_error(struct etcd_error *ret, int status, const char *body, size_t len)
{
	CLEANUP(freep) char *text = NULL;
	char shown[TEXT_PRINTABLE_MAX];

	if (codec_error_read_json(ret, body, len))
		return;
	text = xstrndup(body, len);
	if (strstr(text, "CommonName of client")) {
		codec_error_set(ret, ETCD_ERROR_CERTIFICATE_NAME,
			"etcd's gateway refuses a client certificate that has a common name",
			"use one without a CN, and etcd.user with etcd.password_file");
		return;
	}
	if (strstr(text, "HTTP request to an HTTPS server")) {
		codec_error_set(ret, ETCD_ERROR_NO_GATEWAY, "etcd speaks TLS there",
			"write https:// in etcd.endpoints");
		return;
	}
	if (status == 404 || status == 405 || status == 501) {
		codec_error_set(
			ret, ETCD_ERROR_NO_GATEWAY, "the path is not known there", no_gateway);
		return;
	}
	ret->kind = ETCD_ERROR_TRANSPORT;
	snprintf(ret->text, sizeof(ret->text),
		"HTTP status %d with a body that is not etcd's: '%s'", status,
		text_printable(body, len, shown));
}

void etcd_error_from_reason(struct etcd_error *ret, const char *reason)
{
	static const char *const codes[] = {
		[1] = "Canceled",
		[2] = "Unknown",
		[3] = "InvalidArgument",
		[4] = "DeadlineExceeded",
		[5] = "NotFound",
		[7] = "PermissionDenied",
		[8] = "ResourceExhausted",
		[9] = "FailedPrecondition",
		[11] = "OutOfRange",
		[14] = "Unavailable",
		[16] = "Unauthenticated",
	};
	const char *name = text_after(reason, "rpc error: code = ");
	const char *message = name ? strstr(name, " desc = ") : NULL;
	int code = -1;

	for (size_t i = 0; message && i < ARRAY_SIZE(codes); i++) {
		if (codes[i] && strlen(codes[i]) == (size_t)(message - name) &&
			strncmp(name, codes[i], (size_t)(message - name)) == 0)
			code = (int)i;
	}
	error_classify(ret, code, message ? message + strlen(" desc = ") : reason);
}

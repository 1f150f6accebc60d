/*
 * Decodes the gateway's answers. One pass over the JSON fills a pool of kvs and one arena. Decoded
 * base64 is shorter than its text, so the arena never needs more bytes than the body has, and
 * nothing moves while there are pointers into it.
 */
#include "config.h"
#include "etcd/codec.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "etcd/codec_json.h"
#include "etcd/frames.h"

/* ---- errors ---- */

/*
 * Classifies etcd's errors by gRPC code and message. A row with a message applies to that message
 * under any of the listed codes; a row without a message applies to the rest of its code.
 *
 * The rows cover etcd 3.4 to 3.7 (api/v3rpc/rpctypes/error.go in its source). An error that a version does not
 * translate (toGRPCErrorMap) arrives with code 2 and the words of the package that made it.
 */

#define ANY_CODE (-2)
#define CHECK_CERTIFICATE                                                                          \
	"if this persists with TLS, check that etcd's server certificate is valid, and has the "   \
	"extended key usage clientAuth besides serverAuth"
#define RAISE_BYTES "the limit is etcd's --max-request-bytes"

static const struct {
	const char *message; /* part of the message; NULL: any */
	int code;
	enum etcd_error_kind kind;
	const char *remedy; /* NULL: the message is clear enough */
} meanings[] = {
	{"database space exceeded", ANY_CODE, ETCD_ERROR_NOSPACE,
		"etcd's database has reached its quota: compact it (collective etcdctl compact "
		"REVISION, which ends undo up to there), defragment each member (collective "
		"etcdctl defrag --cluster), then "
		"collective etcdctl alarm disarm"},
	{"required revision has been compacted", ANY_CODE, ETCD_ERROR_COMPACTED, NULL},
	{"is a future revision", ANY_CODE, ETCD_ERROR_FUTURE_REVISION, NULL},
	{"requested lease not found", ANY_CODE, ETCD_ERROR_LEASE_NOT_FOUND, NULL},
	{"lease already exists", ANY_CODE, ETCD_ERROR_LEASE_EXISTS, NULL},
	{"authentication is not enabled", ANY_CODE, ETCD_ERROR_AUTH_OFF, NULL},
	{"user name is empty", ANY_CODE, ETCD_ERROR_TOKEN,
		"this etcd requires authentication: set etcd.user and etcd.password_file"},
	{"invalid auth token", ANY_CODE, ETCD_ERROR_TOKEN, NULL},
	{"revision of auth store is old", ANY_CODE, ETCD_ERROR_AUTH_OLD, NULL},
	/* 3.3, and the first releases of 3.4 and 3.5 */
	{"revision in header is old", ANY_CODE, ETCD_ERROR_AUTH_OLD, NULL},
	{"authentication failed", ANY_CODE, ETCD_ERROR_LOGIN,
		"check etcd.user and etcd.password_file; a reload reads that file again"},
	{"permission denied", 7, ETCD_ERROR_PERMISSION,
		"give the etcd user a role that may read and write all keys of the prefix"},
	{"rpc not supported for learner", ANY_CODE, ETCD_ERROR_LEARNER,
		"this endpoint is a learner: promote it, or leave it out of etcd.endpoints"},
	{"etcdserver: no leader", ANY_CODE, ETCD_ERROR_NO_LEADER,
		"this endpoint is cut off from the majority, or the majority is down"},
	/* a server that does not know the cluster's version yet; from 3.6 on it has the code of a final refusal */
	{"etcdserver: not capable", ANY_CODE, ETCD_ERROR_UNAVAILABLE, NULL},
	{"raft: stopped", ANY_CODE, ETCD_ERROR_STOPPED, NULL},
	{"server stopped", ANY_CODE, ETCD_ERROR_STOPPED, NULL},
	{"raft proposal dropped", ANY_CODE, ETCD_ERROR_DROPPED, NULL},
	{"corrupt cluster", ANY_CODE, ETCD_ERROR_CORRUPT,
		"etcd's replicas differ, so etcd refuses changes: replace the one that differs "
		"from the others, then clear the alarm"},
	{"unhealthy cluster", ANY_CODE, ETCD_ERROR_UNHEALTHY,
		"etcd changes its members only when all voters have been connected for 5 s"},
	{"in sync with leader", ANY_CODE, ETCD_ERROR_NOT_IN_SYNC, NULL},
	{"not enough started members", ANY_CODE, ETCD_ERROR_REFUSED, NULL},
	{"too many requests", ANY_CODE, ETCD_ERROR_BUSY, NULL},
	{"trying to send message larger", ANY_CODE, ETCD_ERROR_ANSWER_TOO_LARGE, NULL},
	{"larger than max", ANY_CODE, ETCD_ERROR_TOO_LARGE, RAISE_BYTES},
	{"request is too large", ANY_CODE, ETCD_ERROR_TOO_LARGE, RAISE_BYTES},
	{"too many operations", ANY_CODE, ETCD_ERROR_TOO_MANY_OPS,
		"raise etcd's --max-txn-ops to its default of 128"},
	/* the gateway is a client of its own server, and shows it the server certificate */
	{"bad certificate", 14, ETCD_ERROR_UNAVAILABLE, CHECK_CERTIFICATE},
	{"connection closed", 14, ETCD_ERROR_UNAVAILABLE, CHECK_CERTIFICATE},
	{"connection reset by peer", 14, ETCD_ERROR_UNAVAILABLE, CHECK_CERTIFICATE},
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
	"is this an etcd client URL, and is its gateway enabled (--enable-grpc-gateway; with "
	"--listen-client-http-urls it answers only there)?";

enum { UNCERTAIN = 1, PASSING = 2, PERMANENT = 4, OF_ENDPOINT = 8, REFUSAL = 16 };

static const unsigned traits[ETCD_ERROR_REFUSED + 1] = {
	[ETCD_ERROR_NONE] = UNCERTAIN,
	[ETCD_ERROR_TRANSPORT] = UNCERTAIN | PASSING | OF_ENDPOINT,
	[ETCD_ERROR_UNAVAILABLE] = UNCERTAIN | PASSING | OF_ENDPOINT,
	[ETCD_ERROR_NO_LEADER] = PASSING | OF_ENDPOINT,
	[ETCD_ERROR_TOKEN] = PASSING | PERMANENT | REFUSAL,
	[ETCD_ERROR_AUTH_OLD] = PASSING | PERMANENT | REFUSAL,
	[ETCD_ERROR_LOGIN] = PERMANENT,
	[ETCD_ERROR_PERMISSION] = PERMANENT | REFUSAL,
	[ETCD_ERROR_CERTIFICATE_NAME] = PERMANENT,
	/* when two writes exceed the quota together, the second is applied and still answered with this */
	[ETCD_ERROR_NOSPACE] = UNCERTAIN | PERMANENT,
	[ETCD_ERROR_LEASE_NOT_FOUND] = PERMANENT,
	[ETCD_ERROR_LEASE_EXISTS] = PERMANENT,
	[ETCD_ERROR_COMPACTED] = PERMANENT,
	[ETCD_ERROR_BUSY] = PASSING | REFUSAL,
	[ETCD_ERROR_TOO_LARGE] = PERMANENT | REFUSAL,
	[ETCD_ERROR_TOO_MANY_OPS] = PERMANENT | REFUSAL,
	[ETCD_ERROR_PROXY] = UNCERTAIN | PASSING | OF_ENDPOINT | REFUSAL,
	[ETCD_ERROR_NO_GATEWAY] = OF_ENDPOINT | REFUSAL,
	[ETCD_ERROR_LEARNER] = PASSING | OF_ENDPOINT,
	[ETCD_ERROR_STOPPED] = UNCERTAIN | PASSING | OF_ENDPOINT,
	[ETCD_ERROR_DROPPED] = PASSING,
	[ETCD_ERROR_CORRUPT] = PERMANENT,
	[ETCD_ERROR_UNHEALTHY] = PASSING,
	[ETCD_ERROR_NOT_IN_SYNC] = PASSING,
	[ETCD_ERROR_STALE] = UNCERTAIN | PASSING | OF_ENDPOINT,
	[ETCD_ERROR_FOREIGN] = OF_ENDPOINT,
	[ETCD_ERROR_ANSWER_TOO_LARGE] = UNCERTAIN | PERMANENT,
	[ETCD_ERROR_REFUSED] = PERMANENT | REFUSAL,
};

bool etcd_error_definite(enum etcd_error_kind kind)
{
	return !(traits[kind] & UNCERTAIN);
}

bool etcd_error_passing(enum etcd_error_kind kind)
{
	return traits[kind] & PASSING;
}

bool etcd_error_permanent(enum etcd_error_kind kind)
{
	return traits[kind] & PERMANENT;
}

bool etcd_error_of_endpoint(enum etcd_error_kind kind)
{
	return traits[kind] & OF_ENDPOINT;
}

bool etcd_error_is_refusal(enum etcd_error_kind kind)
{
	return traits[kind] & REFUSAL;
}

static void codec_error_set(
	struct etcd_error *ret, enum etcd_error_kind kind, const char *message, const char *remedy)
{
	char shown[TEXT_PRINTABLE_MAX];

	ret->kind = kind;
	text_printable(message, strlen(message), shown);
	snprintf(ret->text, sizeof(ret->text), "%s%s%s%s", *shown ? shown : "no error message",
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
	if (!json_is_object(error))
		error = root;
	if (json_i64(error, "code", &code, NULL) < 0 && error != root)
		(void)json_i64(error, "grpc_code", &code, NULL);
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

	/* etcd never uses this status, so the format of the body does not matter */
	if (status == 413) {
		codec_error_set(ret, ETCD_ERROR_TOO_LARGE,
			"HTTP status 413, the request is too large",
			"a proxy in front of etcd has to accept 2 MiB");
		return;
	}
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
		codec_error_set(ret, ETCD_ERROR_NO_GATEWAY, "this endpoint requires TLS",
			"write https:// in etcd.endpoints");
		return;
	}
	if (status == 404 || status == 405 || status == 501) {
		codec_error_set(ret, ETCD_ERROR_NO_GATEWAY, "path not found", no_gateway);
		return;
	}
	ret->kind = status / 100 == 4 ? ETCD_ERROR_PROXY : ETCD_ERROR_TRANSPORT;
	snprintf(ret->text, sizeof(ret->text),
		"HTTP status %d with a body that is not from etcd: '%s'", status,
		text_printable(body, len, shown));
}

/* "rpc error: code = PermissionDenied desc = etcdserver: permission denied" */
static void error_from_reason(struct etcd_error *ret, const char *reason)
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

/* ---- answers ---- */

void etcd_reply_done(struct etcd_reply *reply)
{
	free(reply->pool);
	free(reply->ops);
	free(reply->arena);
	secret_free(reply->token);
	*reply = (struct etcd_reply){0};
}

int etcd_json_parse(json **ret, const char *body, size_t len, struct err *err)
{
	if (json_parse(body, len, ret, err) < 0)
		return err_wrap(err, -EPROTO, "invalid response");
	if (!json_is_object(*ret))
		return err_set(err, -EPROTO, "the response is not a JSON object");
	return 0;
}

int etcd_json_header(struct etcd_header *ret, const json *object, struct err *err)
{
	if (json_u64(object, "header/cluster_id", &ret->cluster_id, err) < 0 ||
		json_u64_or(object, "header/member_id", 0, &ret->member_id, err) < 0 ||
		json_i64_or(object, "header/revision", 0, &ret->revision, err) < 0 ||
		json_u64_or(object, "header/raft_term", 0, &ret->raft_term, err) < 0)
		return -EPROTO;
	if (ret->cluster_id == 0 || ret->revision < 0)
		return err_set(err, -EPROTO, "'header' has no cluster id or a negative revision");
	return 0;
}

static int decode_bytes(const json *object, const char *name, struct buf *arena, const char **ret,
	size_t *ret_len, struct err *err)
{
	size_t start = arena->len;
	int rc = json_b64(object, name, arena, err);

	if (rc == -ENOENT) {
		*ret = "";
		*ret_len = 0;
		return 0;
	}
	if (rc < 0)
		return -EPROTO;
	*ret = arena->data + start;
	*ret_len = arena->len - start;
	/* the NUL that the buf keeps after its end becomes part of it */
	if (!buf_reserve(arena, 1))
		return err_set(err, -EPROTO, "'%s' is too large", name);
	arena->data[arena->len++] = '\0';
	return 0;
}

/* Copies the bytes into the arena, which must have room for them. */
static int decode_kv(struct etcd_kv *ret, const json *object, struct buf *arena, struct err *err)
{
	if (decode_bytes(object, "key", arena, &ret->key, &ret->key_len, err) < 0 ||
		decode_bytes(object, "value", arena, &ret->value, &ret->value_len, err) < 0 ||
		json_i64_or(object, "create_revision", 0, &ret->create_revision, err) < 0 ||
		json_i64_or(object, "mod_revision", 0, &ret->mod_revision, err) < 0 ||
		json_i64_or(object, "version", 0, &ret->version, err) < 0 ||
		json_i64_or(object, "lease", 0, &ret->lease, err) < 0)
		return -EPROTO;
	if (!ret->key_len || ret->mod_revision <= 0)
		return err_set(err, -EPROTO, "a key-value pair has no key or no revision");
	return 0;
}

int etcd_json_array(const json *object, const char *name, const json **ret, struct err *err)
{
	int rc = json_array(object, name, ret, err);

	if (rc == -ENOENT) {
		*ret = NULL;
		return 0;
	}
	return rc < 0 ? -EPROTO : 0;
}

/* Makes room for everything that a body of len bytes can contain, so that nothing moves later. */
static void arena_init(struct buf *arena, size_t len)
{
	buf_init(arena, len + 1);
	buf_reserve(arena, len + 1);
}

struct decoder {
	struct etcd_reply reply;
	json *root;
	struct buf arena;
	size_t used; /* used entries of the pool */
};

static void decoder_done(struct decoder *d)
{
	json_wipe(d->root);
	buf_done(&d->arena);
	etcd_reply_done(&d->reply);
}

static int decoder_init(struct decoder *d, const char *body, size_t len, struct err *err)
{
	if (etcd_json_parse(&d->root, body, len, err) < 0)
		return -EPROTO;
	arena_init(&d->arena, len);
	return 0;
}

/* Hands the answer over to the caller. */
static int decoder_finish(struct decoder *d, struct etcd_reply *ret)
{
	d->reply.arena = buf_take(&d->arena);
	*ret = d->reply;
	d->reply = (struct etcd_reply){0};
	return 0;
}

static int decode_kvs(struct decoder *d, const json *array, const struct etcd_kv **ret,
	size_t *ret_n, struct err *err)
{
	struct etcd_kv *first = d->reply.pool + d->used;
	const json *item;
	size_t n = 0;

	json_foreach (item, array) {
		if (decode_kv(&first[n], item, &d->arena, err) < 0)
			return err_wrap(err, -EPROTO, "kvs[%zu]", n);
		n++;
	}
	d->used += n;
	*ret = first;
	*ret_n = n;
	return 0;
}

int etcd_decode_range(struct etcd_reply *ret, const char *body, size_t len, struct err *err)
{
	CLEANUP(decoder_done) struct decoder d = {.root = NULL};
	const struct etcd_kv *kvs;
	const json *array;

	if (decoder_init(&d, body, len, err) < 0 ||
		etcd_json_header(&d.reply.header, d.root, err) < 0 ||
		etcd_json_array(d.root, "kvs", &array, err) < 0)
		return -EPROTO;
	d.reply.pool = xcalloc(json_count(array), sizeof(*d.reply.pool));
	if (decode_kvs(&d, array, &kvs, &d.reply.n_kvs, err) < 0 ||
		json_bool_or(d.root, "more", false, &d.reply.more, err) < 0 ||
		json_i64_or(d.root, "count", 0, &d.reply.count, err) < 0)
		return -EPROTO;
	d.reply.kvs = d.reply.pool;
	return decoder_finish(&d, ret);
}

static int decode_op(
	struct decoder *d, const json *item, struct etcd_op_reply *ret, struct err *err)
{
	const json *got = json_get(item, "response_range");
	const json *deleted = json_get(item, "response_delete_range");
	const json *array;

	if (got) {
		ret->kind = ETCD_OP_GET;
		if (etcd_json_array(got, "kvs", &array, err) < 0 ||
			decode_kvs(d, array, &ret->kvs, &ret->n_kvs, err) < 0 ||
			json_bool_or(got, "more", false, &ret->more, err) < 0 ||
			json_i64_or(got, "count", 0, &ret->count, err) < 0)
			return -EPROTO;
		return 0;
	}
	if (deleted) {
		ret->kind = ETCD_OP_DELETE;
		return json_i64_or(deleted, "deleted", 0, &ret->deleted, err) < 0 ? -EPROTO : 0;
	}
	if (json_get(item, "response_txn")) {
		ret->kind = ETCD_OP_NESTED;
		return 0;
	}
	if (!json_get(item, "response_put"))
		return err_set(err, -EPROTO, "neither a range, a put nor a delete");
	ret->kind = ETCD_OP_PUT;
	return 0;
}

int etcd_decode_txn(struct etcd_reply *ret, const char *body, size_t len, struct err *err)
{
	CLEANUP(decoder_done) struct decoder d = {.root = NULL};
	const json *array;
	const json *item;
	size_t kvs = 0;

	if (decoder_init(&d, body, len, err) < 0 ||
		etcd_json_header(&d.reply.header, d.root, err) < 0 ||
		json_bool_or(d.root, "succeeded", false, &d.reply.succeeded, err) < 0 ||
		etcd_json_array(d.root, "responses", &array, err) < 0)
		return -EPROTO;
	json_foreach (item, array)
		kvs += json_count(json_at(item, "response_range/kvs"));
	d.reply.pool = xcalloc(kvs, sizeof(*d.reply.pool));
	d.reply.ops = xcalloc(json_count(array), sizeof(*d.reply.ops));
	json_foreach (item, array) {
		if (decode_op(&d, item, &d.reply.ops[d.reply.n_ops], err) < 0)
			return err_wrap(err, -EPROTO, "responses[%zu]", d.reply.n_ops);
		d.reply.n_ops++;
	}
	return decoder_finish(&d, ret);
}

static int decode_lease(struct decoder *d, const json *object, struct err *err)
{
	if (etcd_json_header(&d->reply.header, object, err) < 0 ||
		json_i64_or(object, "ID", 0, &d->reply.lease, err) < 0 ||
		json_i64_or(object, "TTL", 0, &d->reply.ttl, err) < 0)
		return -EPROTO;
	/* a lease that does not exist any more has a TTL of 0 or, in a time-to-live answer, -1 */
	d->reply.ttl = MIN(MAX(d->reply.ttl, 0), ETCD_TTL_MAX);
	return 0;
}

int etcd_decode_grant(struct etcd_reply *ret, const char *body, size_t len, struct err *err)
{
	CLEANUP(decoder_done) struct decoder d = {.root = NULL};

	if (decoder_init(&d, body, len, err) < 0 || decode_lease(&d, d.root, err) < 0)
		return -EPROTO;
	return decoder_finish(&d, ret);
}

int etcd_decode_keepalive(struct etcd_reply *ret, const char *body, size_t len, struct err *err)
{
	CLEANUP(decoder_done) struct decoder d = {.root = NULL};
	CLEANUP(etcd_frames_done) struct etcd_frames frames;
	const char *message;
	size_t message_len;
	int rc;

	etcd_frames_init(&frames, len, 0);
	if (etcd_frames_add(&frames, body, len, err) < 0)
		return -EPROTO;
	rc = etcd_frames_next(&frames, &message, &message_len, err);
	if (rc < 0)
		return -EPROTO;
	if (rc == 0)
		return err_set(err, -EPROTO, "the response is empty or truncated");
	if (decoder_init(&d, message, message_len, err) < 0)
		return -EPROTO;
	if (json_get(d.root, "error"))
		return err_set(err, -EREMOTEIO, "the response is an error");
	if (!json_is_object(json_get(d.root, "result")))
		return err_set(err, -EPROTO, "'result' is missing");
	if (decode_lease(&d, json_get(d.root, "result"), err) < 0)
		return err_wrap(err, -EPROTO, "result");
	return decoder_finish(&d, ret);
}

int etcd_decode_header(struct etcd_reply *ret, const char *body, size_t len, struct err *err)
{
	CLEANUP(decoder_done) struct decoder d = {.root = NULL};

	if (decoder_init(&d, body, len, err) < 0 ||
		etcd_json_header(&d.reply.header, d.root, err) < 0)
		return -EPROTO;
	return decoder_finish(&d, ret);
}

int etcd_decode_authenticate(struct etcd_reply *ret, const char *body, size_t len, struct err *err)
{
	CLEANUP(decoder_done) struct decoder d = {.root = NULL};
	const char *token;

	if (decoder_init(&d, body, len, err) < 0 ||
		etcd_json_header(&d.reply.header, d.root, err) < 0 ||
		json_str(d.root, "token", &token, err) < 0)
		return -EPROTO;
	/* the token is copied into a header line as it is */
	for (const char *p = token; *p; p++)
		if (*p <= ' ' || *p > '~')
			return err_set(err, -EPROTO, "'token' contains invalid characters");
	if (!*token)
		return err_set(err, -EPROTO, "'token' is empty");
	d.reply.token = xstrdup(token);
	return decoder_finish(&d, ret);
}

int etcd_decode_version(
	char version[ETCD_VERSION_MAX], const char *body, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *root = NULL;
	const char *text;
	size_t n;

	if (json_parse(body, len, &root, err) < 0)
		return err_wrap(err, -EPROTO, "invalid response");
	if (json_str(root, "etcdserver", &text, err) < 0)
		return -EPROTO;
	n = strspn(text, "0123456789.abcdefghijklmnopqrstuvwxyz-+~");
	if (!n || text[n] || n >= ETCD_VERSION_MAX)
		return err_set(err, -EPROTO, "'etcdserver' is not a version");
	snprintf(version, ETCD_VERSION_MAX, "%s", text);
	return 0;
}

void etcd_watch_message_done(struct etcd_watch_message *message)
{
	free(message->events);
	free(message->arena);
	*message = (struct etcd_watch_message){0};
}

static int decode_events(
	struct etcd_watch_message *message, const json *array, struct buf *arena, struct err *err)
{
	const json *item;

	message->events = xcalloc(json_count(array), sizeof(*message->events));
	json_foreach (item, array) {
		struct etcd_event *event = &message->events[message->n_events];
		const char *type;
		const json *kv;

		if (json_str_or(item, "type", "PUT", &type, err) < 0 ||
			json_object(item, "kv", &kv, err) < 0 ||
			decode_kv(&event->kv, kv, arena, err) < 0)
			return err_wrap(err, -EPROTO, "events[%zu]", message->n_events);
		event->deleted = text_eq(type, "DELETE");
		if (!event->deleted && !text_eq(type, "PUT"))
			return err_set(err, -EPROTO, "events[%zu]: neither a put nor a delete",
				message->n_events);
		message->n_events++;
	}
	return 0;
}

static int decode_watch_result(
	struct etcd_watch_message *message, const json *result, struct buf *arena, struct err *err)
{
	const json *events;
	const char *reason;

	if (etcd_json_header(&message->header, result, err) < 0 ||
		json_bool_or(result, "created", false, &message->created, err) < 0 ||
		json_bool_or(result, "canceled", false, &message->canceled, err) < 0 ||
		json_bool_or(result, "fragment", false, &message->fragment, err) < 0 ||
		json_i64_or(result, "compact_revision", 0, &message->compact_revision, err) < 0 ||
		json_str_or(result, "cancel_reason", "", &reason, err) < 0 ||
		etcd_json_array(result, "events", &events, err) < 0 ||
		decode_events(message, events, arena, err) < 0)
		return err_wrap(err, -EPROTO, "result");
	if (*reason) {
		message->failed = true;
		error_from_reason(&message->error, reason);
	}
	return 0;
}

int etcd_decode_watch(struct etcd_watch_message *ret, const char *line, size_t len, struct err *err)
{
	CLEANUP(etcd_watch_message_done) struct etcd_watch_message message = {.created = false};
	CLEANUP(json_freep) json *root = NULL;
	CLEANUP(buf_done) struct buf arena = BUF_INIT(0);

	if (json_parse(line, len, &root, err) < 0)
		return err_wrap(err, -EPROTO, "watch message");
	if (json_get(root, "error")) {
		message.failed = true;
		etcd_decode_error(&message.error, 200, line, len);
	} else if (!json_is_object(json_get(root, "result"))) {
		return err_set(err, -EPROTO, "watch message: 'result' is missing");
	} else {
		arena_init(&arena, len);
		if (decode_watch_result(&message, json_get(root, "result"), &arena, err) < 0)
			return err_wrap(err, -EPROTO, "watch message");
	}
	message.arena = buf_take(&arena);
	*ret = message;
	message = (struct etcd_watch_message){0};
	return 0;
}

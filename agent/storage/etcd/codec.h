/*
 * Encodes requests for the gateway and decodes its answers. Pure.
 *
 * Decoding depends on the fields that are present, never on etcd's version: an absent field is
 * zero, 64-bit integers are texts, and errors come in several shapes, from proxies and TLS
 * listeners also as plain text. A decoded answer owns everything it points to (in one arena); keys
 * and values are followed by a NUL that is not counted. The decode functions fill *ret only on
 * success, else they return -EPROTO with a text that names the field. etcd_reply_done() releases an
 * answer, or does nothing for a zeroed one.
 */
#ifndef ETCD_CODEC_H
#define ETCD_CODEC_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

struct etcd_header {
	uint64_t cluster_id;
	uint64_t member_id;
	int64_t revision; /* of the store, not of the keys; 0: the answer has none */
	uint64_t raft_term;
};

struct etcd_kv {
	const char *key;
	size_t key_len;
	const char *value;
	size_t value_len;
	int64_t create_revision;
	int64_t mod_revision;
	int64_t version;
	int64_t lease; /* 0: none */
};

enum etcd_op_kind { ETCD_OP_GET, ETCD_OP_PUT, ETCD_OP_DELETE, ETCD_OP_NESTED };

/* The answer to one operation of the applied branch, in the order of the operations. */
struct etcd_op_reply {
	enum etcd_op_kind kind;
	const struct etcd_kv *kvs; /* gets */
	size_t n_kvs;
	bool more;
	int64_t count;	 /* gets: keys in the range */
	int64_t deleted; /* deletes: keys deleted */
};

/* etcd's own limit. Larger values in answers are reduced to it, so that no calculation
 * overflows. */
#define ETCD_TTL_MAX ((int64_t)9000000000)

struct etcd_reply {
	struct etcd_header header;
	bool succeeded;	     /* txn: all compares were true */
	struct etcd_kv *kvs; /* range */
	size_t n_kvs;
	bool more;
	int64_t count;
	struct etcd_op_reply *ops; /* txn */
	size_t n_ops;
	int64_t lease; /* grant, keepalive */
	int64_t ttl;   /* seconds, up to ETCD_TTL_MAX; 0: the lease does not exist any more */
	char *token;   /* authenticate */
	/* private */
	struct etcd_kv *pool;
	char *arena;
};

void etcd_reply_done(struct etcd_reply *reply);

[[nodiscard]] int etcd_decode_range(
	struct etcd_reply *ret, const char *body, size_t len, struct err *err);
[[nodiscard]] int etcd_decode_txn(
	struct etcd_reply *ret, const char *body, size_t len, struct err *err);
[[nodiscard]] int etcd_decode_grant(
	struct etcd_reply *ret, const char *body, size_t len, struct err *err);
/* The body of a keepalive is a stream of one message, {"result":{…}} and a newline. -EREMOTEIO: the
 * message is an error; read it with etcd_decode_error(). */
[[nodiscard]] int etcd_decode_keepalive(
	struct etcd_reply *ret, const char *body, size_t len, struct err *err);
/* For a revoked lease and every other answer that has only a header. */
[[nodiscard]] int etcd_decode_header(
	struct etcd_reply *ret, const char *body, size_t len, struct err *err);
[[nodiscard]] int etcd_decode_authenticate(
	struct etcd_reply *ret, const char *body, size_t len, struct err *err);
/* GET /version; version is filled with "3.4.23". */
#define ETCD_VERSION_MAX 32
[[nodiscard]] int etcd_decode_version(
	char version[ETCD_VERSION_MAX], const char *body, size_t len, struct err *err);

/* The kind of a failure. Decided by gRPC code and message, because both the HTTP status and the
 * code differ between versions. */
enum etcd_error_kind {
	ETCD_ERROR_NONE,
	ETCD_ERROR_TRANSPORT,	/* no answer, or none from etcd */
	ETCD_ERROR_UNAVAILABLE, /* etcd cannot serve the request now: no leader, timed out, … */
	ETCD_ERROR_NO_LEADER,	/* this member sees no leader; nothing was done */
	ETCD_ERROR_TOKEN,	/* the token is not valid: log in again */
	ETCD_ERROR_AUTH_OLD,	/* users or roles have just changed: repeat the request */
	ETCD_ERROR_AUTH_OFF,	/* authentication is not enabled */
	ETCD_ERROR_LOGIN,	/* wrong user or password */
	ETCD_ERROR_PERMISSION,	/* the user lacks the permission */
	ETCD_ERROR_CERTIFICATE_NAME, /* client certificate with a CN while authentication is on */
	ETCD_ERROR_NOSPACE,
	ETCD_ERROR_LEASE_NOT_FOUND,
	ETCD_ERROR_LEASE_EXISTS,
	ETCD_ERROR_COMPACTED,
	ETCD_ERROR_FUTURE_REVISION,
	ETCD_ERROR_BUSY,	 /* too many requests: refused, may be repeated later */
	ETCD_ERROR_TOO_LARGE,	 /* the request is too large */
	ETCD_ERROR_TOO_MANY_OPS, /* the transaction exceeds --max-txn-ops */
	ETCD_ERROR_PROXY,	 /* an HTTP status 4xx that does not come from etcd */
	ETCD_ERROR_NO_GATEWAY,	 /* the path is unknown: there is no gateway */
	ETCD_ERROR_LEARNER,	 /* a learner, which serves no requests */
	ETCD_ERROR_STOPPED,	 /* this member of etcd was removed or ends; perhaps applied */
	ETCD_ERROR_DROPPED,	 /* it was not the time: a new leader is being made; not applied */
	ETCD_ERROR_CORRUPT,	 /* the members' data differ: nothing is written any more */
	ETCD_ERROR_UNHEALTHY,	 /* a voter does not answer, or was connected for less than 5 s */
	ETCD_ERROR_NOT_IN_SYNC,	 /* the learner is not in sync yet */
	ETCD_ERROR_STALE,	 /* the answer has a lower raft term than an earlier one */
	ETCD_ERROR_FOREIGN,	 /* belongs to another cluster */
	ETCD_ERROR_ANSWER_TOO_LARGE, /* above our limit */
	ETCD_ERROR_REFUSED,	     /* any other definite refusal: a bad request; stays the last */
};

struct etcd_error {
	enum etcd_error_kind kind;
	char text[512]; /* etcd's message, and the remedy if there is one; printable */
};

/* True: the request that got this answer was not and will not be applied. */
bool etcd_error_definite(enum etcd_error_kind kind);
/* True: the failure may be temporary, so trying again makes sense. */
bool etcd_error_passing(enum etcd_error_kind kind);
/* True: every endpoint would give the same answer. */
bool etcd_error_permanent(enum etcd_error_kind kind);
/* True: the error is about the endpoint, not only about the request. */
bool etcd_error_of_endpoint(enum etcd_error_kind kind);
/* True: the request was declined, and that is neither an ordinary answer nor part of an outage or an alarm. */
bool etcd_error_is_refusal(enum etcd_error_kind kind);

/* Decodes a failure: any HTTP status but 200, or a stream frame with "error". Never fails: an
 * answer that cannot be read becomes ETCD_ERROR_TRANSPORT or _PROXY, with the status and the beginning of the
 * body. */
void etcd_decode_error(struct etcd_error *ret, int status, const char *body, size_t len);

struct etcd_event {
	bool deleted; /* then kv has only key and mod_revision */
	struct etcd_kv kv;
};

struct etcd_watch_message {
	struct etcd_header header;
	bool created;
	bool canceled;
	bool fragment;		  /* the next message continues the last revision */
	int64_t compact_revision; /* for canceled watches; 0: canceled for another reason */
	bool failed; /* error is set: the frame was {"error":…}, or canceled with a reason */
	struct etcd_error error;
	struct etcd_event *events;
	size_t n_events;
	/* private */
	char *arena;
};

void etcd_watch_message_done(struct etcd_watch_message *message);
[[nodiscard]] int etcd_decode_watch(
	struct etcd_watch_message *ret, const char *line, size_t len, struct err *err);

/* A range of keys in etcd's terms. end NULL: only the key itself. */
struct etcd_range_request {
	const void *key;
	size_t key_len;
	const void *end; /* first key behind the range */
	size_t end_len;
	int64_t limit;		  /* 0: all */
	int64_t revision;	  /* 0: newest */
	int64_t min_mod_revision; /* older keys are left out */
	bool keys_only;
};

[[nodiscard]] int etcd_encode_range(struct buf *b, const struct etcd_range_request *request);
/* A stream with progress notifications; start_revision > 0. */
[[nodiscard]] int etcd_encode_watch(struct buf *b, const void *key, size_t key_len, const void *end,
	size_t end_len, int64_t start_revision);
[[nodiscard]] int etcd_encode_grant(struct buf *b, int64_t lease, int64_t ttl);
[[nodiscard]] int etcd_encode_lease(struct buf *b, int64_t lease); /* keepalive, revoke */
[[nodiscard]] int etcd_encode_authenticate(struct buf *b, const char *user, const char *password);

/* The first key after all keys that begin with prefix: the last byte below 0xff is incremented, the
 * bytes after it are removed. New, *ret_len bytes; "\0" (everything) for an empty prefix. */
char *etcd_prefix_end(const void *prefix, size_t len, size_t *ret_len);
/* The first key without a NUL after this one; new. */
char *etcd_key_after(const char *key);

/*
 * struct etcd_pages: splits the listing of a prefix into ranges, so that each page costs etcd time
 * in proportion to the answer. Pure.
 *
 * For each page etcd counts all keys up to the end of the requested range, so the pages of one long
 * range cost more the more keys follow them. Therefore each page is requested with an end nearby:
 * that of all keys which share their first bytes with the first key of the page. The earlier pages
 * determine the number of these bytes. Ranges that are too long or too short cost time, but never
 * miss a key.
 */
struct etcd_pages {
	char *prefix, *prefix_end;
	size_t prefix_len, prefix_end_len;
	char *key, *end; /* the next range to request */
	size_t key_len, end_len;
	size_t shared; /* number of bytes that all keys of a range share */
	bool begun;    /* the range has returned keys already */
};

void etcd_pages_init(struct etcd_pages *pages, const char *prefix);
void etcd_pages_done(struct etcd_pages *pages);
/* Starts again with the first key. */
void etcd_pages_restart(struct etcd_pages *pages);
/* Sets the ends of the range to request; they live until the next call. */
void etcd_pages_ask(const struct etcd_pages *pages, struct etcd_range_request *request);
/* Takes the answer to that request; limit is the one it was sent with. False: it was the last
 * page. */
bool etcd_pages_take(struct etcd_pages *pages, const struct etcd_reply *reply, int64_t limit);

#endif

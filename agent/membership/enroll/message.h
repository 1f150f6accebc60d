/*
 * The two messages of an enrolment, the joiner's request and the inviter's answer, as JSON:
 *
 *     {"format":1,"name":"mgt2","version":"0.1.0","addresses":["10.0.0.2"],"port":13001,
 *      "csr":"-----BEGIN CERTIFICATE REQUEST-----…"}
 *     {"format":1,"version":"0.1.0","certificate":"-----BEGIN CERTIFICATE-----…","bundle":"…"}
 *     {"format":1,"version":"0.1.0","error":{"code":"token","text":"already used by …"}}
 * The joiner adds what a collective that runs its own etcd has to know, unless it has an etcd configured:
 *
 *     "etcd":{"version":"3.4.23","client":13002,"peer":13003,"reached":false}
 * Such a collective first answers with the code "reach" and addresses. The joiner tries them, and asks again with
 * "reached":true. Only then it is registered.
 *
 * Each message is sent over TLS as one frame of type 1 (wire/frame.h). The functions here are pure.
 * Both decoders must cope with input from strangers: sizes are limited, required members must be
 * present and have the right type, and texts must be printable ASCII (PEM and the bundle may also
 * have newlines). Unknown members are ignored, so that a later version can add some.
 *
 * `format` is raised when the meaning of a message changes. A side that receives another format
 * than its own reports the code "version" and names both versions.
 */
#ifndef ENROLL_MESSAGE_H
#define ENROLL_MESSAGE_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/macros.h"

#define ENROLL_FORMAT	       1
#define ENROLL_REQUEST_MAX     65536
#define ENROLL_ANSWER_MAX      262144
#define ENROLL_ADDRESSES_MAX   16
#define ENROLL_ADDRESS_LEN_MAX 255
#define ENROLL_VERSION_LEN_MAX 64
#define ENROLL_TEXT_LEN_MAX    512

/* The joiner's part in the collective's own etcd. */
struct enroll_etcd {
	char version[32]; /* of the program; "": it is not installed */
	int client_port, peer_port;
	bool foreign_address; /* member.address, the first address, is not on an interface of the joiner */
	bool reached;	      /* the joiner has reached the addresses of ENROLL_REACH */
};

struct enroll_request {
	char *name;
	char *version;
	char *addresses[ENROLL_ADDRESSES_MAX]; /* of the joiner, the preferred one first */
	size_t address_count;
	int port; /* on which the joiner will listen as a member */
	char *csr;
	bool active; /* it is an active member now, of this collective or of another one */
	struct enroll_etcd *etcd; /* NULL: the joiner has an etcd configured */
};

enum enroll_code {
	ENROLL_OK,
	ENROLL_BAD_TOKEN,   /* "token": unknown, used, revoked, expired, or for another name */
	ENROLL_BAD_VERSION, /* "version": the two sides use different formats */
	ENROLL_BAD_REQUEST, /* "request": malformed request or certificate request */
	ENROLL_NO_QUORUM,   /* "quorum" */
	ENROLL_UNAVAILABLE, /* "unavailable": a temporary problem; the same key may try again */
	ENROLL_REACH,	    /* "reach": nothing is registered yet; text: see enroll/client.h */
	ENROLL_PORTS,	    /* "ports": the collective can't reach ports of the joiner */
	ENROLL_KEY,	    /* "key": the joiner's key is or was that of another member */
	ENROLL_REFUSED,	    /* "refused": the collective does not accept this member */
};

struct enroll_answer {
	enum enroll_code code;
	char *text; /* the reason; NULL with ENROLL_OK */
	char *address; /* with ENROLL_REACH, optional: at which the inviter was reached, as it sees it */
	char *certificate; /* with ENROLL_OK only */
	char *bundle;	   /* with ENROLL_OK only; wiped when freed */
};

/* Both encoders append to b and fail only with -EMSGSIZE. In an answer's text unprintable
 * characters become '?', and a text that is too long is cut. `version` is always that of this
 * agent. */
[[nodiscard]] int enroll_request_encode(const struct enroll_request *request, struct buf *b);
[[nodiscard]] int enroll_answer_encode(
	const struct enroll_answer *answer, const char *version, struct buf *b);

/* -EPROTONOSUPPORT: another format; the error names both formats and versions. -EBADMSG: invalid in
 * any other way; the error quotes nothing of the message. After an error there is nothing to
 * free. */
[[nodiscard]] int enroll_request_decode(const char *text, size_t len, const char *version,
	struct enroll_request *ret, struct err *err);
[[nodiscard]] int enroll_answer_decode(const char *text, size_t len, const char *version,
	struct enroll_answer *ret, struct err *err);

void enroll_request_done(struct enroll_request *request);
void enroll_answer_done(struct enroll_answer *answer);

#endif

/*
 * struct bundle: everything that a server needs to be a member of its collective. It is kept in the
 * file cfg/collective (mode 0600), and sent to a joiner during its enrolment. Its text:
 *
 *     collective-bundle 1                   2 where there is a held-key; 3 with own-etcd or epoch
 *     id 5f0c…                              1 to 48 letters, digits and '-'
 *     key BASE64                            the collective key, 32 bytes
 *     held-key BASE64                       others that still count, only while keys are changed
 *     ca-key BASE64                         the CA's private key (PEM inside)
 *     ca-certificate BASE64
 *     endpoint https://etcd1:2379           once or more
 *     prefix /confluent/
 *     etcd-ca BASE64                        this and what follows only where it is set
 *     etcd-user BASE64
 *     etcd-password BASE64
 *     etcd-certificate BASE64
 *     etcd-key BASE64
 *     allow-loopback yes
 *     own-etcd yes                          the members run etcd themselves; only in format 3
 *     alone yes                             nobody has been invited yet; only in format 3
 *     epoch 2                               counts the replacements of etcd; only in format 3
 *     revision 1234                         of the database that the bundle agrees with; only in format 3
 *     member 10.0.0.2:13001                 where members can be asked, none or more; only in format 3
 *     check 64 hex digits                   SHA-256 over all lines above
 * The order of the lines between the first one and `check` does not matter. `check` reveals a
 * damaged copy, but not a forged one: anybody who can write the file can compute it. The parser is
 * strict: unknown or repeated fields, misplaced blanks, a missing line end and anything after
 * `check` are errors, which name the line and never quote it. A newer format is refused with the
 * advice to upgrade.
 *
 * While the collective key is being changed (docs/secrets.md), the bundle has several keys. New
 * values are sealed and authenticated with `key`; values under a held key can still be opened and
 * verified. An agent that knows no held keys refuses format 2.
 *
 * A bundle has format 3 only if its collective runs its own etcd, or has done so.
 *
 * The caller may set all members of the struct directly. The texts must be malloc'ed, and belong to
 * the bundle.
 */
#ifndef TRUST_BUNDLE_H
#define TRUST_BUNDLE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "trust/kdf.h"

#define BUNDLE_FORMAT	     3		  /* the newest */
#define BUNDLE_TEXT_MAX	     (160 * 1024) /* bytes, the file; a ceiling for file_read() */
#define BUNDLE_ID_MAX	     48
#define BUNDLE_ENDPOINTS_MAX 32
#define BUNDLE_ENDPOINT_MAX  512   /* bytes each */
#define BUNDLE_PREFIX_MAX    256   /* bytes */
#define BUNDLE_WORD_MAX	     1024  /* bytes of user and of password */
#define BUNDLE_PEM_MAX	     16384 /* bytes of each PEM */
#define BUNDLE_HELD_MAX	     4	   /* held keys */
#define BUNDLE_MEMBERS_MAX   32
#define BUNDLE_MEMBER_MAX    300 /* bytes each */

struct bundle {
	char *id;
	unsigned char key[KDF_KEY_LEN];
	unsigned char held[BUNDLE_HELD_MAX][KDF_KEY_LEN];
	size_t held_count;
	char *ca_key; /* PEM */
	char *ca_certificate;
	char **endpoints;
	size_t endpoint_count;
	char *prefix;	 /* begins and ends with '/' */
	char *etcd_ca;	 /* PEM; NULL: the system's */
	char *etcd_user; /* with etcd_password, or both NULL */
	char *etcd_password;
	char *etcd_certificate; /* PEM, with etcd_key, or both NULL */
	char *etcd_key;
	bool allow_loopback; /* endpoints may be loopback addresses; see etcd.allow_loopback */
	/* The members run etcd themselves: the certificates follow from the keys (trust/etcd_ca.h). */
	bool own_etcd;
	/* The first change of a node has founded the collective, and nobody has been invited yet: to users this server is
	 * standalone. */
	bool alone;
	unsigned
		epoch; /* raised when another etcd takes the place of the present one; the highest counts */
	int64_t revision; /* of the database that the bundle is known to agree with; 0: unknown */
	char **members;	  /* as "10.0.0.2:13001" */
	size_t member_count;
};

/* Returns an empty bundle. */
struct bundle *bundle_new(void);
/* Makes the bundle of a new collective, with a random id, key and CA. The caller sets the etcd
 * part. */
[[nodiscard]] int bundle_found(struct bundle **ret, usec_t now, struct err *err);
/* Wipes and frees; NULL is fine. */
void bundle_free(struct bundle *b);
void bundle_add_endpoint(struct bundle *b, const char *url);

/* The collective keys, held ones included; the key at index 0 is the current one. */
size_t bundle_key_count(const struct bundle *b);
const unsigned char *bundle_key_at(const struct bundle *b, size_t i);
/* Adds a held key, unless the bundle has the key already. -ENOSPC: there are BUNDLE_HELD_MAX. */
[[nodiscard]] int bundle_hold_key(
	struct bundle *b, const unsigned char key[KDF_KEY_LEN], struct err *err);
/* Makes this key the current one; the previous one becomes a held key. */
[[nodiscard]] int bundle_set_current_key(
	struct bundle *b, const unsigned char key[KDF_KEY_LEN], struct err *err);
/* Wipes and removes a held key. False: there is no such held key. */
bool bundle_drop_key(struct bundle *b, const unsigned char key[KDF_KEY_LEN]);

bool bundle_id_valid(const char *id);
/* Checks that all required members are set and within their limits. -EINVAL: the error names the
 * field. Does not check the CA; ca_open() does. */
[[nodiscard]] int bundle_check(const struct bundle *b, struct err *err);

/* Calls bundle_check() and returns the text; secret_free() it. */
[[nodiscard]] int bundle_encode(const struct bundle *b, char **ret_text, struct err *err);
/* -EINVAL: the text is not a complete bundle, or the CA's certificate is not for its key.
 * -EPROTONOSUPPORT: a newer format. -EMSGSIZE: longer than BUNDLE_TEXT_MAX. */
[[nodiscard]] int bundle_parse(struct bundle **ret, const char *text, size_t len, struct err *err);

DEFINE_CLEANUP(struct bundle *, bundle_free)

#endif

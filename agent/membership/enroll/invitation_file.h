/*
 * The format of the file that holds this server's invitations (enroll/invitations.h). The first
 * line names the format, the last one has a checksum that reveals a damaged file. Between them is
 * one line per invitation, with eleven fields separated by one blank ("-": none):
 *
 *     collective-invitations 1
 *     NAME ROLE STATE CREATED EXPIRES ENDED IDENTITY KEY REDEEMER ADDRESS ASKED
 *     check SHA-256 over all lines above
 * Times are microseconds of CLOCK_REALTIME, IDENTITY and KEY are hexadecimal, REDEEMER is
 * "sha256:…". Pure functions.
 */
#ifndef ENROLL_INVITATION_FILE_H
#define ENROLL_INVITATION_FILE_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/macros.h"
#include "base/name.h"
#include "base/usec.h"
#include "enroll/invitations.h"
#include "trust/privkey.h"

#define INVITATION_FILE_ADDRESS_MAX 63 /* characters */
#define INVITATION_FILE_LINE_MAX    512
#define INVITATION_FILE_TEXT_MAX    ((INVITATIONS_MAX + 2) * INVITATION_FILE_LINE_MAX)

struct invitation_entry {
	char name[NAME_MAX_LEN + 1];
	bool voting;
	enum invitation_state state;
	usec_t created, expires, ended, asked;
	/* Not in the file; see enroll/invitations.c. 0: the clock does not say so now. */
	usec_t early;  /* when the clock was first seen to be before `created` */
	usec_t lapsed; /* when the invitation was first seen expired while it still had its key */
	unsigned char identity[INVITATION_IDENTITY_LEN];
	bool has_key; /* false: the invitation can't be redeemed any more */
	unsigned char key[INVITATION_KEY_LEN];
	char redeemer[PRIVKEY_HASH_LEN + 1];	       /* "": none */
	char address[INVITATION_FILE_ADDRESS_MAX + 1]; /* "": none */
};

/* True for a text of 1 to INVITATION_FILE_ADDRESS_MAX printable characters without blanks. */
bool invitation_file_address_valid(const char *address);

/* Appends the file's text to b. The caller must wipe b, because it holds keys. */
[[nodiscard]] int invitation_file_encode(
	const struct invitation_entry *entries, size_t count, struct buf *b, struct err *err);
/* Parses b in place, which destroys its text; the caller must wipe b. -EBADMSG: the error names the
 * invalid line and quotes nothing of it, because it may hold a key. */
[[nodiscard]] int invitation_file_decode(
	struct buf *b, struct invitation_entry **ret, size_t *ret_count, struct err *err);
/* Wipes and frees the entries. */
void invitation_file_free(struct invitation_entry *entries, size_t count);

/* Returns the entry with that identity, or NULL. Compares all entries in constant time, so that the
 * time taken tells a stranger nothing about them. */
struct invitation_entry *invitation_file_find(
	struct invitation_entry *entries, size_t count, const void *identity, size_t len);

#endif

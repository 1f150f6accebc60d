/*
 * The parser is strict, because the file decides who may become a member: one invalid line makes
 * the whole file invalid.
 */
#include "config.h"
#include "enroll/invitation_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/b64.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "trust/kdf.h"

#define FORMAT_LINE "collective-invitations 1\n"
#define CHECK_WORD  "check "
#define CHECK_LEN   (sizeof(CHECK_WORD) - 1 + KDF_SHA256_LEN + 1)
#define FIELDS	    11

static int add_hex(struct buf *b, bool present, const void *data, size_t len)
{
	char *hex;
	int rc;

	if (!present)
		return buf_str(b, "-");
	hex = hex_encode(data, len);
	rc = buf_str(b, hex);
	secret_free(hex);
	return rc;
}

static int encode_entry(const struct invitation_entry *e, struct buf *b)
{
	int rc = buf_printf(b, "%s %s %s %" PRId64 " %" PRId64 " %" PRId64 " ", e->name,
		e->voting ? "voting" : "nonvoting", invitation_state_name(e->state), e->created,
		e->expires, e->ended);

	if (rc == 0)
		rc = add_hex(b, true, e->identity, sizeof(e->identity));
	if (rc == 0)
		rc = buf_str(b, " ");
	if (rc == 0)
		rc = add_hex(b, e->has_key, e->key, sizeof(e->key));
	if (rc == 0)
		rc = buf_printf(b, " %s %s %" PRId64 "\n", *e->redeemer ? e->redeemer : "-",
			*e->address ? e->address : "-", e->asked);
	return rc;
}

static int check_line(const struct buf *b, char ret[CHECK_LEN + 1], struct err *err)
{
	char digest[KDF_SHA256_LEN + 1];
	int rc = kdf_sha256_hex(b->data, b->len, digest, err);

	if (rc == 0)
		snprintf(ret, CHECK_LEN + 1, "%s%s\n", CHECK_WORD, digest);
	return rc;
}

int invitation_file_encode(
	const struct invitation_entry *entries, size_t count, struct buf *b, struct err *err)
{
	char check[CHECK_LEN + 1];
	int rc = buf_str(b, FORMAT_LINE);

	for (size_t i = 0; i < count && rc == 0; i++)
		rc = encode_entry(&entries[i], b);
	if (rc < 0)
		return err_set(err, rc, "the invitations file would be too large");
	rc = check_line(b, check, err);
	if (rc < 0)
		return rc;
	return buf_str(b, check);
}

bool invitation_file_address_valid(const char *address)
{
	size_t len = strlen(address);

	if (!len || len > INVITATION_FILE_ADDRESS_MAX)
		return false;
	for (size_t i = 0; i < len; i++) {
		if (address[i] <= ' ' || address[i] > '~')
			return false;
	}
	return true;
}

static bool parse_state(const char *text, enum invitation_state *ret)
{
	for (int i = INVITATION_PENDING; i <= INVITATION_EXPIRED; i++) {
		if (strcmp(text, invitation_state_name((enum invitation_state)i)) == 0) {
			*ret = (enum invitation_state)i;
			return true;
		}
	}
	return false;
}

static bool parse_time(const char *text, usec_t *ret)
{
	return num_i64_range(text, 0, INT64_MAX, ret) == 0;
}

/* Splits the line at its blanks. False: not exactly FIELDS fields. */
static bool invitation_file_split(char *line, char *field[FIELDS])
{
	for (size_t i = 0; i < FIELDS; i++) {
		char *end = strchr(line, ' ');
		bool last = i == FIELDS - 1;

		field[i] = line;
		if (!*line || *line == ' ' || (end == NULL) != last)
			return false;
		if (end) {
			*end = '\0';
			line = end + 1;
		}
	}
	return true;
}

/* True when the state agrees with the other fields. */
static bool is_consistent(const struct invitation_entry *e)
{
	bool asked = *e->redeemer && *e->address;

	switch (e->state) {
	case INVITATION_PENDING:
		return e->has_key && !*e->redeemer && !*e->address;
	case INVITATION_REDEEMING:
		return e->has_key && asked;
	case INVITATION_USED:
		return asked;
	default:
		return !e->has_key;
	}
}

/* Returns NULL, or a text that names the invalid field. */
static const char *parse_entry(char *line, struct invitation_entry *e)
{
	char *f[FIELDS];

	if (!invitation_file_split(line, f))
		return "wrong number of fields";
	if (!name_valid(f[0]))
		return "invalid name";
	snprintf(e->name, sizeof(e->name), "%s", f[0]);
	e->voting = strcmp(f[1], "voting") == 0;
	if (!e->voting && strcmp(f[1], "nonvoting") != 0)
		return "invalid role";
	if (!parse_state(f[2], &e->state))
		return "invalid state";
	if (!parse_time(f[3], &e->created) || !parse_time(f[4], &e->expires) ||
		!parse_time(f[5], &e->ended) || !parse_time(f[10], &e->asked))
		return "invalid time";
	if (hex_decode(f[6], e->identity, sizeof(e->identity)) < 0)
		return "invalid identity";
	e->has_key = strcmp(f[7], "-") != 0;
	if (e->has_key && hex_decode(f[7], e->key, sizeof(e->key)) < 0)
		return "invalid key";
	if (strcmp(f[8], "-") != 0) {
		if (!privkey_hash_valid(f[8]))
			return "invalid redeemer";
		snprintf(e->redeemer, sizeof(e->redeemer), "%s", f[8]);
	}
	if (strcmp(f[9], "-") != 0) {
		if (!invitation_file_address_valid(f[9]))
			return "invalid address";
		snprintf(e->address, sizeof(e->address), "%s", f[9]);
	}
	return is_consistent(e) ? NULL : "the state contradicts the other fields";
}

static int invitation_file_damaged(size_t line, const char *what, struct err *err)
{
	return err_set(err, -EBADMSG, "line %zu: %s", line, what);
}

/* Parses the lines of the invitations; each ends with a newline. Allocates all entries at once:
 * realloc() would leave copies of keys in freed memory. */
static int parse_lines(
	char *text, struct invitation_entry **ret, size_t *ret_count, struct err *err)
{
	struct invitation_entry *entries;
	size_t lines = 0, count = 0;

	for (const char *p = text; (p = strchr(p, '\n')); p++)
		lines++;
	if (lines > INVITATIONS_MAX)
		return invitation_file_damaged(2, "too many invitations", err);
	entries = xcalloc(lines + 1, sizeof(*entries));
	for (char *line = text; *line; count++) {
		char *end = strchr(line, '\n');
		struct invitation_entry *e = &entries[count];
		const char *wrong;

		*end = '\0';
		wrong = parse_entry(line, e);
		if (!wrong &&
			invitation_file_find(entries, count, e->identity, sizeof(e->identity)))
			wrong = "duplicate identity";
		if (wrong) {
			invitation_file_free(entries, lines);
			return invitation_file_damaged(count + 2, wrong, err);
		}
		line = end + 1;
	}
	*ret = entries;
	*ret_count = count;
	return 0;
}

int invitation_file_decode(
	struct buf *b, struct invitation_entry **ret, size_t *ret_count, struct err *err)
{
	const size_t first = sizeof(FORMAT_LINE) - 1;
	char check[CHECK_LEN + 1];
	char *tail;
	int rc;

	if (memchr(buf_cstr(b), '\0', b->len))
		return invitation_file_damaged(1, "the file contains a NUL byte", err);
	if (!text_starts(buf_cstr(b), FORMAT_LINE))
		return invitation_file_damaged(1, "not an invitations file in format 1", err);
	tail = b->len < first + CHECK_LEN ? NULL : b->data + b->len - CHECK_LEN;
	if (!tail || tail[-1] != '\n' || !text_starts(tail, CHECK_WORD))
		return invitation_file_damaged(1, "the checksum at the end is missing", err);
	b->len -= CHECK_LEN;
	rc = check_line(b, check, err);
	if (rc < 0)
		return rc;
	if (strcmp(tail, check) != 0)
		return invitation_file_damaged(1, "the checksum at the end is wrong", err);
	*tail = '\0';
	return parse_lines(b->data + first, ret, ret_count, err);
}

void invitation_file_free(struct invitation_entry *entries, size_t count)
{
	if (entries)
		mem_wipe(entries, count * sizeof(*entries));
	free(entries);
}

struct invitation_entry *invitation_file_find(
	struct invitation_entry *entries, size_t count, const void *identity, size_t len)
{
	struct invitation_entry *found = NULL;

	if (len != INVITATION_IDENTITY_LEN)
		return NULL;
	for (size_t i = 0; i < count; i++) {
		if (mem_equal_const(entries[i].identity, identity, len))
			found = &entries[i];
	}
	return found;
}

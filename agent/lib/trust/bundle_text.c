/*
 * The text of a bundle. The parser stops at the first invalid line and reports its number. It then
 * verifies the checksum, the completeness of the bundle and the CA in it.
 *
 * Buffers with secrets are allocated with their full size at once: a growing buffer would leave
 * copies of secrets in freed memory.
 */
#include "config.h"
#include "trust/bundle.h"

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/b64.h"
#include "base/buf.h"
#include "base/mem.h"
#include "base/num.h"
#include "trust/bundle_fields.h"
#include "trust/ca.h"

#define MAGIC	     "collective-bundle"
#define CHECK	     "check"
#define FLAG_SET     "yes"
#define FORMAT_WIDTH 9 /* digits */
#define NUMBER_WIDTH 19

static int bundle_text_add_line(struct buf *out, const char *name, const char *value)
{
	int rc = buf_str(out, name);

	if (rc == 0)
		rc = buf_add(out, " ", 1);
	if (rc == 0)
		rc = buf_str(out, value);
	return rc < 0 ? rc : buf_add(out, "\n", 1);
}

static int add_coded(struct buf *out, const char *name, const void *data, size_t len)
{
	char *coded = b64_encode(data, len);
	int rc = bundle_text_add_line(out, name, coded);

	secret_free(coded);
	return rc;
}

static int add_list(struct buf *out, const struct bundle *b, const struct bundle_field *f)
{
	size_t count;
	char *const *list = bundle_list_of(b, f, &count);
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < count; i++)
		rc = bundle_text_add_line(out, f->name, list[i]);
	return rc;
}

static int add_number(struct buf *out, const char *name, int64_t number)
{
	return number ? buf_printf(out, "%s %lld\n", name, (long long)number) : 0;
}

static int add_field(struct buf *out, const struct bundle *b, const struct bundle_field *f)
{
	const char *text;
	int rc = 0;

	switch (f->kind) {
	case BUNDLE_PLAIN:
	case BUNDLE_CODED:
		text = *bundle_text_of(b, f);
		if (text)
			rc = f->kind == BUNDLE_PLAIN ? bundle_text_add_line(out, f->name, text)
						     : add_coded(out, f->name, text, strlen(text));
		break;
	case BUNDLE_LIST:
		rc = add_list(out, b, f);
		break;
	case BUNDLE_KEY:
		rc = add_coded(out, f->name, b->key, sizeof(b->key));
		break;
	case BUNDLE_HELD:
		for (size_t i = 0; rc == 0 && i < b->held_count; i++)
			rc = add_coded(out, f->name, b->held[i], KDF_KEY_LEN);
		break;
	case BUNDLE_FLAG:
		if (*(const bool *)bundle_value_of(b, f))
			rc = bundle_text_add_line(out, f->name, FLAG_SET);
		break;
	case BUNDLE_COUNT:
		rc = add_number(out, f->name, *(const unsigned *)bundle_value_of(b, f));
		break;
	case BUNDLE_I64:
		rc = add_number(out, f->name, *(const int64_t *)bundle_value_of(b, f));
		break;
	}
	return rc;
}

static int add_check(struct buf *out)
{
	char digest[KDF_SHA256_LEN + 1];
	int rc = kdf_sha256_hex(out->data, out->len, digest, NULL);

	return rc < 0 ? rc : bundle_text_add_line(out, CHECK, digest);
}

/* The lowest that has everything that matters, so that older versions read as many bundles as possible. */
static int bundle_text_format(const struct bundle *b)
{
	if (b->own_etcd || b->epoch)
		return 3;
	return b->held_count ? 2 : 1;
}

int bundle_encode(const struct bundle *b, char **ret_text, struct err *err)
{
	CLEANUP(buf_wipe) struct buf out = BUF_INIT(BUNDLE_TEXT_MAX);
	int rc = bundle_check(b, err), format = bundle_text_format(b);

	if (rc < 0)
		return err_wrap(err, rc, "the bundle can't be written");
	if (!buf_reserve(&out, BUNDLE_TEXT_MAX))
		return -EMSGSIZE;
	rc = buf_printf(&out, MAGIC " %d\n", format);
	for (size_t i = 0; rc == 0 && i < BUNDLE_FIELDS; i++) {
		if (bundle_fields[i].format <= format)
			rc = add_field(&out, b, &bundle_fields[i]);
	}
	if (rc == 0)
		rc = add_check(&out);
	if (rc < 0)
		return err_errno(err, rc, "the bundle can't be written");
	*ret_text = xstrdup(out.data);
	return 0;
}

/* The reader: one line at a time, "name value". */
struct reader {
	const char *text;
	size_t len;
	size_t at;	  /* beginning of the next line */
	size_t begin;	  /* beginning of this line */
	const char *line; /* not terminated */
	size_t line_len;
	int number;
	int format;
	bool seen[BUNDLE_FIELDS];
};

static int next_line(struct reader *r, struct err *err)
{
	const char *end;

	r->number++;
	if (r->at == r->len)
		return err_set(err, -EINVAL,
			"line %d: the 'check' line is missing (was all of it copied?)", r->number);
	r->begin = r->at;
	r->line = r->text + r->at;
	end = memchr(r->line, '\n', r->len - r->at);
	if (!end)
		return err_set(
			err, -EINVAL, "line %d: no line end (was all of it copied?)", r->number);
	r->line_len = (size_t)(end - r->line);
	r->at += r->line_len + 1;
	return 0;
}

/* Returns the value if the line is "name value", else NULL. The value is not terminated. */
static const char *bundle_text_value_of(const struct reader *r, const char *name, size_t *ret_len)
{
	size_t len = strlen(name);

	if (r->line_len <= len || memcmp(r->line, name, len) != 0 || r->line[len] != ' ')
		return NULL;
	*ret_len = r->line_len - len - 1;
	return r->line + len + 1;
}

static int read_format(struct reader *r, struct err *err)
{
	char digits[FORMAT_WIDTH + 1];
	const char *value;
	size_t len;
	int64_t format;
	int rc = next_line(r, err);

	if (rc < 0)
		return rc;
	value = bundle_text_value_of(r, MAGIC, &len);
	if (value && len <= FORMAT_WIDTH) {
		memcpy(digits, value, len);
		digits[len] = '\0';
		if (*digits != '0' && num_i64_range(digits, 1, INT32_MAX, &format) == 0) {
			if (format <= BUNDLE_FORMAT) {
				r->format = (int)format;
				return 0;
			}
			return err_set(err, -EPROTONOSUPPORT,
				"format %d is newer than what this version knows (%d): upgrade "
				"collective on this host",
				(int)format, BUNDLE_FORMAT);
		}
	}
	return err_set(err, -EINVAL, "line 1: not a bundle (expected '" MAGIC " 1' to '%d')",
		BUNDLE_FORMAT);
}

/* Decodes the base64 of a field. A text must not contain a zero byte. */
static int bundle_text_decode(const struct reader *r, const struct bundle_field *f,
	const char *value, size_t len, struct buf *out, struct err *err)
{
	int rc = b64_decode(value, len, out);

	if (rc == -EMSGSIZE || (rc == 0 && out->len > f->max))
		return err_set(err, -EINVAL, "line %d: '%s' is longer than %zu bytes", r->number,
			f->name, f->max);
	if (rc < 0)
		return err_set(err, -EINVAL, "line %d: '%s' is not base64", r->number, f->name);
	if (f->kind == BUNDLE_CODED && memchr(out->data, '\0', out->len))
		return err_set(err, -EINVAL, "line %d: '%s' holds a zero byte", r->number, f->name);
	return 0;
}

static int take_coded(const struct reader *r, struct bundle *b, const struct bundle_field *f,
	const char *value, size_t len, struct err *err)
{
	/* the decoder writes three bytes at a time */
	CLEANUP(buf_wipe) struct buf out = BUF_INIT(f->max + 2);
	int rc = bundle_text_decode(r, f, value, len, &out, err);

	if (rc < 0)
		return rc;
	if (f->kind == BUNDLE_CODED) {
		*bundle_text_of(b, f) = xstrdup(buf_cstr(&out));
		return 0;
	}
	if (out.len != KDF_KEY_LEN)
		return err_set(err, -EINVAL, "line %d: '%s' does not have %d bytes", r->number,
			f->name, KDF_KEY_LEN);
	if (f->kind == BUNDLE_HELD && b->held_count == BUNDLE_HELD_MAX)
		return err_set(err, -EINVAL, "line %d: more than %d of '%s'", r->number,
			BUNDLE_HELD_MAX, f->name);
	memcpy(f->kind == BUNDLE_HELD ? b->held[b->held_count++] : b->key, out.data, KDF_KEY_LEN);
	return 0;
}

static int take_number(const struct reader *r, struct bundle *b, const struct bundle_field *f,
	const char *value, size_t len, struct err *err)
{
	char digits[NUMBER_WIDTH + 1];
	int64_t number, most = f->kind == BUNDLE_COUNT ? INT32_MAX : INT64_MAX;

	snprintf(digits, sizeof(digits), "%.*s", (int)MIN(len, NUMBER_WIDTH), value);
	/* one form only, so that a bundle has one text */
	if (len > NUMBER_WIDTH || strspn(digits, "0123456789") != len || *digits == '0' ||
		num_i64_range(digits, 1, most, &number) < 0)
		return err_set(err, -EINVAL, "line %d: '%s' is not a number from 1 to %lld",
			r->number, f->name, (long long)most);
	if (f->kind == BUNDLE_COUNT)
		*(unsigned *)bundle_value_of(b, f) = (unsigned)number;
	else
		*(int64_t *)bundle_value_of(b, f) = number;
	return 0;
}

static int take_value(const struct reader *r, struct bundle *b, const struct bundle_field *f,
	const char *value, size_t len, struct err *err)
{
	size_t count = 0;
	char *word;

	switch (f->kind) {
	case BUNDLE_CODED:
	case BUNDLE_KEY:
	case BUNDLE_HELD:
		return take_coded(r, b, f, value, len, err);
	case BUNDLE_FLAG:
		if (len != strlen(FLAG_SET) || memcmp(value, FLAG_SET, len) != 0)
			return err_set(err, -EINVAL, "line %d: '%s' is not '%s'", r->number,
				f->name, FLAG_SET);
		*(bool *)bundle_value_of(b, f) = true;
		return 0;
	case BUNDLE_COUNT:
	case BUNDLE_I64:
		return take_number(r, b, f, value, len, err);
	case BUNDLE_PLAIN:
	case BUNDLE_LIST:
		if (len > f->max)
			return err_set(err, -EINVAL, "line %d: '%s' is longer than %zu bytes",
				r->number, f->name, f->max);
		if (f->kind == BUNDLE_LIST)
			bundle_list_of(b, f, &count);
		if (count == BUNDLE_LIST_MAX)
			return err_set(err, -EINVAL, "line %d: more than %d of '%s'", r->number,
				BUNDLE_LIST_MAX, f->name);
		word = xstrndup(value, len);
		if (f->kind == BUNDLE_PLAIN)
			*bundle_text_of(b, f) = TAKE(word);
		else
			bundle_list_add(b, f, word);
		free(word);
		return 0;
	}
	return -EINVAL;
}

static int read_field(struct reader *r, struct bundle *b, struct err *err)
{
	for (size_t i = 0; i < BUNDLE_FIELDS; i++) {
		const struct bundle_field *f = &bundle_fields[i];
		size_t len;
		const char *value = bundle_text_value_of(r, f->name, &len);

		if (!value || f->format > r->format)
			continue;
		if (r->seen[i] && f->kind != BUNDLE_LIST && f->kind != BUNDLE_HELD)
			return err_set(err, -EINVAL, "line %d: a second '%s'", r->number, f->name);
		r->seen[i] = true;
		return take_value(r, b, f, value, len, err);
	}
	return err_set(err, -EINVAL, "line %d: not a field of a bundle of format %d", r->number,
		r->format);
}

/* Sets *ret_done after a correct `check` line, which is the last one. */
static int read_check(const struct reader *r, bool *ret_done, struct err *err)
{
	char digest[KDF_SHA256_LEN + 1];
	size_t len;
	const char *value = bundle_text_value_of(r, CHECK, &len);
	int rc;

	*ret_done = value != NULL;
	if (!value)
		return 0;
	rc = kdf_sha256_hex(r->text, r->begin, digest, err);
	if (rc < 0)
		return rc;
	if (len != KDF_SHA256_LEN || memcmp(value, digest, len) != 0)
		return err_set(err, -EINVAL,
			"line %d: 'check' does not match: the bundle was damaged or edited",
			r->number);
	if (r->at != r->len)
		return err_set(
			err, -EINVAL, "line %d: something follows the 'check' line", r->number + 1);
	return 0;
}

static int bundle_text_check_ca(const struct bundle *b, struct err *err)
{
	CLEANUP(ca_freep) struct ca *ca = NULL;

	return ca_open(&ca, b->ca_key, b->ca_certificate, err);
}

int bundle_parse(struct bundle **ret, const char *text, size_t len, struct err *err)
{
	CLEANUP(bundle_freep) struct bundle *b = bundle_new();
	struct reader r = {.text = text, .len = len};
	bool done = false;
	int rc;

	if (len > BUNDLE_TEXT_MAX)
		return err_set(
			err, -EMSGSIZE, "the bundle is larger than %d bytes", BUNDLE_TEXT_MAX);
	if (memchr(text, '\0', len))
		return err_set(err, -EINVAL, "not a bundle: there is a zero byte in it");
	rc = read_format(&r, err);
	while (rc == 0 && !done) {
		rc = next_line(&r, err);
		if (rc == 0)
			rc = read_check(&r, &done, err);
		if (rc == 0 && !done)
			rc = read_field(&r, b, err);
	}
	if (rc == 0)
		rc = bundle_check(b, err);
	if (rc == 0)
		rc = bundle_text_check_ca(b, err);
	if (rc == 0)
		*ret = TAKE(b);
	return rc;
}

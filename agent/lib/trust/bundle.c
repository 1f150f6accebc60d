/*
 * The functions that free, check, write and read a bundle all use one table of its fields. Errors name a field as
 * the text does, and never quote its value, because most fields are secret.
 */
#include "config.h"
#include "trust/bundle.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include <openssl/rand.h>

#include "base/b64.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "base/url.h"
#include "trust/ca.h"
#include "trust/ossl.h"

#define ID_BYTES	16
#define BUNDLE_LIST_MAX 32
#define BUNDLE_FIELDS	ARRAY_SIZE(bundle_fields)

enum bundle_kind {
	BUNDLE_PLAIN, /* char *, a word without encoding */
	BUNDLE_CODED, /* char *, base64 in the text */
	BUNDLE_LIST,  /* char **, words without encoding, a line each */
	BUNDLE_KEY,   /* the collective key, base64 */
	BUNDLE_HELD,  /* the held keys, base64, a line each */
	BUNDLE_FLAG,  /* bool, a line "NAME yes" when true */
	BUNDLE_COUNT, /* unsigned, decimal, left out when 0 */
	BUNDLE_I64,   /* int64_t, the same */
};

struct bundle_field {
	const char *name;
	enum bundle_kind kind;
	size_t offset; /* in struct bundle */
	size_t max;    /* bytes */
	bool required;
	int format; /* the lowest that has this field; 0: all have it */
	size_t count; /* BUNDLE_LIST: offset of the number of words, a size_t; at most BUNDLE_LIST_MAX */
};

static const struct bundle_field bundle_fields[] = {
	{"id", BUNDLE_PLAIN, offsetof(struct bundle, id), BUNDLE_ID_MAX, true},
	{"key", BUNDLE_KEY, offsetof(struct bundle, key), KDF_KEY_LEN, true},
	{"held-key", BUNDLE_HELD, offsetof(struct bundle, held), KDF_KEY_LEN, false, .format = 2},
	{"ca-key", BUNDLE_CODED, offsetof(struct bundle, ca_key), BUNDLE_PEM_MAX, true},
	{"ca-certificate", BUNDLE_CODED, offsetof(struct bundle, ca_certificate), BUNDLE_PEM_MAX,
		true},
	{"endpoint", BUNDLE_LIST, offsetof(struct bundle, endpoints), BUNDLE_ENDPOINT_MAX, true,
		.count = offsetof(struct bundle, endpoint_count)},
	{"prefix", BUNDLE_PLAIN, offsetof(struct bundle, prefix), BUNDLE_PREFIX_MAX, true},
	{"etcd-ca", BUNDLE_CODED, offsetof(struct bundle, etcd_ca), BUNDLE_PEM_MAX, false},
	{"etcd-user", BUNDLE_CODED, offsetof(struct bundle, etcd_user), BUNDLE_WORD_MAX, false},
	{"etcd-password", BUNDLE_CODED, offsetof(struct bundle, etcd_password), BUNDLE_WORD_MAX,
		false},
	{"etcd-certificate", BUNDLE_CODED, offsetof(struct bundle, etcd_certificate),
		BUNDLE_PEM_MAX, false},
	{"etcd-key", BUNDLE_CODED, offsetof(struct bundle, etcd_key), BUNDLE_PEM_MAX, false},
	{"allow-loopback", BUNDLE_FLAG, offsetof(struct bundle, allow_loopback), 0, false},
	{"own-etcd", BUNDLE_FLAG, offsetof(struct bundle, own_etcd), 0, false, .format = 3},
	{"alone", BUNDLE_FLAG, offsetof(struct bundle, alone), 0, false, .format = 3},
	{"epoch", BUNDLE_COUNT, offsetof(struct bundle, epoch), 0, false, .format = 3},
	{"revision", BUNDLE_I64, offsetof(struct bundle, revision), 0, false, .format = 3},
	{"member", BUNDLE_LIST, offsetof(struct bundle, members), BUNDLE_MEMBER_MAX, false,
		.format = 3, .count = offsetof(struct bundle, member_count)},
};

static_assert(BUNDLE_ENDPOINTS_MAX == BUNDLE_LIST_MAX && BUNDLE_MEMBERS_MAX == BUNDLE_LIST_MAX,
	"all lists have the same limit");

static void *bundle_value_of(const struct bundle *b, const struct bundle_field *f)
{
	return (char *)b + f->offset;
}

/* The member of b that holds a field of kind BUNDLE_PLAIN or BUNDLE_CODED. */
static char **bundle_text_of(const struct bundle *b, const struct bundle_field *f)
{
	return bundle_value_of(b, f);
}

static char **bundle_list_of(
	const struct bundle *b, const struct bundle_field *f, size_t *ret_count)
{
	*ret_count = *(const size_t *)(const void *)((const char *)b + f->count);
	return *(char ***)bundle_value_of(b, f);
}

static void bundle_list_add(struct bundle *b, const struct bundle_field *f, const char *word)
{
	size_t *count = (size_t *)(void *)((char *)b + f->count);
	char ***list = bundle_value_of(b, f);

	*list = xrealloc(*list, *count + 1, sizeof(**list));
	(*list)[(*count)++] = xstrdup(word);
}

struct bundle *bundle_new(void)
{
	return xcalloc(1, sizeof(struct bundle));
}

static void bundle_list_free(struct bundle *b, const struct bundle_field *f)
{
	size_t count;
	char **list = bundle_list_of(b, f, &count);

	for (size_t i = 0; i < count; i++)
		secret_free(list[i]);
	free(list);
}

void bundle_free(struct bundle *b)
{
	if (!b)
		return;
	for (size_t i = 0; i < BUNDLE_FIELDS; i++) {
		const struct bundle_field *f = &bundle_fields[i];

		if (f->kind == BUNDLE_PLAIN || f->kind == BUNDLE_CODED)
			secret_free(*bundle_text_of(b, f));
		if (f->kind == BUNDLE_LIST)
			bundle_list_free(b, f);
	}
	mem_wipe(b, sizeof(*b));
	free(b);
}

void bundle_add_endpoint(struct bundle *b, const char *url)
{
	b->endpoints = xrealloc(b->endpoints, b->endpoint_count + 1, sizeof(*b->endpoints));
	b->endpoints[b->endpoint_count++] = xstrdup(url);
}

size_t bundle_key_count(const struct bundle *b)
{
	return 1 + b->held_count;
}

const unsigned char *bundle_key_at(const struct bundle *b, size_t i)
{
	return i ? b->held[i - 1] : b->key;
}

static bool has_key(const struct bundle *b, const unsigned char key[KDF_KEY_LEN], size_t *ret)
{
	for (size_t i = 0; i < bundle_key_count(b); i++) {
		if (mem_equal_const(bundle_key_at(b, i), key, KDF_KEY_LEN)) {
			*ret = i;
			return true;
		}
	}
	return false;
}

int bundle_hold_key(struct bundle *b, const unsigned char key[KDF_KEY_LEN], struct err *err)
{
	size_t at;

	if (has_key(b, key, &at))
		return 0;
	if (b->held_count == BUNDLE_HELD_MAX)
		return err_set(err, -ENOSPC, "the limit of %d collective keys has been reached",
			1 + BUNDLE_HELD_MAX);
	memcpy(b->held[b->held_count++], key, KDF_KEY_LEN);
	return 0;
}

int bundle_set_current_key(struct bundle *b, const unsigned char key[KDF_KEY_LEN], struct err *err)
{
	unsigned char former[KDF_KEY_LEN];
	int rc = bundle_hold_key(b, key, err);
	size_t at;

	if (rc < 0 || !has_key(b, key, &at) || at == 0)
		return rc;
	memcpy(former, b->key, KDF_KEY_LEN);
	memcpy(b->key, b->held[at - 1], KDF_KEY_LEN);
	memcpy(b->held[at - 1], former, KDF_KEY_LEN);
	mem_wipe(former, sizeof(former));
	return 0;
}

bool bundle_drop_key(struct bundle *b, const unsigned char key[KDF_KEY_LEN])
{
	size_t at;

	if (!has_key(b, key, &at) || at == 0)
		return false;
	b->held_count--;
	memmove(b->held[at - 1], b->held[at], (b->held_count - (at - 1)) * KDF_KEY_LEN);
	mem_wipe(b->held[b->held_count], KDF_KEY_LEN);
	return true;
}

int bundle_found(struct bundle **ret, usec_t now, struct err *err)
{
	CLEANUP(bundle_freep) struct bundle *b = bundle_new();
	CLEANUP(ca_freep) struct ca *ca = NULL;
	unsigned char id[ID_BYTES];
	int rc;

	if (RAND_bytes(id, sizeof(id)) != 1 || RAND_priv_bytes(b->key, sizeof(b->key)) != 1)
		return ossl_error(err, -EIO, "cannot get random bytes");
	b->id = hex_encode(id, sizeof(id));
	rc = ca_make(&ca, b->id, now, err);
	if (rc == 0)
		rc = ca_key_pem(ca, &b->ca_key, err);
	if (rc < 0)
		return err_wrap(err, rc, "cannot create a collective");
	b->ca_certificate = xstrdup(ca_cert_pem(ca));
	*ret = TAKE(b);
	return 0;
}

bool bundle_id_valid(const char *id)
{
	size_t len = strnlen(id, BUNDLE_ID_MAX + 1);

	return len && len <= BUNDLE_ID_MAX &&
	       strspn(id, "0123456789-ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz") == len;
}

/* One word of visible ASCII. */
static int check_word(const char *name, const char *text, size_t max, struct err *err)
{
	for (const char *p = text; *p; p++) {
		if (*p <= ' ' || *p >= 0x7f)
			return err_set(err, -EINVAL,
				"'%s' contains a space or an unprintable character", name);
	}
	if (!*text)
		return err_set(err, -EINVAL, "'%s' is empty", name);
	if (strlen(text) > max)
		return err_set(err, -EINVAL, "'%s' is longer than %zu bytes", name, max);
	return 0;
}

static int check_endpoint(const struct bundle_field *f, const char *url, struct err *err)
{
	if (url_after_scheme(url))
		return 0;
	return err_set(err, -EINVAL,
		"'%s' is not a URL (expected http://host:port or https://host:port)", f->name);
}

static int check_place(const struct bundle_field *f, const char *place, struct err *err)
{
	CLEANUP(freep) char *host = NULL;
	int port = 0;

	if (text_host_port(place, &host, &port) == 0 && port)
		return 0;
	return err_set(err, -EINVAL, "'%s' is not an address with a port", f->name);
}

static int check_list(const struct bundle *b, const struct bundle_field *f, struct err *err)
{
	bool urls = f->offset == offsetof(struct bundle, endpoints);
	size_t count;
	char *const *list = bundle_list_of(b, f, &count);

	if (!count && f->required)
		return err_set(err, -EINVAL, "'%s' is missing", f->name);
	if (count > BUNDLE_LIST_MAX)
		return err_set(err, -EINVAL, "more than %d '%s' entries", BUNDLE_LIST_MAX, f->name);
	for (size_t i = 0; i < count; i++) {
		int rc = check_word(f->name, list[i], f->max, err);

		if (rc == 0)
			rc = urls ? check_endpoint(f, list[i], err) : check_place(f, list[i], err);
		if (rc < 0)
			return rc;
		for (size_t j = 0; j < i; j++) {
			if (strcmp(list[j], list[i]) == 0)
				return err_set(err, -EINVAL, "%s '%s' appears twice",
					urls ? "an" : "a", f->name);
		}
	}
	return 0;
}

static int bundle_check_text(const struct bundle *b, const struct bundle_field *f, struct err *err)
{
	const char *text = *bundle_text_of(b, f);

	if (!text)
		return f->required ? err_set(err, -EINVAL, "'%s' is missing", f->name) : 0;
	if (f->kind == BUNDLE_PLAIN)
		return check_word(f->name, text, f->max, err);
	if (!*text)
		return err_set(err, -EINVAL, "'%s' is empty", f->name);
	if (strlen(text) > f->max)
		return err_set(err, -EINVAL, "'%s' is longer than %zu bytes", f->name, f->max);
	return 0;
}

static const unsigned char unset[KDF_KEY_LEN];

static int check_held(const struct bundle *b, const struct bundle_field *f, struct err *err)
{
	for (size_t i = 1; i < bundle_key_count(b); i++) {
		const unsigned char *key = bundle_key_at(b, i);

		if (mem_equal_const(key, unset, sizeof(unset)))
			return err_set(err, -EINVAL, "a '%s' entry is empty", f->name);
		for (size_t j = 0; j < i; j++) {
			if (mem_equal_const(bundle_key_at(b, j), key, KDF_KEY_LEN))
				return err_set(err, -EINVAL, "a '%s' entry appears twice", f->name);
		}
	}
	return 0;
}

static int check_field(const struct bundle *b, const struct bundle_field *f, struct err *err)
{
	switch (f->kind) {
	case BUNDLE_PLAIN:
	case BUNDLE_CODED:
		return bundle_check_text(b, f, err);
	case BUNDLE_LIST:
		return check_list(b, f, err);
	case BUNDLE_KEY:
		if (mem_equal_const(b->key, unset, sizeof(unset)))
			return err_set(err, -EINVAL, "'%s' is missing", f->name);
		return 0;
	case BUNDLE_HELD:
		return check_held(b, f, err);
	case BUNDLE_FLAG:
		return 0;
	case BUNDLE_COUNT:
		if (*(const unsigned *)bundle_value_of(b, f) > INT32_MAX)
			return err_set(err, -ERANGE, "'%s' is too large", f->name);
		return 0;
	case BUNDLE_I64:
		if (*(const int64_t *)bundle_value_of(b, f) < 0)
			return err_set(err, -ERANGE, "'%s' is negative", f->name);
		return 0;
	}
	return -EINVAL;
}

int bundle_check(const struct bundle *b, struct err *err)
{
	for (size_t i = 0; i < BUNDLE_FIELDS; i++) {
		int rc = check_field(b, &bundle_fields[i], err);

		if (rc < 0)
			return rc;
	}
	if (!bundle_id_valid(b->id))
		return err_set(err, -EINVAL, "'id' may contain only letters, digits and '-'");
	if (b->prefix[0] != '/' || b->prefix[strlen(b->prefix) - 1] != '/')
		return err_set(err, -EINVAL, "'prefix' must begin and end with '/'");
	if (!b->etcd_user != !b->etcd_password)
		return err_set(
			err, -EINVAL, "'etcd-user' and 'etcd-password' must be given together");
	if (!b->etcd_certificate != !b->etcd_key)
		return err_set(
			err, -EINVAL, "'etcd-certificate' and 'etcd-key' must be given together");
	return 0;
}

/* ---- the text ---- */

/*
 * The parser stops at the first invalid line and reports its number. It then
 * verifies the checksum, the completeness of the bundle and the CA in it.
 *
 * Buffers with secrets are allocated with their full size at once: a growing buffer would leave
 * copies of secrets in freed memory.
 */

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
	CLEANUP(secret_freep) char *coded = b64_encode(data, len);

	return bundle_text_add_line(out, name, coded);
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
		return err_set(err, -EINVAL, "line %d: missing newline (was all of it copied?)",
			r->number);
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
				"format %d is newer than this version supports (%d): upgrade "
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
		return err_set(
			err, -EINVAL, "line %d: '%s' contains a NUL byte", r->number, f->name);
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
		return err_set(err, -EINVAL, "line %d: '%s' is not %d bytes long", r->number,
			f->name, KDF_KEY_LEN);
	if (f->kind == BUNDLE_HELD && b->held_count == BUNDLE_HELD_MAX)
		return err_set(err, -EINVAL, "line %d: more than %d '%s' entries", r->number,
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
			return err_set(err, -EINVAL, "line %d: more than %d '%s' entries",
				r->number, BUNDLE_LIST_MAX, f->name);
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
			return err_set(err, -EINVAL, "line %d: duplicate '%s'", r->number, f->name);
		r->seen[i] = true;
		return take_value(r, b, f, value, len, err);
	}
	return err_set(
		err, -EINVAL, "line %d: unknown field for bundle format %d", r->number, r->format);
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
		return err_set(err, -EINVAL, "line %d: unexpected text after the 'check' line",
			r->number + 1);
	return 0;
}

int bundle_parse(struct bundle **ret, const char *text, size_t len, struct err *err)
{
	CLEANUP(bundle_freep) struct bundle *b = bundle_new();
	CLEANUP(ca_freep) struct ca *ca = NULL; /* opened only to check it */
	struct reader r = {.text = text, .len = len};
	bool done = false;
	int rc;

	if (len > BUNDLE_TEXT_MAX)
		return err_set(
			err, -EMSGSIZE, "the bundle is larger than %d bytes", BUNDLE_TEXT_MAX);
	if (memchr(text, '\0', len))
		return err_set(err, -EINVAL, "not a bundle: it contains a NUL byte");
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
		rc = ca_open(&ca, b->ca_key, b->ca_certificate, err);
	if (rc == 0)
		*ret = TAKE(b);
	return rc;
}

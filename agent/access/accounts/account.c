#include "config.h"
#include "accounts/account.h"

#include <errno.h>
#include <string.h>
#include <strings.h>

#include <openssl/evp.h>

#include "base/b64.h"
#include "base/mem.h"
#include "base/text.h"
#include "expression/attribute.h"
#include "io/clock.h"
#include "model/account_rules.h"
#include "trust/hashed.h"
#include "trust/ossl.h"

/* Confluent verifies passwords with these, and stores none of them. */
#define HASH_ROUNDS 10000
#define SALT_BYTES  8
#define HASH_BYTES  32

/* The attributes that confluent uses. */
static const struct account_attribute {
	const char *name;
	bool of_group; /* a user group can have it, too */
	bool harmless; /* a redacted dump shows it */
} attributes[] = {
	{"name", true, true},
	{"id", true, true},
	{"role", true, true},
	{"displayname", false, true},
	{"password", false, false},
	{ACCOUNT_HASH, false, false},
	{"authenticators", false, false},
	{"authid", false, false},
	{"webauthid", false, false},
	{"secret.apikey", false, false},
};

static const struct account_attribute *account_find_attribute(const char *name)
{
	for (size_t i = 0; i < ARRAY_SIZE(attributes); i++) {
		if (text_eq(attributes[i].name, name))
			return &attributes[i];
	}
	return NULL;
}

const char *account_noun(enum account_kind kind)
{
	return kind == ACCOUNT_USER ? "user" : "usergroup";
}

const char *account_area(enum account_kind kind)
{
	return kind == ACCOUNT_USER ? "users" : "usergroups";
}

int account_check_name(enum account_kind kind, const char *name, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];
	size_t len = strlen(name);

	if (len > 0 && len <= ACCOUNT_NAME_MAX && !strpbrk(name, "\t\n") &&
		attribute_check_text(name, len, NULL) == 0)
		return 0;
	return err_set(err, -EINVAL,
		"\"%s\" is not a valid %s name: use 1 to %d bytes of text without control "
		"characters",
		text_printable(name, len, shown), account_noun(kind), ACCOUNT_NAME_MAX);
}

int account_check_new_name(enum account_kind kind, const char *name, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];
	size_t len = strlen(name);
	int rc = account_check_name(kind, name, err);

	if (rc < 0 || account_name_fits_path(name))
		return rc;
	return err_set(err, -EINVAL,
		"\"%s\" is not a valid %s name: it must not contain '/', or begin or end with a "
		"space",
		text_printable(name, len, shown), account_noun(kind));
}

int account_check_attributes(enum account_kind kind, const json *changes, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];
	const json *it;

	json_foreach (it, changes) {
		const char *name = json_name(it);
		const struct account_attribute *row = account_find_attribute(name);

		if (json_is_null(it) || (row && (kind == ACCOUNT_USER || row->of_group)))
			continue;
		return err_set(err, -EINVAL, "%s attribute is invalid: a %s has %s",
			text_printable(name, strlen(name), shown), account_noun(kind),
			kind == ACCOUNT_USER ? "role, password and displayname" : "only a role");
	}
	return 0;
}

json *account_redact(const json *record)
{
	json *redacted = json_new_object();
	const json *it;

	json_foreach (it, record) {
		const struct account_attribute *row = account_find_attribute(json_name(it));

		json_set(redacted, json_name(it),
			row && row->harmless ? json_clone(it) : json_new_str(ACCOUNT_REDACTED));
	}
	return redacted;
}

/* An exact name counts before an abbreviation, and confluent's roles before those of the site. */
static int account_set_role(json *record, const char *typed, const json *site, struct err *err)
{
	static const char *const own[] = {ACCOUNT_BUILT_IN_ROLES};
	CLEANUP(buf_done) struct buf valid = BUF_INIT(ERR_TEXT_MAX / 2);
	const char *found = NULL;
	const json *it = json_first(site);

	for (size_t i = 0; i < ARRAY_SIZE(own) || it; i++) {
		const char *role = i < ARRAY_SIZE(own) ? own[i] : json_text(it);

		if (i >= ARRAY_SIZE(own))
			it = json_next(it);
		if (text_eq(role, typed) || (!found && !strncasecmp(role, typed, strlen(typed))))
			found = role;
		(void)buf_printf(&valid, "%s%s", i ? "," : "", role);
	}
	if (!*typed || !found) {
		char shown[TEXT_PRINTABLE_MAX];

		return err_set(err, -EINVAL, "Unrecognized role \"%s\" (valid roles: %s)",
			text_printable(typed, strlen(typed), shown), buf_cstr(&valid));
	}
	json_set_str(record, "role", found);
	return 0;
}

static bool account_is_hash(const char *text)
{
	CLEANUP(buf_wipe) struct buf bytes = BUF_INIT(ACCOUNT_BYTES_MAX);
	const char *mark = text ? strchr(text, '!') : NULL;

	return mark && mark > text && mark[1] &&
	       b64_decode(text, (size_t)(mark - text), &bytes) == 0 &&
	       b64_decode(mark + 1, strlen(mark + 1), &bytes) == 0;
}

/* Confluent looks for its own markers in each value, and fails on one that is no container or text. */
static bool account_is_loadable(const json *value)
{
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(2 * ACCOUNT_BYTES_MAX);

	if (!json_text(value) && !json_is_object(value) && !json_is_array(value))
		return false;
	/* too large a value is refused with the record */
	return json_print(value, &text) < 0 ||
	       (!strstr(buf_cstr(&text), "cryptvalue") &&
		       !strstr(buf_cstr(&text), "inheritedfrom") &&
		       !text_eq(json_text(value), ACCOUNT_REDACTED));
}

static int account_set(json *record, const json *value, struct err *err)
{
	const char *name = json_name(value), *text = json_text(value);

	if (text_eq(name, "name") || text_eq(name, "id") || json_get(record, name))
		return 0;
	if (text_eq(name, "role")) {
		json_set_str(record, name, text);
		return 0;
	}
	/* Confluent would accept tokens that are signed with an empty key. */
	if (json_is_null(value) || (account_attribute_is_secret(name) && text_eq(text, "")))
		return 0;
	if (!attribute_name_valid(name) || text_eq(name, "password")) {
		char shown[TEXT_PRINTABLE_MAX];

		return err_set(err, -EINVAL, "%s attribute is invalid",
			text_printable(name, strlen(name), shown));
	}
	if (text_eq(name, ACCOUNT_HASH) && !account_is_hash(text))
		return err_set(
			err, -EINVAL, "%s must be salt and hash in base64, separated by '!'", name);
	if (!text_eq(name, ACCOUNT_HASH) && !account_is_loadable(value))
		return err_set(err, -EINVAL,
			"%s must be a string, list or object without the words cryptvalue, "
			"inheritedfrom and " ACCOUNT_REDACTED,
			name);
	json_set(record, name, json_clone(value));
	return 0;
}

int account_merge_at_site(json **ret, const json *base, const json *changes, const json *site_roles,
	const char *id, struct err *err)
{
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(ACCOUNT_TEXT_MAX);
	CLEANUP(json_wipep) json *record = json_new_object();
	const json *it;
	int rc = 0;

	/* before the loops, whose time grows with the square of the attributes */
	if ((changes || base) && json_print(changes ? changes : base, &text) < 0)
		rc = -EMSGSIZE;
	buf_cut(&text, 0);
	if (id)
		json_set_str(record, "id", id);
	json_foreach (it, base) {
		if (rc == 0 && !json_get(changes, json_name(it)))
			rc = account_set(record, it, err);
	}
	json_foreach (it, changes) {
		const char *typed = json_text(it) ? json_text(it) : "";

		if (rc == 0 && text_eq(json_name(it), "role") && !json_get(record, "role"))
			rc = account_set_role(record, typed, site_roles, err);
		else if (rc == 0)
			rc = account_set(record, it, err);
	}
	if (rc == 0 && !json_get(record, "role"))
		json_set_str(record, "role", "Administrator");
	if (rc == 0 &&
		(json_print(record, &text) < 0 ||
			text.len > ACCOUNT_BYTES_MAX + (id ? strlen("'id':'',") + strlen(id) : 0)))
		rc = -EMSGSIZE;
	if (rc == -EMSGSIZE)
		return err_set(err, -EINVAL, "the attributes exceed %d bytes: remove some",
			ACCOUNT_BYTES_MAX);
	if (rc == 0)
		*ret = TAKE(record);
	return rc;
}

int account_merge(
	json **ret, const json *base, const json *changes, const char *id, struct err *err)
{
	return account_merge_at_site(ret, base, changes, NULL, id, err);
}

bool account_is_part_of(const json *part, const json *whole)
{
	const json *it;

	json_foreach (it, part) {
		CLEANUP(buf_wipe) struct buf one = BUF_INIT(ACCOUNT_BYTES_MAX);
		CLEANUP(buf_wipe) struct buf two = BUF_INIT(ACCOUNT_BYTES_MAX);
		const json *other = json_get(whole, json_name(it));

		if (!text_eq(json_name(it), "id") &&
			(!other || json_print(it, &one) < 0 || json_print(other, &two) < 0 ||
				!text_eq(buf_cstr(&one), buf_cstr(&two))))
			return false;
	}
	return true;
}

bool account_same(const json *a, const json *b)
{
	return account_is_part_of(a, b) && account_is_part_of(b, a);
}

static int account_hash(const char *password, char **ret, struct err *err)
{
	CLEANUP(freep) char *salt_text = NULL;
	CLEANUP(secret_freep) char *hash_text = NULL;
	unsigned char salt[SALT_BYTES], hash[HASH_BYTES];

	random_bytes(salt, sizeof(salt));
	if (!PKCS5_PBKDF2_HMAC(password, (int)strlen(password), salt, sizeof(salt), HASH_ROUNDS,
		    EVP_sha256(), sizeof(hash), hash))
		return ossl_error(err, -EIO, "cannot compute PBKDF2 with SHA-256");
	salt_text = b64_encode(salt, sizeof(salt));
	hash_text = b64_encode(hash, sizeof(hash));
	mem_wipe(hash, sizeof(hash));
	*ret = xasprintf("%s!%s", salt_text, hash_text);
	return 0;
}

/* Converts UTF-8 in place. A password with a character that Latin-1 lacks stays as it is. */
static void account_to_latin1(char *password)
{
	const size_t len = strlen(password);
	size_t kept = 0;
	uint32_t code;

	for (size_t at = 0; at < len;) {
		at += text_next_char(password + at, len - at, &code);
		if (code > 0xff)
			return;
	}
	for (size_t at = 0; at < len;) {
		at += text_next_char(password + at, len - at, &code);
		password[kept++] = (char)code;
	}
	/* No part of the password stays behind its new end. */
	memset(password + kept, 0, len - kept);
}

bool account_needs_hash(const json *change)
{
	const char *name = json_name(change);

	return json_text(change) &&
	       (text_eq(name, "password") || (text_starts(name, "crypted.") && *json_text(change)));
}

static int account_hash_password(json *changes, bool latin1, struct err *err)
{
	CLEANUP(secret_freep) char *password = xstrdup(json_text(json_get(changes, "password")));
	CLEANUP(secret_freep) char *hash = NULL;
	int rc;

	if (latin1)
		account_to_latin1(password);
	rc = account_hash(password, &hash, err);
	if (rc < 0)
		return rc;
	json_remove(changes, "password");
	json_remove(changes, ACCOUNT_HASH);
	json_set_str(changes, ACCOUNT_HASH, hash);
	return 0;
}

static int account_hash_crypted(json *changes, const json *change, struct err *err)
{
	CLEANUP(freep) char *hash = NULL;
	int rc = hashed_make(json_name(change), json_text(change), &hash, err);

	if (rc < 0)
		return rc;
	json_remove(changes, json_name(change));
	json_set(changes, json_name(change), json_new_object_with("hashvalue", json_new_str(hash)));
	return 0;
}

int account_hash_changes(json *changes, bool latin1, struct err *err)
{
	CLEANUP(json_wipep) json *given = json_clone(changes);
	const json *it;
	int rc = 0;

	if (json_text(json_get(given, "password")))
		rc = account_hash_password(changes, latin1, err);
	json_foreach (it, given) {
		if (rc == 0 && account_needs_hash(it) && !text_eq(json_name(it), "password"))
			rc = account_hash_crypted(changes, it, err);
	}
	return rc;
}

char *account_secret_label(enum account_kind kind, const char *name, const char *attribute)
{
	return xasprintf("%s/%s\n%s", account_area(kind), name, attribute);
}

bool account_uuid_valid(const char *text)
{
	static const char form[] = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";

	if (strlen(text) != strlen(form))
		return false;
	for (size_t i = 0; form[i]; i++) {
		if (form[i] == '-' ? text[i] != '-' : !strchr("0123456789abcdefABCDEF", text[i]))
			return false;
	}
	return true;
}

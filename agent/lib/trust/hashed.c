/*
 * If a value can't be hashed, for example because the system's policy forbids the algorithm, the
 * change of the attribute fails; a password is never stored unhashed instead.
 */
#include "config.h"
#include "trust/hashed.h"

#include <crypt.h>
#include <errno.h>
#include <string.h>

#include <openssl/evp.h>
#include <openssl/rand.h>

#include "base/b64.h"
#include "base/mem.h"
#include "base/text.h"
#include "trust/ossl.h"

#define GRUB_ATTRIBUTE "crypted.grubpassword"
#define GRUB_PREFIX    "grub.pbkdf2.sha512."
#define GRUB_ROUNDS    10000
#define GRUB_BYTES     64 /* of salt and of hash */
#define CRYPT_SALT     16 /* random bytes; SHA-512 crypt uses 96 bits of them */

#define DIGITS	   "0123456789"
#define UPPER_HEX  DIGITS "ABCDEF"
#define CRYPT_WORD "./" DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

static char *upper_hex(const unsigned char *data, size_t len)
{
	char *hex = hex_encode(data, len);

	for (char *p = hex; *p; p++) {
		if (*p >= 'a' && *p <= 'f')
			*p = (char)(*p - 'a' + 'A');
	}
	return hex;
}

static int make_grub(const char *value, char **ret, struct err *err)
{
	CLEANUP(freep) char *salt_hex = NULL;
	CLEANUP(freep) char *hash_hex = NULL;
	unsigned char salt[GRUB_BYTES];
	unsigned char hash[GRUB_BYTES];

	if (RAND_bytes(salt, sizeof(salt)) != 1)
		return ossl_error(err, -EIO, "cannot get random bytes");
	if (!PKCS5_PBKDF2_HMAC(value, (int)strlen(value), salt, sizeof(salt), GRUB_ROUNDS,
		    EVP_sha512(), sizeof(hash), hash))
		return ossl_error(err, -EIO, "cannot compute PBKDF2 with SHA-512");
	salt_hex = upper_hex(salt, sizeof(salt));
	hash_hex = upper_hex(hash, sizeof(hash));
	*ret = xasprintf("%s%d.%s.%s", GRUB_PREFIX, GRUB_ROUNDS, salt_hex, hash_hex);
	return 0;
}

static int make_crypt(const char *value, char **ret, struct err *err)
{
	char setting[CRYPT_GENSALT_OUTPUT_SIZE];
	unsigned char salt[CRYPT_SALT];
	struct crypt_data *data;
	const char *hash;
	int rc = 0;

	if (RAND_bytes(salt, sizeof(salt)) != 1)
		return ossl_error(err, -EIO, "cannot get random bytes");
	if (!crypt_gensalt_rn("$6$", 0, (const char *)salt, sizeof(salt), setting, sizeof(setting)))
		return err_errno(
			err, errno ? -errno : -EIO, "cannot generate a salt for SHA-512 crypt");
	data = xcalloc(1, sizeof(*data));
	hash = crypt_rn(value, setting, data, sizeof(*data));
	if (!hash)
		rc = err_errno(err, errno ? -errno : -EIO, "cannot compute SHA-512 crypt");
	else
		*ret = xstrdup(hash);
	mem_wipe(data, sizeof(*data));
	free(data);
	return rc;
}

bool hashed_for_grub(const char *attribute)
{
	return strcmp(attribute, GRUB_ATTRIBUTE) == 0;
}

int hashed_make(const char *attribute, const char *value, char **ret, struct err *err)
{
	if (!*value)
		return err_set(err, -EINVAL,
			"cannot hash an empty password (to remove the password, clear the "
			"attribute)");
	if (strlen(value) > HASHED_VALUE_MAX)
		return err_set(err, -EMSGSIZE, "cannot hash a password longer than %d bytes",
			HASHED_VALUE_MAX);
	if (hashed_for_grub(attribute))
		return make_grub(value, ret, err);
	return make_crypt(value, ret, err);
}

/* The forms of a hash: a prefix, then runs of characters with a separator between them. */
static const struct {
	const char *prefix;
	char separator;
	struct {
		const char *of;
		size_t min, max;
	} run[3]; /* `of` is NULL after the last run */
} forms[] = {
	{GRUB_PREFIX, '.', {{DIGITS, 1, 10}, {UPPER_HEX, 2, 256}, {UPPER_HEX, 2, 256}}},
	{"$6$rounds=", '$', {{DIGITS, 4, 9}, {CRYPT_WORD, 1, 16}, {CRYPT_WORD, 86, 86}}},
	{"$6$", '$', {{CRYPT_WORD, 1, 16}, {CRYPT_WORD, 86, 86}}},
	{"$5$rounds=", '$', {{DIGITS, 4, 9}, {CRYPT_WORD, 1, 16}, {CRYPT_WORD, 43, 43}}},
	{"$5$", '$', {{CRYPT_WORD, 1, 16}, {CRYPT_WORD, 43, 43}}},
	/* yescrypt and gost-yescrypt: parameters, salt, hash */
	{"$y$", '$', {{CRYPT_WORD, 1, 64}, {CRYPT_WORD, 1, 86}, {CRYPT_WORD, 43, 43}}},
	{"$gy$", '$', {{CRYPT_WORD, 1, 64}, {CRYPT_WORD, 1, 86}, {CRYPT_WORD, 43, 43}}},
	/* scrypt: parameters and salt in one word, hash */
	{"$7$", '$', {{CRYPT_WORD, 11, 97}, {CRYPT_WORD, 43, 43}}},
	/* bcrypt: cost, salt and hash in one word */
	{"$2a$", '$', {{DIGITS, 2, 2}, {CRYPT_WORD, 53, 53}}},
	{"$2b$", '$', {{DIGITS, 2, 2}, {CRYPT_WORD, 53, 53}}},
	{"$2y$", '$', {{DIGITS, 2, 2}, {CRYPT_WORD, 53, 53}}},
};

static bool hashed_has_form(const char *text, size_t form)
{
	const char *p = text_after(text, forms[form].prefix);

	for (size_t i = 0; p && i < ARRAY_SIZE(forms[form].run) && forms[form].run[i].of; i++) {
		size_t len;

		if (i > 0 && *p++ != forms[form].separator)
			return false;
		len = strspn(p, forms[form].run[i].of);
		if (len < forms[form].run[i].min || len > forms[form].run[i].max)
			return false;
		p += len;
	}
	return p && !*p;
}

bool hashed_looks_like(const char *text)
{
	if (strnlen(text, HASHED_TEXT_MAX + 1) > HASHED_TEXT_MAX)
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
		if (hashed_has_form(text, i))
			return true;
	}
	return false;
}

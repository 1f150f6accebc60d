/*
 * Keys and secrets in the forms of upstream's confluentdbutil. The texts were made with fixed keys,
 * salts and nonces, and read by upstream's own code: key 00..1f, integrity key 00..3f, password
 * "hunter2".
 */
#include "config.h"
#include "trust/confluent_keys.h"

#include <check.h>
#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "tests/lib/suite.h"

#define PASSWORD "hunter2"
#define SALT	 "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
#define IV	 "ZGVmZ2hpamtsbW5vcHFycw=="
#define NONCE	 "AAECAwQFBgcICQoL"

#define OPEN_KEY "*unencrypted:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
#define OPEN_INTEGRITY_KEY                                                                         \
	"*unencrypted:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8gISIjJCUmJygpKissLS4vMDEyMzQ1Njc" \
	"4OTo7PD0+Pw=="

#define SECRET	     NONCE "!IHAVp6uerCrw!P+zd1up5fGSDz46Gn6SbaA==!Ag=="
#define EMPTY_SECRET NONCE "!!9MLbHcOIBaN7khccXQqBzA==!Ag=="
#define OLD_SECRET   IV "!dXXW8yUBZuDsIPmShgx0xA==!i4Fx1uWW94SRQBIxyaQNMm/pQRLqpHt/wxO1WpVGYxk="
#define OLDEST_SECRET                                                                              \
	IV "!4P4UkdfMCB7arNmPR/WI00V6Prr4Om4LwTn8vhcf6PQ=!"                                        \
	   "MShk+oN+qYJKMXkqDid7q5Yk3LmIIyFEpxpL7sUTVv8="

static const struct {
	const char *crypt, *integrity;
} forms[] = {
	{OPEN_KEY, OPEN_INTEGRITY_KEY},
	{SALT "!" NONCE "!f/biQbt/30vNkgDXkHatfYqJ7m3xrqyDT88J+dZtW9U=!yJUw9QNV94XqR/YKxZavKA==!"
	      "Ag==",
		SALT "!" NONCE
		     "!f/biQbt/30vNkgDXkHatfYqJ7m3xrqyDT88J+dZtW9Xq4DlYTPKBnW3njw9AMJNxcBq40F9"
		     "NAAjae6mqoOvCBA==!P2tkomeDBya3814NJUTXOg==!Ag=="},
	{"AAECAwQFBgc=!" IV "!088rbQC+wXPFVcamYA09hDFj8mz4RJM9ibJLkpMhYKLRNSilI3IanqNEhokXJFEz!"
	 "LyyA74x6+aVXuWJdugbkoJVowcYyY5ZCPbcrMlYDWOk=",
		"AAECAwQFBgc=!" IV
		"!088rbQC+wXPFVcamYA09hDFj8mz4RJM9ibJLkpMhYKKq51lzhG5vJydVU/V47eOwTswBJLp/fPo5UQPC"
		"cdomuaBiAz+fmV2vV20qETqIfnI=!E5XvfGSWUAM4gOtaJipI5DEdxICevflX84I5o1I5i7w="},
};

static struct confluent_keys *unlocked(const char *crypt, const char *integrity)
{
	struct confluent_keys *keys = NULL;
	struct err err = {""};
	int rc = confluent_keys_unlock(crypt, integrity, PASSWORD, &keys, &err);

	ck_assert_msg(rc == 0, "%s", err.text);
	return keys;
}

static void assert_opens(
	const struct confluent_keys *keys, const char *secret, const char *expected)
{
	CLEANUP(freep) char *clear = NULL;
	size_t len = 0;
	struct err err = {""};
	int rc = confluent_keys_open(keys, secret, &clear, &len, &err);

	ck_assert_msg(rc == 0, "%s", err.text);
	ck_assert_str_eq(clear, expected);
	ck_assert_uint_eq(len, strlen(expected));
}

static void assert_stays_shut(
	const struct confluent_keys *keys, const char *secret, int rc, const char *why)
{
	char *clear = NULL;
	size_t len = 0;
	struct err err = {""};

	ck_assert_int_eq(confluent_keys_open(keys, secret, &clear, &len, &err), rc);
	ck_assert_msg(strstr(err.text, why), "%s", err.text);
	ck_assert_ptr_null(clear);
}

START_TEST(secrets_of_every_release_open)
{
	CLEANUP(confluent_keys_freep)
	struct confluent_keys *keys = unlocked(forms[_i].crypt, forms[_i].integrity);

	assert_opens(keys, SECRET, "gr\xc3\xbcn{n1}");
	assert_opens(keys, EMPTY_SECRET, "");
	assert_opens(keys, OLD_SECRET, "gr\xc3\xbcn{n1}");
	assert_opens(keys, OLDEST_SECRET, "0123456789abcdef");
}
END_TEST

START_TEST(an_old_secret_needs_the_integrity_key)
{
	CLEANUP(confluent_keys_freep) struct confluent_keys *keys = unlocked(OPEN_KEY, NULL);

	assert_opens(keys, SECRET, "gr\xc3\xbcn{n1}");
	assert_stays_shut(keys, OLD_SECRET, -ENOKEY, "has no integritykey");
}
END_TEST

START_TEST(changed_secrets_do_not_open)
{
	static const char *const secrets[] = {SECRET, OLD_SECRET};
	CLEANUP(confluent_keys_freep)
	struct confluent_keys *keys = unlocked(OPEN_KEY, OPEN_INTEGRITY_KEY);

	for (size_t i = 0; i < ARRAY_SIZE(secrets); i++) {
		CLEANUP(freep) char *text = xstrdup(secrets[i]);

		/* changes the first character of each part */
		for (char *p = text; p && *p; p = strchr(p, '!') ? strchr(p, '!') + 1 : NULL) {
			char old = *p;

			if (strcmp(p, "Ag==") == 0)
				break;
			*p = old == 'B' ? 'C' : 'B';
			assert_stays_shut(keys, text, -EBADMSG, "can't be decrypted with the keys");
			*p = old;
		}
		assert_opens(keys, text, "gr\xc3\xbcn{n1}");
	}
}
END_TEST

static const char *const no_secrets[] = {
	"",
	"x",
	"!!!",
	"*REDACTED*",
	"sealed:1:0123abcd:AAAA",
	NONCE "!IHAVp6uerCrw!P+zd1up5fGSDz46Gn6SbaA==",		  /* GCM without its version */
	NONCE "!IHAVp6uerCrw!P+zd1up5fGSDz46Gn6SbaA==!Aw==",	  /* a later version */
	NONCE "!IHAVp6uerCrw!P+zd1up5fGSDz46Gn6SbaA==!Ag==!Ag==", /* a part too many */
	IV "!IHAVp6uerCrw!P+zd1up5fGSDz46Gn6SbaA==!Ag==",
};

START_TEST(other_texts_are_no_secrets)
{
	CLEANUP(confluent_keys_freep)
	struct confluent_keys *keys = unlocked(OPEN_KEY, OPEN_INTEGRITY_KEY);

	assert_stays_shut(keys, no_secrets[_i], -EINVAL, "not in confluent's format");
}
END_TEST

START_TEST(a_wrong_password_unlocks_nothing)
{
	struct confluent_keys *keys = NULL;
	struct err err = {""};
	const char *text = forms[_i].crypt;

	ck_assert_int_eq(confluent_keys_unlock(text, NULL, "Hunter2", &keys, &err), -EACCES);
	ck_assert_ptr_nonnull(strstr(err.text, "wrong password"));
	ck_assert_int_eq(confluent_keys_unlock(text, NULL, NULL, &keys, &err), -EACCES);
	ck_assert_str_eq(err.text, "the keys are protected by a password");
	ck_assert_int_eq(confluent_keys_unlock(text, NULL, "", &keys, &err), -EACCES);
	ck_assert_ptr_null(keys);
}
END_TEST

static const char *const no_keys[] = {
	"",
	"!!!!",
	"*unencrypted:",
	"*unencrypted:AAAA",
	"*unencrypted:====",
	"*encrypted:AAAA",
	/* longer than any key */
	"*unencrypted:"
	"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
	/* as this program writes them */
	"AAECAwQFBgcICQoLDA0ODw==!" NONCE "!AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=!600000",
};

START_TEST(other_texts_are_no_keys)
{
	struct confluent_keys *keys = NULL;
	struct err err = {""};

	ck_assert_int_eq(confluent_keys_unlock(no_keys[_i], NULL, PASSWORD, &keys, &err), -EINVAL);
	ck_assert_str_eq(err.text, "the keys are not in confluentdbutil's format");
	ck_assert_int_eq(
		confluent_keys_unlock(OPEN_KEY, _i == 3 ? "x" : no_keys[_i], PASSWORD, &keys, &err),
		-EINVAL);
	ck_assert_ptr_null(keys);
}
END_TEST

static Suite *confluent_keys_suite(void)
{
	Suite *suite = suite_create("confluent_keys");
	TCase *tc = tcase_create("keys of confluentdbutil");

	tcase_add_loop_test(tc, secrets_of_every_release_open, 0, ARRAY_SIZE(forms));
	tcase_add_test(tc, an_old_secret_needs_the_integrity_key);
	tcase_add_test(tc, changed_secrets_do_not_open);
	tcase_add_loop_test(tc, other_texts_are_no_secrets, 0, ARRAY_SIZE(no_secrets));
	tcase_add_loop_test(tc, a_wrong_password_unlocks_nothing, 1, ARRAY_SIZE(forms));
	tcase_add_loop_test(tc, other_texts_are_no_keys, 0, ARRAY_SIZE(no_keys));
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN_STATELESS(confluent_keys_suite)

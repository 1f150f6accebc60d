/*
 * The conversation with a node, however its bytes arrive.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "apikey/handshake.h"
#include "base/mem.h"
#include "tests/lib/suite.h"

#define NONCE "0123456789abcdef0123456789abcdef"
#define HASH  "$5$saltsalt$aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa1"
#define NAME  "\001\002n1"
#define END   "\000\000"
#define ECHO  "\003\040" NONCE
#define KEY   "\004\067" HASH

#define BYTES(text) text, sizeof(text) - 1

static struct handshake h;
static struct err err;

static int feed(const char *data, size_t len, size_t piece)
{
	int rc = 0;

	for (size_t at = 0; at < len && rc == 0; at += piece)
		rc = handshake_feed(
			&h, (const unsigned char *)data + at, MIN(piece, len - at), &err);
	return rc;
}

static void challenge(void)
{
	unsigned char sent[HANDSHAKE_CHALLENGE_LEN];

	ck_assert_int_eq(h.state, HANDSHAKE_DECISION);
	handshake_challenge(&h, (const unsigned char *)NONCE, sent);
	ck_assert_mem_eq(sent, "\002\040" NONCE END, sizeof(sent));
}

START_TEST(a_node_is_understood_in_pieces_of_any_size)
{
	for (size_t piece = 1; piece < 100; piece++) {
		bool hmac = piece % 2;

		h = (struct handshake){0};
		ck_assert_int_eq(hmac ? feed(BYTES(NAME "\006\040" NONCE), piece)
				      : feed(BYTES(NAME END), piece),
			0);
		challenge();
		ck_assert_int_eq(feed(BYTES(ECHO KEY END), piece), 0);
		ck_assert_int_eq(h.state, HANDSHAKE_COMPLETE);
		ck_assert_str_eq(h.name, "n1");
		ck_assert_str_eq(h.hash, HASH);
		ck_assert_int_eq(h.has_hmac, hmac);
		ck_assert(!hmac || memcmp(h.hmac, NONCE, sizeof(h.hmac)) == 0);
	}
}
END_TEST

static const struct {
	bool challenged;
	const char *data;
	size_t len;
	const char *why;
} wrong[] = {
	{false, BYTES(END), "no name"},
	{false, BYTES("\001\000"), "no name"},
	{false, BYTES("\001\003n\000x"), "no name"},
	{false, BYTES(NAME "\006\001x"), "HMAC"},
	{false, BYTES(NAME END ECHO), "did not wait"},
	{true, BYTES("\003\000"), "nonce"},
	{true, BYTES("\002\040" NONCE), "nonce"},
	{true, BYTES("\003\040x" NONCE), "nonce"},
	{true, BYTES(ECHO END), "hash"},
	{true, BYTES(ECHO "\004\006secret"), "hash"},
	{true, BYTES(ECHO "\004\005$5$x$"), "hash"},
	{true, BYTES(ECHO KEY END END), "did not wait"},
};

START_TEST(a_wrong_field_ends_it)
{
	h = (struct handshake){0};
	if (wrong[_i].challenged) {
		ck_assert_int_eq(feed(BYTES(NAME END), 1), 0);
		challenge();
	}
	ck_assert_int_eq(feed(wrong[_i].data, wrong[_i].len, 1000), -EPROTO);
	ck_assert_msg(strstr(err.text, wrong[_i].why), "%s", err.text);
}
END_TEST

START_TEST(a_sealed_key_has_two_bytes_of_length_and_a_nul)
{
	CLEANUP(buf_done) struct buf out = BUF_INIT(HANDSHAKE_SEALED_MAX);
	CLEANUP(freep) char *key = xcalloc(UINT16_MAX + 1, 1);

	memset(key, 'k', 300);
	ck_assert_int_eq(handshake_sealed(key, &out), 0);
	ck_assert_uint_eq(out.len, 304);
	ck_assert_mem_eq(out.data, "\200\001\055k", 4);
	ck_assert_mem_eq(out.data + 302, "k", 2);
	buf_reset(&out);
	memset(key, 'k', UINT16_MAX);
	ck_assert_int_eq(handshake_sealed(key, &out), -EMSGSIZE);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *s = suite_create("apikey/handshake");
	TCase *t = tcase_create("handshake");

	tcase_add_test(t, a_node_is_understood_in_pieces_of_any_size);
	tcase_add_loop_test(t, a_wrong_field_ends_it, 0, ARRAY_SIZE(wrong));
	tcase_add_test(t, a_sealed_key_has_two_bytes_of_length_and_a_nul);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN(make_suite)

/*
 * The authority of the collective's own etcd (trust/etcd_ca.h) and a real etcd: each side has a copy of its own. Runs with
 * each program of server_program().
 */
#include "config.h"

#include <time.h>

#include "base/file.h"
#include "base/mem.h"
#include "tests/lib/suite.h"
#include "tests/unit/storage/etcd/etcd_server.h"
#include "tests/unit/storage/etcd/etcd_setup.h"
#include "trust/etcd_ca.h"

#define NOW    ((usec_t)time(NULL) * USEC_PER_SEC)
#define SERVER "sha256:00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
#define CLIENT "sha256:f0112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"

static const char *const names[] = {"mgt1", "127.0.0.1"};
static const unsigned char keys[2][KDF_KEY_LEN] = {{1}, {2}};

static struct setup s;
static struct server server;
static char *trusted, *server_pair, *client_pair, *revoked;

/* Writes what one member would make by itself: NULL pair: only the certificate of the authority. */
static void make(int key, const char *member, const char *ca_file, const char *pair_file)
{
	struct etcd_ca *ca = NULL;
	char *pair = NULL;

	ck_assert_int_eq(etcd_ca_new(&ca, keys[key], "c1", NULL), 0);
	if (ca_file) {
		struct bundle bundle = {.id = (char[]){"c1"}};
		CLEANUP(freep) char *pem = NULL;

		memcpy(bundle.key, keys[key], KDF_KEY_LEN);
		ck_assert_int_eq(etcd_ca_trusted(&bundle, &pem, NULL), 0);
		ck_assert_int_eq(file_replace_unsynced(ca_file, pem, strlen(pem), 0600, NULL), 0);
	}
	if (pair_file) {
		ck_assert_int_eq(etcd_ca_issue(ca, member, names, 2, NOW, &pair, NULL), 0);
		ck_assert_int_eq(
			file_replace_unsynced(pair_file, pair, strlen(pair), 0600, NULL), 0);
	}
	secret_free(pair);
	etcd_ca_free(ca);
}

static void revoke_certificate(const char *member)
{
	struct etcd_ca *ca = NULL;
	unsigned char *list = NULL;
	size_t len = 0;

	ck_assert_int_eq(etcd_ca_new(&ca, keys[0], "c1", NULL), 0);
	ck_assert_int_eq(etcd_ca_revoke(ca, &member, member ? 1 : 0, NOW, &list, &len, NULL), 0);
	ck_assert_int_eq(file_replace_unsynced(revoked, (char *)list, len, 0600, NULL), 0);
	free(list);
	etcd_ca_free(ca);
}

static void begin(int which)
{
	size_t n = 0;

	server_init(&server, 1);
	trusted = file_join(server_folder(), "ca.pem");
	server_pair = file_join(server_folder(), "server.pem");
	client_pair = file_join(server_folder(), "client.pem");
	revoked = file_join(server_folder(), "revoked.crl");
	make(0, NULL, trusted, NULL);
	make(0, SERVER, NULL, server_pair);
	revoke_certificate(NULL);
	server_use_tls(&server);
	server.option[n++] = "--cert-file";
	server.option[n++] = server_pair;
	server.option[n++] = "--key-file";
	server.option[n++] = server_pair;
	server.option[n++] = "--trusted-ca-file";
	server.option[n++] = trusted;
	server.option[n++] = "--client-crl-file";
	server.option[n++] = revoked;
	server_start(&server, 1, server_program((size_t)which));
	setup_begin(&s, 0);
}

static void finish(void)
{
	setup_end(&s);
	server_done(&server, 1);
	free(trusted);
	free(server_pair);
	free(client_pair);
	free(revoked);
}

/* Reads a key with a new client; repeats it while etcd starts. */
static void ask(enum etcd_error_kind kind)
{
	const char *url = server.url;
	const struct etcd_config config = {
		.endpoints = &url,
		.n_endpoints = 1,
		.ca = trusted,
		.certificate = client_pair,
		.key = client_pair,
		.identity_key = "/p/id",
	};
	const struct etcd_call_options options = {.timeout = USEC_PER_SEC};
	struct err err = {""};

	http_forget_connections(s.http);
	ck_assert_msg(etcd_new(&s.etcd, s.loop, s.http, &config, &err) == 0, "%s", err.text);
	for (int i = 0; i < 15; i++) {
		setup_get(&s, &options);
		setup_wait(&s);
		if (s.error == kind)
			break;
		fake_run_for(s.loop, 100 * USEC_PER_MSEC);
	}
	ck_assert_msg(s.error == kind, "error %d: %s", s.error, s.text);
	etcd_free(s.etcd);
	s.etcd = NULL;
}

START_TEST(a_certificate_that_another_member_made_is_accepted_until_it_is_revoked)
{
	begin(_i);
	make(0, CLIENT, NULL, client_pair);
	ask(ETCD_ERROR_NONE);
	revoke_certificate(CLIENT);
	ask(ETCD_ERROR_TRANSPORT);
	make(0, CLIENT, NULL, client_pair); /* a new one does not help */
	ask(ETCD_ERROR_TRANSPORT);
	revoke_certificate(NULL);
	ask(ETCD_ERROR_NONE);
	finish();
}
END_TEST

START_TEST(a_certificate_of_a_former_key_is_refused)
{
	begin(_i);
	make(1, CLIENT, NULL, client_pair);
	ask(ETCD_ERROR_TRANSPORT);
	make(0, CLIENT, NULL, client_pair);
	ask(ETCD_ERROR_NONE);
	finish();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("etcd real authority");
	TCase *t = tcase_create("authority");
	int n = server_program(1) ? 2 : 1;

	tcase_add_loop_test(
		t, a_certificate_that_another_member_made_is_accepted_until_it_is_revoked, 0, n);
	tcase_add_loop_test(t, a_certificate_of_a_former_key_is_refused, 0, n);
	suite_add_tcase(suite, t);
	return suite;
}

SERVER_MAIN(suite)

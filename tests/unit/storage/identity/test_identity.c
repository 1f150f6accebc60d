#include "config.h"
#include "tests/unit/storage/identity/test_identity.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/writes.h"
#include "identity/address.h"
#include "identity/certmaker.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "io/loop.h"
#include "io/worker.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

static int make_certificate(struct identity *id, const char *folder)
{
	const struct certmaker_config config = {
		.identity = id, .config_dir = folder, .now = TEST_NOW};

	return certmaker_run(&config, NULL);
}

START_TEST(an_identity_is_made_and_read_again)
{
	char *folder = test_folder_new();
	CLEANUP(freep) char *warning = NULL;
	CLEANUP(freep) char *key_path = file_join(folder, INSTALL_KEY);
	struct identity *id = NULL;
	struct err err = {""};
	char hash[PRIVKEY_HASH_LEN + 1];
	struct stat st;
	mode_t mask = umask(0);

	ck_assert_int_eq(identity_load(&id, folder, "mgt1", &warning, &err), 0);
	ck_assert_ptr_null(id->key);
	ck_assert_int_eq(make_certificate(id, folder), 0);
	memcpy(hash, id->key_hash, sizeof(hash));
	identity_free(id);
	umask(mask);
	ck_assert_int_eq(stat(key_path, &st), 0);
	ck_assert_uint_eq(st.st_mode & 0777, 0600);
	ck_assert_int_eq(identity_load(&id, folder, "mgt1", &warning, &err), 0);
	ck_assert_str_eq(id->key_hash, hash);
	ck_assert_str_eq(id->facts->subject, "mgt1");
	identity_free(id);
	ck_assert_int_eq(chmod(key_path, 0644), 0);
	ck_assert_int_eq(identity_load(&id, folder, "mgt1", &warning, &err), -EACCES);
	ck_assert_ptr_nonnull(strstr(err.text, "chmod 600"));
	test_folder_remove(folder);
}
END_TEST

static const struct {
	bool new_key, provisional;
	const char *put; /* over the certificate, while the agent runs */
	size_t copies;
} replacements[] = {
	{.copies = 1},
	{.new_key = true, .copies = 2},
	{.provisional = true, .copies = 0},
	{.provisional = true, .put = "the site's own\n", .copies = 1},
};

START_TEST(what_may_be_the_sites_own_is_archived)
{
	char *folder = test_folder_new();
	CLEANUP(freep) char *warning = NULL;
	CLEANUP(freep) char *path = file_join(folder, INSTALL_CERTIFICATE);
	CLEANUP(freep) char *pattern = file_join(folder, CERTMAKER_ARCHIVE "/*");
	CLEANUP(buf_done) struct buf before = BUF_INIT(CERT_PEM_MAX);
	CLEANUP(buf_done) struct buf copy = BUF_INIT(CERT_PEM_MAX);
	const char *put = replacements[_i].put;
	struct certmaker_config config = {.config_dir = folder,
		.new_key = replacements[_i].new_key,
		.provisional = replacements[_i].provisional,
		.now = TEST_NOW};
	glob_t found = {0};

	ck_assert_int_eq(identity_load(&config.identity, folder, "mgt1", &warning, NULL), 0);
	ck_assert_int_eq(make_certificate(config.identity, folder), 0);
	if (put)
		ck_assert_int_eq(file_replace(path, put, strlen(put), 0644, NULL), 0);
	ck_assert_int_eq(file_read(path, &before, NULL), 0);
	ck_assert_int_eq(certmaker_run(&config, NULL), 0);
	(void)glob(pattern, 0, NULL, &found);
	ck_assert_uint_eq(found.gl_pathc, replacements[_i].copies);
	for (size_t i = 0; i < found.gl_pathc; i++)
		ck_assert_int_eq(file_check_secret(found.gl_pathv[i], NULL), 0);
	if (found.gl_pathc) {
		ck_assert_int_eq(file_read(found.gl_pathv[found.gl_pathc - 1], &copy, NULL), 0);
		ck_assert_str_eq(buf_cstr(&copy), buf_cstr(&before));
	}
	globfree(&found);
	identity_free(config.identity);
	test_folder_remove(folder);
}
END_TEST

/* The server would count as standalone, and found another collective. A loop of links fails for root, too. */
START_TEST(a_bundle_that_cannot_be_read_is_not_missing)
{
	char *folder = test_folder_new();
	CLEANUP(freep) char *cfg = file_join(folder, "cfg");
	CLEANUP(freep) char *bundle = file_join(folder, INSTALL_BUNDLE);
	CLEANUP(freep) char *warning = NULL;
	struct identity *id = NULL;
	struct err err = {""};

	ck_assert_int_eq(mkdir(cfg, 0700), 0);
	ck_assert_int_eq(symlink(bundle, bundle), 0);
	ck_assert_int_eq(identity_load(&id, folder, "mgt1", &warning, &err), -ELOOP);
	ck_assert_ptr_nonnull(strstr(err.text, bundle));
	test_folder_remove(folder);
}
END_TEST

static void carry_out(struct writes *writes)
{
	struct err err = {""};

	ck_assert_msg(writes_carry_out(writes, &err) == 0, "%s", err.text);
	writes_free(writes);
}

START_TEST(a_founding_is_taken_up_again)
{
	char *folder = test_folder_new();
	struct bundle *bundle = test_bundle_new();
	CLEANUP(freep) char *id_text = xstrdup(bundle->id);
	CLEANUP(freep) char *key_path = file_join(folder, INSTALL_KEY);
	CLEANUP(freep) char *warning = NULL;
	struct bundle *again = NULL;
	struct identity *id = NULL;
	struct writes *writes;
	struct err err = {""};

	ck_assert_int_eq(identity_load(&id, folder, "mgt1", &warning, &err), 0);
	ck_assert_int_eq(make_certificate(id, folder), 0);
	ck_assert_int_eq(identity_founding_load(folder, &again, &err), 0);
	ck_assert_ptr_null(again);
	ck_assert_int_eq(identity_founding_save(folder, bundle, &writes, &err), 0);
	carry_out(writes);
	ck_assert_int_eq(identity_founding_load(folder, &again, &err), 0);
	ck_assert_ptr_nonnull(again);
	ck_assert_str_eq(again->id, id_text);
	bundle_free(again);
	ck_assert_int_eq(identity_founding_commit(id, folder, bundle, &writes, &err), 0);
	ck_assert_ptr_null(id->bundle);
	carry_out(writes);
	identity_founded(id, bundle);
	again = NULL;
	ck_assert_int_eq(identity_founding_load(folder, &again, &err), 0);
	ck_assert_ptr_null(again);
	ck_assert_int_eq(make_certificate(id, folder), 0);
	ck_assert_int_eq(cert_check_issuer(id->certificate, id->bundle->ca_certificate, &err), 0);
	identity_free(id);
	ck_assert_int_eq(identity_load(&id, folder, NULL, &warning, &err), 0);
	ck_assert_str_eq(id->name, "mgt1");
	ck_assert_str_eq(id->bundle->id, id_text);
	identity_free(id);
	/* a member that lost its key is not taken for a standalone server */
	ck_assert_int_eq(remove(key_path), 0);
	ck_assert_int_eq(identity_load(&id, folder, NULL, &warning, &err), -ENOENT);
	ck_assert_ptr_nonnull(strstr(err.text, "its key"));
	test_folder_remove(folder);
}
END_TEST

struct made {
	struct loop *loop;
	struct identity *id;
	int calls, rc;
	char why[ERR_TEXT_MAX];
};

static void on_made(int rc, const char *why, void *arg)
{
	struct made *made = arg;

	made->calls++;
	made->rc = rc;
	snprintf(made->why, sizeof(made->why), "%s", why);
	loop_stop(made->loop);
}

static void begin_certificate(struct made *made, struct worker *worker, const char *folder)
{
	const char *const addresses[] = {"192.0.2.7"};
	const struct certmaker_config config = {
		.worker = worker,
		.identity = made->id,
		.config_dir = folder,
		.new_key = true,
		.addresses = addresses,
		.address_count = 1,
		.now = TEST_NOW,
	};

	certmaker_new(&config, on_made, made);
}

/* _i 0: the certificate can't be written; 1: the key can't. */
START_TEST(a_new_key_and_certificate_count_when_both_are_on_disk)
{
	static const char *const unwritable[] = {INSTALL_CERTIFICATE ".new", INSTALL_KEY ".new"};
	char *folder = test_folder_new();
	CLEANUP(freep) char *warning = NULL;
	CLEANUP(freep) char *blocker = file_join(folder, unwritable[_i]);
	CLEANUP(freep) char *key_before = NULL;
	struct made made = {0};
	struct worker *worker = NULL;
	struct identity *read = NULL;
	struct err err = {""};

	ck_assert_msg(loop_new(&made.loop, &err) == 0, "%s", err.text);
	ck_assert_msg(worker_new(&worker, made.loop, &err) == 0, "%s", err.text);
	ck_assert_int_eq(identity_load(&made.id, folder, "mgt1", &warning, &err), 0);
	begin_certificate(&made, worker, folder);
	ck_assert_ptr_null(made.id->key);
	ck_assert_int_eq(loop_run(made.loop, &err), 0);
	ck_assert_int_eq(made.rc, 0);
	ck_assert_int_eq(cert_check_key(made.id->certificate, made.id->key, &err), 0);
	key_before = xstrdup(made.id->key_hash);
	ck_assert_int_eq(mkdir(blocker, 0700), 0);
	begin_certificate(&made, worker, folder);
	ck_assert_int_eq(loop_run(made.loop, &err), 0);
	ck_assert_int_eq(made.calls, 2);
	ck_assert_int_lt(made.rc, 0);
	ck_assert_ptr_nonnull(strstr(made.why, "cannot create a certificate: "));
	ck_assert_str_eq(made.id->key_hash, key_before);
	ck_assert_int_eq(cert_check_key(made.id->certificate, made.id->key, &err), 0);
	ck_assert_int_eq(identity_load(&read, folder, "mgt1", &warning, &err), 0);
	ck_assert_str_eq(read->key_hash, key_before);
	identity_free(read);
	identity_free(made.id);
	worker_free(worker);
	loop_free(made.loop);
	test_folder_remove(folder);
}
END_TEST

START_TEST(a_host_has_an_address)
{
	struct address_list list;

	address_list_init(&list, "mgt1.example", NULL, 0);
	ck_assert_str_eq(list.at[0], "mgt1.example");
	address_list_done(&list);
	address_list_init(&list, NULL, (const char *const[]){"http://127.0.0.1:2379"}, 1);
	ck_assert_uint_ge(list.n, 1);
	ck_assert_str_eq(list.at[0], "127.0.0.1");
	ck_assert_msg(list.guessed, "that leads to no other server");
	address_list_done(&list);
	address_list_init(&list, NULL, NULL, 0);
	ck_assert_uint_ge(list.n, 1);
	ck_assert(list.guessed);
	address_list_done(&list);
}
END_TEST

static const struct {
	const char *address;
	bool here, foreign;
} places[] = {
	{"127.0.0.1", .here = true},
	{"127.0.3.4", .here = true},
	/* These two are for documentation, so no host has them. */
	{"203.0.113.1", .foreign = true},
	{"2001:db8::1", .foreign = true},
	{"fe80::1", .foreign = true},
	/* A program can bind to these. */
	{"255.255.255.255", .foreign = true},
	{"224.0.0.18", .foreign = true},
	{"mgt1.example"},
};

START_TEST(the_kernels_table_says_which_addresses_are_here)
{
	ck_assert_int_eq(address_is_here(places[_i].address), places[_i].here);
	ck_assert_int_eq(address_is_foreign(places[_i].address), places[_i].foreign);
}
END_TEST

/* Files that Python's dbm writes, by how it was built; only their first bytes matter. */
static const struct {
	const char *name, *begin;
	size_t len;
	bool confluents;
} databases[] = {
	{"collective", "\xcf\x9a\x57\x13", 5, true},
	{"collective", "\x13\x57\x9a\xce", 5, true},
	{"collective", "SQLite format 3", 16, true},
	{"collective.db", "", 1, true},
	{"nodes", "\xcf\x9a\x57\x13", 5, true},
	{"globals.db", "", 1, true},
	{"transactioncount", "1", 1, false},
};

START_TEST(a_database_of_confluent_is_left_alone)
{
	char *folder = test_folder_new();
	CLEANUP(freep) char *cfg = file_join(folder, "cfg");
	CLEANUP(freep) char *path = file_join(cfg, databases[_i].name);
	CLEANUP(freep) char *key = file_join(folder, INSTALL_KEY);
	CLEANUP(freep) char *warning = NULL;
	CLEANUP(identity_freep) struct identity *id = NULL;
	struct err err = {""};

	ck_assert_int_eq(mkdir(cfg, 0755), 0);
	/* the mode does not matter: it is confluent's file */
	ck_assert_int_eq(file_replace(path, databases[_i].begin, databases[_i].len, 0644, &err), 0);
	if (databases[_i].confluents)
		ck_assert_int_eq(file_replace(key, "of another form", 15, 0644, &err), 0);
	ck_assert_msg(identity_load(&id, folder, "mgt1", &warning, &err) == 0, "%s", err.text);
	ck_assert_ptr_null(id->bundle);
	ck_assert_ptr_null(id->key);
	ck_assert_int_eq(identity_may_replace(id, &err), databases[_i].confluents ? -EBUSY : 0);
	if (databases[_i].confluents) {
		ck_assert_ptr_nonnull(strstr(err.text, path));
		ck_assert_ptr_nonnull(strstr(err.text, "collective hardware enable"));
	}
	test_folder_remove(folder);
}
END_TEST

START_TEST(blanks_around_the_name_are_no_part_of_it)
{
	char *folder = test_folder_new();
	CLEANUP(freep) char *cfg = file_join(folder, "cfg");
	CLEANUP(freep) char *path = file_join(folder, INSTALL_NAME);
	CLEANUP(freep) char *warning = NULL;
	struct identity *id = NULL;
	FILE *f;

	ck_assert_int_eq(mkdir(cfg, 0755), 0);
	f = fopen(path, "w");
	ck_assert_ptr_nonnull(f);
	ck_assert_int_ge(fputs(" mgt2 \r\n", f), 0);
	ck_assert_int_eq(fclose(f), 0);
	ck_assert_int_eq(identity_load(&id, folder, NULL, &warning, NULL), 0);
	ck_assert_str_eq(id->name, "mgt2");
	identity_free(id);
	test_folder_remove(folder);
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("identity");
	TCase *t = tcase_create("files");

	tcase_add_test(t, an_identity_is_made_and_read_again);
	tcase_add_loop_test(t, what_may_be_the_sites_own_is_archived, 0, ARRAY_SIZE(replacements));
	tcase_add_test(t, a_bundle_that_cannot_be_read_is_not_missing);
	tcase_add_test(t, a_founding_is_taken_up_again);
	tcase_add_loop_test(t, a_new_key_and_certificate_count_when_both_are_on_disk, 0, 2);
	tcase_add_test(t, a_host_has_an_address);
	tcase_add_loop_test(
		t, the_kernels_table_says_which_addresses_are_here, 0, ARRAY_SIZE(places));
	tcase_add_loop_test(
		t, a_database_of_confluent_is_left_alone, 0, (int)ARRAY_SIZE(databases));
	tcase_add_test(t, blanks_around_the_name_are_no_part_of_it);
	suite_add_tcase(s, t);
	suite_add_tcase(s, install_case());
	return s;
}

SUITE_MAIN_STATELESS(suite)

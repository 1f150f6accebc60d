#include "config.h"
#include "identity/identity.h"

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/textfile.h"
#include "base/writes.h"
#include "conf/conf.h"
#include "identity/install.h"
#include "identity/relocate.h"

#define FOUNDING "cfg/founding"

/* Returns 1 and the whole text, or 0 if the file does not exist. */
static int read_if_there(
	const char *config_dir, const char *name, bool secret, struct buf *b, struct err *err)
{
	CLEANUP(freep) char *path = file_join(config_dir, name);
	int rc;

	if (file_is_missing(path))
		return 0;
	rc = secret ? file_check_secret(path, err) : 0;
	if (rc == 0)
		rc = textfile_read(path, b, err);
	if (rc == 0 && b->len && strlen(b->data) != b->len)
		rc = err_set(err, -EINVAL, "%s contains a NUL byte", path);
	return rc < 0 ? rc : 1;
}

static int load_name(
	struct identity *id, const char *config_dir, const char *configured, struct err *err)
{
	CLEANUP(freep) char *path = file_join(config_dir, INSTALL_NAME);
	CLEANUP(buf_done) struct buf b = BUF_INIT(2 * NAME_MAX_LEN);
	char host[256] = "";
	const char *name = configured;
	const char *from = "member.name";
	int rc = configured ? 0 : read_if_there(config_dir, INSTALL_NAME, false, &b, err);

	if (rc < 0)
		return rc;
	if (rc > 0) {
		size_t len = strcspn(b.data, "\n");

		/* an editor or a script may have left blanks around the name */
		name = text_trim(b.data, &len);
		b.data[name - b.data + (ptrdiff_t)len] = '\0';
		from = path;
	} else if (!configured) {
		gethostname(host, sizeof(host) - 1);
		host[strcspn(host, ".")] = '\0';
		name = host;
		from = "the host name";
	}
	rc = name_check(name, err);
	if (rc < 0)
		return err_wrap(err, rc, "%s", from);
	memcpy(id->name, name, strlen(name) + 1);
	return 0;
}

int identity_load_key(
	struct identity *id, const char *config_dir, const char *file, struct err *err)
{
	struct buf b = BUF_INIT(PRIVKEY_PEM_MAX);
	int rc = read_if_there(config_dir, file, true, &b, err);

	if (rc > 0) {
		rc = privkey_parse(&id->key, buf_cstr(&b), err);
		if (rc == 0)
			rc = privkey_hash(id->key, id->key_hash, err);
		if (rc < 0)
			err_wrap(err, rc, "%s/%s", config_dir, file);
	}
	buf_wipe(&b);
	return rc;
}

static int identity_load_certificate(
	struct identity *id, const char *config_dir, char **ret_warning, struct err *err)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(CERT_PEM_MAX);
	struct err why = {""};
	int rc;

	if (!id->key)
		return 0;
	rc = read_if_there(config_dir, INSTALL_CERTIFICATE, false, &b, err);
	if (rc <= 0)
		return rc;
	rc = cert_parse(&id->facts, buf_cstr(&b), &why);
	if (rc == 0)
		rc = cert_check_key(b.data, id->key, &why);
	if (rc < 0) {
		*ret_warning = xasprintf(
			"%s/%s is not used: %s", config_dir, INSTALL_CERTIFICATE, why.text);
		cert_free(TAKE(id->facts));
		return 0;
	}
	id->certificate = buf_take(&b);
	return 0;
}

/* True for a database of Python's dbm: gdbm's begin with one of these numbers, in the byte order of
 * the machine that wrote it, SQLite's with a text. */
static bool is_database(const char *path)
{
	static const uint32_t gdbm[] = {0x13579ace, 0x13579acd, 0x13579acf, 0x13579ad0, 0x13579ad1};
	static const char sqlite[] = "SQLite format 3";
	char found[sizeof(sqlite)] = "";
	FILE *f = fopen(path, "re");
	size_t n = f ? fread(found, 1, sizeof(found), f) : 0;
	uint32_t number;

	if (f)
		fclose(f);
	memcpy(&number, found, sizeof(number));
	for (size_t i = 0; n >= sizeof(number) && i < ARRAY_SIZE(gdbm); i++) {
		if (number == gdbm[i] || number == __builtin_bswap32(gdbm[i]))
			return true;
	}
	return n == sizeof(sqlite) && memcmp(found, sqlite, n) == 0;
}

/* A file of confluent's own database, new; NULL: there is none, or this server is a member. The names
 * depend on how Python was built. One of them is that of the bundle. */
static char *find_confluents(const char *config_dir)
{
	static const char *const names[] = {
		INSTALL_BUNDLE ".db", "cfg/globals", "cfg/globals.db", "cfg/nodes", "cfg/nodes.db"};
	CLEANUP(freep) char *bundle = file_join(config_dir, INSTALL_BUNDLE);
	CLEANUP(freep) char *standalone = file_join(config_dir, INSTALL_STANDALONE);

	if (file_exists(standalone))
		return TAKE(standalone);
	if (file_exists(bundle))
		return is_database(bundle) ? TAKE(bundle) : NULL;
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEANUP(freep) char *path = file_join(config_dir, names[i]);

		if (file_exists(path))
			return TAKE(path);
	}
	return NULL;
}

int identity_may_replace(const struct identity *id, struct err *err)
{
	if (!id->confluents)
		return 0;
	if (text_eq(strrchr(id->confluents, '/'), "/" INSTALL_STANDALONE))
		return err_set(err, -EBUSY,
			"confluent has been running standalone on this server since 'collective "
			"hardware disable': 'collective hardware enable' makes this server a "
			"member again; if confluent is no longer needed, remove %s and restart "
			"collectived",
			id->confluents);
	return err_set(err, -EBUSY,
		"%s belongs to confluent, whose files are left as they are until you decide: "
		"'collective hardware enable' archives them and takes over the nodes; if confluent "
		"is no longer needed, move their folder away and restart collectived",
		id->confluents);
}

static int load_bundle(
	const char *config_dir, const char *name, struct bundle **ret, struct err *err)
{
	struct buf b = BUF_INIT(BUNDLE_TEXT_MAX);
	int rc = read_if_there(config_dir, name, true, &b, err);

	if (rc > 0) {
		rc = bundle_parse(ret, buf_cstr(&b), b.len, err);
		if (rc < 0)
			err_wrap(err, rc, "%s/%s", config_dir, name);
	}
	buf_wipe(&b);
	return rc;
}

int identity_load(struct identity **ret, const char *config_dir, const char *configured_name,
	char **ret_warning, struct err *err)
{
	CLEANUP(identity_freep) struct identity *id = xcalloc(1, sizeof(*id));
	int rc;

	*ret_warning = NULL;
	rc = load_name(id, config_dir, configured_name, err);
	id->confluents = find_confluents(config_dir);
	/* the key and the certificate are confluent's, too */
	if (rc == 0 && !id->confluents)
		rc = identity_load_key(id, config_dir, INSTALL_KEY, err);
	if (rc == 0 && !id->confluents)
		rc = identity_load_certificate(id, config_dir, ret_warning, err);
	if (rc == 0 && !id->confluents)
		rc = load_bundle(config_dir, INSTALL_BUNDLE, &id->bundle, err);
	if (rc == 0 && id->bundle && !id->key)
		rc = err_set(err, -ENOENT,
			"%s/%s says that this server is a member, but its key %s/%s is missing: "
			"restore the key, or move the bundle away and join again",
			config_dir, INSTALL_BUNDLE, config_dir, INSTALL_KEY);
	if (rc < 0)
		return rc;
	*ret = TAKE(id);
	return 0;
}

char *identity_find_restored(const struct identity *id, const char *config_dir)
{
	CLEANUP(freep) char *path = file_join(config_dir, INSTALL_BUNDLE);
	CLEANUP(bundle_freep) struct bundle *found = NULL;

	if (id->confluents || (id->bundle && !id->bundle->alone))
		return NULL;
	if (text_eq(config_dir, CONF_PRIVATE_FOLDER) &&
		relocate_has_roots_bundle(CONF_SHARED_FOLDER))
		return xstrdup(CONF_SHARED_FOLDER "/" INSTALL_BUNDLE);
	if (!id->bundle)
		return file_exists(path) && !is_database(path) ? TAKE(path) : NULL;
	(void)load_bundle(config_dir, INSTALL_BUNDLE, &found, NULL);
	return found && !text_eq(found->id, id->bundle->id) ? TAKE(path) : NULL;
}

int identity_check_files(const struct identity *id, const char *config_dir, struct err *err)
{
	CLEANUP(freep) char *bundle = identity_find_restored(id, config_dir);
	CLEANUP(freep) char *key = file_join(config_dir, INSTALL_KEY);

	if (!bundle && (id->key || file_is_missing(key)))
		return 0;
	return err_set(err, -EBUSY,
		"%s was put in place after collectived had started, and is not overwritten: "
		"systemctl restart collectived",
		bundle ? bundle : key);
}

void identity_public(const struct identity *id, char ret[PRIVKEY_PUBLIC_MAX + 1])
{
	CLEANUP(freep) char *text = NULL;

	ret[0] = '\0';
	if (id->key && privkey_public(id->key, &text, NULL) == 0)
		snprintf(ret, PRIVKEY_PUBLIC_MAX + 1, "%s", text);
}

void identity_free(struct identity *id)
{
	if (!id)
		return;
	privkey_free(id->key);
	free(id->certificate);
	cert_free(id->facts);
	bundle_free(id->bundle);
	free(id->confluents);
	free(id);
}

int identity_founding_load(const char *config_dir, struct bundle **ret, struct err *err)
{
	return load_bundle(config_dir, FOUNDING, ret, err);
}

/* Adds the changes that write the bundle to the file `name`. */
static int add_bundle(struct writes *writes, const char *config_dir, const char *name,
	const struct bundle *bundle, struct err *err)
{
	CLEANUP(freep) char *cfg = file_join(config_dir, "cfg");
	CLEANUP(freep) char *path = file_join(config_dir, name);
	CLEANUP(secret_freep) char *text = NULL;
	int rc = bundle_encode(bundle, &text, err);

	if (rc < 0)
		return rc;
	writes_folder(writes, cfg, 0755);
	writes_replace(writes, path, text, strlen(text), 0600);
	return 0;
}

static int save_bundle(const char *config_dir, const char *name, const struct bundle *bundle,
	struct writes **ret, struct err *err)
{
	CLEANUP(writes_freep) struct writes *writes = writes_new();
	int rc = add_bundle(writes, config_dir, name, bundle, err);

	if (rc == 0)
		*ret = TAKE(writes);
	return rc;
}

int identity_founding_save(
	const char *config_dir, const struct bundle *bundle, struct writes **ret, struct err *err)
{
	return save_bundle(config_dir, FOUNDING, bundle, ret, err);
}

struct writes *identity_make_key(struct identity *id, const char *config_dir, const char *file)
{
	CLEANUP(freep) char *cfg = file_join(config_dir, "cfg");
	CLEANUP(freep) char *path = file_join(config_dir, file);
	CLEANUP(secret_freep) char *pem = NULL;
	struct writes *writes;
	struct err err = {""};
	int rc;

	privkey_free(TAKE(id->key));
	rc = privkey_generate(&id->key, &err);
	if (rc == 0)
		rc = privkey_hash(id->key, id->key_hash, &err);
	if (rc == 0)
		rc = privkey_pem(id->key, &pem, &err);
	if (rc < 0)
		return writes_failed(rc, err.text);
	writes = writes_new();
	writes_folder(writes, cfg, 0755);
	writes_replace(writes, path, pem, strlen(pem), 0600);
	return writes;
}

int identity_bundle_save(
	const struct identity *id, const char *config_dir, struct writes **ret, struct err *err)
{
	return save_bundle(config_dir, INSTALL_BUNDLE, id->bundle, ret, err);
}

int identity_founding_commit(const struct identity *id, const char *config_dir,
	const struct bundle *bundle, struct writes **ret, struct err *err)
{
	CLEANUP(freep) char *name_path = file_join(config_dir, INSTALL_NAME);
	CLEANUP(freep) char *founding = file_join(config_dir, FOUNDING);
	CLEANUP(freep) char *line = xasprintf("%s\n", id->name);
	CLEANUP(writes_freep) struct writes *writes = writes_new();
	int rc;

	writes_replace(writes, name_path, line, strlen(line), 0644);
	rc = add_bundle(writes, config_dir, INSTALL_BUNDLE, bundle, err);
	writes_remove(writes, founding);
	if (rc == 0)
		*ret = TAKE(writes);
	return rc;
}

void identity_founded(struct identity *id, struct bundle *bundle)
{
	bundle_free(id->bundle);
	id->bundle = bundle;
}

#include "config.h"
#include "status/next_start.h"

#include <dirent.h>
#include <errno.h>
#include <fts.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/owner.h"
#include "base/text.h"
#include "cluster/files.h"
#include "conf/conf.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "identity/runtime.h"
#include "io/net.h"
#include "member/etcdconf.h"
#include "status/startup.h"
#include "supervisor/folder.h"
#include "supervisor/installed.h"

static void stamp_add(uint64_t *stamp, const void *data, size_t len)
{
	*stamp = hash_bytes(&(struct hash_key){.k0 = *stamp}, data, len);
}

static void stamp_add_text(uint64_t *stamp, const char *text)
{
	stamp_add(stamp, text ? text : "", text ? strlen(text) : 0);
}

static int check_identity(const struct next_start *s, const struct conf *conf,
	const struct identity *id, struct next_start_errors *e)
{
	const char *dir = conf->paths.config_dir;

	if (identity_may_replace(id, &e->files) < 0)
		return -EBUSY;
	if (!id->bundle)
		return err_set(&e->files, -ENOENT, "%s/" INSTALL_BUNDLE " is missing", dir);
	if (!text_eq(id->bundle->id, s->collective))
		return err_set(&e->files, -EINVAL,
			"%s/" INSTALL_BUNDLE " belongs to another collective", dir);
	if (!text_eq(id->key_hash, s->key_hash))
		return err_set(
			&e->files, -EINVAL, "%s/" INSTALL_KEY " is not this member's key", dir);
	if (text_eq(id->name, s->name))
		return 0;
	if (conf->member.name)
		return err_set(&e->conf, -EINVAL, "member.name is %s, not %s", id->name, s->name);
	e->remedy = "write the member's name to that file";
	return err_set(&e->files, -EINVAL,
		"it would start as %s: %s/" INSTALL_NAME " does not contain its name", id->name,
		dir);
}

/* A port that is in use by this member now is free after its restart. */
static int check_port(const struct next_start *s, const char *option, int port, struct err *err)
{
	int rc;

	if (port == s->ports[0] || port == s->ports[1] || port == s->ports[2])
		return 0;
	rc = net_try_bind("0.0.0.0", port);
	/* Other errors, such as a lack of descriptors, say nothing about the port. */
	if (rc != -EADDRINUSE && rc != -EACCES && rc != -EPERM)
		return 0;
	return err_errno(err, rc, "%s: can't listen on port %d", option, port);
}

static int check_builtin(
	const struct next_start *s, const struct conf *conf, bool alone, struct err *err)
{
	const char *program = conf->etcd.program;
	int client = conf->etcd.client_port, peer = conf->etcd.peer_port, rc;

	if (!alone && address_is_foreign(conf->member.address))
		return err_set(err, -EADDRNOTAVAIL, "member.address: etcd can't listen on %s",
			conf->member.address);
	if (client == peer || client == conf->member.port || peer == conf->member.port)
		return err_set(err, -EADDRINUSE,
			"member.port, etcd.client_port and etcd.peer_port must differ");
	if (program && !text_eq(program, s->program) && access(program, X_OK) < 0)
		return err_errno(err, -errno, "etcd.program: can't run %s", program);
	rc = check_port(s, "etcd.client_port", client, err);
	return rc < 0 ? rc : check_port(s, "etcd.peer_port", peer, err);
}

/* The supervisor reports that, too, but some seconds later. */
static int check_installed(
	const struct next_start *s, const char *program, struct next_start_errors *e)
{
	if (!s->thorough || !installed_stat(program).none)
		return 0;
	e->remedy = "install etcd again";
	return err_set(&e->other, -ENOENT, "%s is no longer installed", program ? program : "etcd");
}

static int check_external(struct next_start *s, const struct etcdconf *ec, struct err *err)
{
	const char *const pems[] = {ec->ca, ec->certificate, ec->key};

	if (!text_eq(ec->prefix, s->prefix))
		return err_set(err, -EINVAL, "etcd.prefix is %s, not %s", ec->prefix, s->prefix);
	for (size_t i = 0; i < ec->n_endpoints; i++)
		stamp_add_text(&s->etcd_stamp, ec->endpoints[i]);
	stamp_add_text(&s->etcd_stamp, ec->user);
	stamp_add_text(&s->etcd_stamp, ec->password);
	/* libcurl reads them only when it connects */
	for (size_t i = 0; i < ARRAY_SIZE(pems); i++) {
		CLEANUP(buf_wipe) struct buf text = BUF_INIT(BUNDLE_PEM_MAX);

		if (pems[i] && file_read(pems[i], &text, NULL) == 0 &&
			!strstr(buf_cstr(&text), "-----END "))
			return err_set(err, -EINVAL, "%s is not a complete PEM file", pems[i]);
		stamp_add_text(&s->etcd_stamp, buf_cstr(&text));
	}
	return 0;
}

/* etcd's user chooses the names in its folder, and must not be able to add a remedy to the error. Returns the length of the
 * path up to where that could begin. */
static int harmless_length(const FTSENT *f, const char *root)
{
	size_t len = strlen(root) + strcspn(f->fts_path + strlen(root), "; ");

	return (int)MIN(len, strlen(root) + NAME_MAX);
}

/* etcd goes on with the files that it has open. It runs as the owner of its folder (supervisor/folder.h). */
static void check_etcd_data(const char *folder, struct next_start_errors *e)
{
	char *roots[] = {file_join(folder, CLUSTER_DATA), NULL};
	FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
	bool database = false, log = false;
	struct stat owner = {0};

	(void)stat(folder, &owner);
	for (const FTSENT *f; tree && (f = fts_read(tree));) {
		if (f->fts_errno && f->fts_errno != ENOENT && !*e->files.text) {
			err_errno(&e->files, -f->fts_errno, "cannot read %.*s",
				harmless_length(f, *roots), f->fts_path);
			e->remedy = "repair that disk or its mount";
		}
		if (f->fts_info != FTS_F && f->fts_info != FTS_D)
			continue;
		database |= text_eq(f->fts_name, "db");
		log |= text_eq(strrchr(f->fts_name, '.'), ".wal");
		if (owner.st_uid && !*e->files.text &&
			(f->fts_statp->st_uid != owner.st_uid || ~f->fts_statp->st_mode & 0600)) {
			CLEANUP(freep) char *command = folder_repair_command(folder, f->fts_statp);

			err_set(&e->files, 0, "etcd's user can't write %.*s",
				harmless_length(f, *roots), f->fts_path);
			err_add_command(&e->files, 0, "%s", command);
		}
	}
	if (tree && !(database && log) && !*e->files.text) {
		err_set(&e->files, 0, "etcd's data in %s is missing or incomplete", roots[0]);
		e->remedy = "correct paths.etcd_dir or restore the data; if it is lost, run "
			    "collective dump before etcd stops";
	}
	if (tree)
		fts_close(tree);
	free(roots[0]);
}

/* The test that the supervisor leaves out for a trusted configuration (supervisor/installed.h). */
static void check_program_owner(const struct conf *conf, struct err *unsafe)
{
	struct stat st;
	struct err why;
	const char *owners = OWNER_NOT_CONFLUENT;

	if (stat(conf->paths.etcd_dir, &st) == 0 && st.st_uid == 0)
		owners = " root ";
	if (owner_check(conf->etcd.program, owners, NULL, &st, &why) == -EPERM)
		err_set(unsafe, 0, "etcd.program is not safe: %s", why.text);
}

static void stamp_add_folder(uint64_t *stamp, const char *path)
{
	DIR *folder = opendir(path);

	if (!folder)
		return;
	for (const struct dirent *entry; (entry = readdir(folder));) {
		struct stat st;

		if (fstatat(dirfd(folder), entry->d_name, &st, 0) < 0)
			continue;
		stamp_add(stamp, &st.st_ino, sizeof(st.st_ino));
		stamp_add(stamp, &st.st_ctim, sizeof(st.st_ctim));
	}
	closedir(folder);
}

static uint64_t identity_stamp(const struct conf *conf)
{
	CLEANUP(freep) char *cfg = file_join(conf->paths.config_dir, "cfg");
	char host[256] = "";
	uint64_t stamp = 0;

	gethostname(host, sizeof(host) - 1);
	stamp_add_text(&stamp, host);
	stamp_add_text(&stamp, conf->member.name);
	stamp_add_folder(&stamp, conf->paths.config_dir);
	stamp_add_folder(&stamp, cfg);
	return stamp;
}

/* After a success the identity is in the cache. */
static int rehearse(struct next_start *s, struct startup *start, struct next_start_errors *e)
{
	uint64_t stamp = identity_stamp(start->conf);
	struct err err = {""};
	int rc;

	if (s->thorough || stamp != s->cache.stamp)
		next_start_cache_done(&s->cache);
	start->identity = TAKE(s->cache.identity);
	rc = startup_run(start, &err);
	if (rc == 0) {
		s->cache.identity = TAKE(start->identity);
		s->cache.stamp = stamp;
		return 0;
	}
	if (start->subject == STARTUP_FILE)
		e->remedy = "repair that file, or its path in collective.conf";
	if (start->subject == STARTUP_CONF)
		e->conf = err;
	else
		e->files = err;
	return rc;
}

void next_start_check(struct next_start *s, struct next_start_errors *e)
{
	CLEANUP(conf_freep) struct conf *conf = NULL;
	CLEANUP(startup_done) struct startup start = {.rehearsal = true};
	const struct identity *id;
	struct conf_problems problems;

	*e = (struct next_start_errors){.remedy = NULL};
	if (conf_load(&conf, s->config_path, s->config_named, &problems) < 0) {
		err_set(&e->conf, 0, "%s", problems.at[0].text);
		return;
	}
	e->unsafe = problems.unsafe;
	if (conf->trusted && conf->etcd.program && s->runs_etcd)
		check_program_owner(conf, &e->unsafe);
	start.conf = conf;
	if (rehearse(s, &start, e) < 0)
		return;
	id = s->cache.identity;
	if (check_identity(s, conf, id, e) < 0 ||
		check_port(s, "member.port", conf->member.port, &e->conf) < 0)
		return;
	if (id->bundle->own_etcd) {
		if (check_builtin(s, conf, id->bundle->alone, &e->conf) == 0 && s->runs_etcd &&
			check_installed(s, conf->etcd.program, e) == 0)
			check_etcd_data(conf->paths.etcd_dir, e);
	} else if (check_external(s, start.etcd, &e->conf) == 0) {
		s->etcd = TAKE(start.etcd);
	}
}

void next_start_init(
	struct next_start *s, const struct runtime *rt, const char *prefix, bool runs_etcd)
{
	*s = (struct next_start){
		.config_path = xstrdup(rt->config_path),
		.config_named = rt->config_path != conf_default_path,
		.collective = xstrdup(rt->identity->bundle->id),
		.prefix = xstrdup(prefix),
		.program = xstrdup_null(rt->conf->etcd.program),
		.runs_etcd = runs_etcd,
		.ports = {rt->conf->member.port, rt->conf->etcd.client_port,
			rt->conf->etcd.peer_port},
	};
	memcpy(s->name, rt->identity->name, sizeof(s->name));
	memcpy(s->key_hash, rt->identity->key_hash, sizeof(s->key_hash));
}

void next_start_cache_done(struct next_start_cache *cache)
{
	identity_free(TAKE(cache->identity));
}

void next_start_done(struct next_start *s)
{
	next_start_cache_done(&s->cache);
	etcdconf_free(s->etcd);
	free(s->config_path);
	free(s->collective);
	free(s->prefix);
	free(s->program);
}

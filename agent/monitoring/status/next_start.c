#include "config.h"
#include "status/next_start.h"

#include <errno.h>
#include <fts.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/owner.h"
#include "base/text.h"
#include "cluster/files.h"
#include "conf/conf.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "identity/runtime.h"
#include "member/etcdconf.h"

static int check_identity(const struct next_start *s, const struct conf *conf,
	const struct identity *id, struct next_start_errors *e)
{
	const char *dir = conf->paths.config_dir;

	if (identity_may_replace(id, &e->files) < 0)
		return -EBUSY;
	if (!id->bundle)
		return err_set(&e->files, -ENOENT, "%s/" INSTALL_BUNDLE " is missing", dir);
	if (!text_eq(id->bundle->id, s->collective))
		return err_set(
			&e->files, -EINVAL, "%s/" INSTALL_BUNDLE " is of another collective", dir);
	if (!text_eq(id->key_hash, s->key_hash))
		return err_set(&e->files, -EINVAL, "%s/" INSTALL_KEY " is not its key", dir);
	if (text_eq(id->name, s->name))
		return 0;
	if (conf->member.name)
		return err_set(&e->conf, -EINVAL, "member.name is %s, not %s", id->name, s->name);
	e->remedy = "write its name into that file";
	return err_set(&e->files, -EINVAL,
		"it would be called %s: %s/" INSTALL_NAME " lacks its name", id->name, dir);
}

/* A port that is in use by this member now is free after its restart. */
static int check_port(const struct next_start *s, const char *option, int port, struct err *err)
{
	const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
	int fd, rc = 0;

	if (port == s->ports[0] || port == s->ports[1] || port == s->ports[2])
		return 0;
	fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return 0;
	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	if (bind(fd, (const struct sockaddr *)&any, sizeof(any)) < 0)
		rc = err_errno(err, -errno, "%s: can't listen at port %d", option, port);
	close(fd);
	return rc;
}

static int check_builtin(
	const struct next_start *s, const struct conf *conf, bool alone, struct err *err)
{
	const char *program = conf->etcd.program;
	int client = conf->etcd.client_port, peer = conf->etcd.peer_port, rc;

	if (!alone && address_is_foreign(conf->member.address))
		return err_set(err, -EADDRNOTAVAIL, "member.address: etcd can't listen at %s",
			conf->member.address);
	if (client == peer || client == conf->member.port || peer == conf->member.port)
		return err_set(err, -EADDRINUSE,
			"member.port, etcd.client_port and etcd.peer_port must differ");
	if (program && !text_eq(program, s->program) && access(program, X_OK) < 0)
		return err_errno(err, -errno, "etcd.program: can't run %s", program);
	rc = check_port(s, "etcd.client_port", client, err);
	return rc < 0 ? rc : check_port(s, "etcd.peer_port", peer, err);
}

static int check_external(const struct next_start *s, const struct conf *conf,
	const struct identity *id, struct err *err)
{
	const char *const pems[] = {conf->etcd.ca, conf->etcd.certificate, conf->etcd.key};
	CLEANUP(etcdconf_freep) struct etcdconf *ec = NULL;
	int rc = etcdconf_make(&ec, conf, id->bundle, id, err);

	if (rc == 0 && !text_eq(ec->prefix, s->prefix))
		return err_set(err, -EINVAL, "etcd.prefix is %s, not %s", ec->prefix, s->prefix);
	/* libcurl reads them only when it connects */
	for (size_t i = 0; i < ARRAY_SIZE(pems) && rc == 0; i++) {
		CLEANUP(buf_wipe) struct buf text = BUF_INIT(BUNDLE_PEM_MAX);

		if (pems[i] && file_read(pems[i], &text, NULL) == 0 &&
			!strstr(buf_cstr(&text), "-----END "))
			rc = err_set(err, -EINVAL, "%s is not a complete PEM file", pems[i]);
	}
	return rc;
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
		if (f->fts_info != FTS_F && f->fts_info != FTS_D)
			continue;
		database |= text_eq(f->fts_name, "db");
		log |= text_eq(strrchr(f->fts_name, '.'), ".wal");
		if (owner.st_uid && !*e->files.text &&
			(f->fts_statp->st_uid != owner.st_uid || ~f->fts_statp->st_mode & 0600)) {
			err_set(&e->files, 0, "etcd's user can't write %s", f->fts_path);
			e->remedy = "give it and its contents to the owner of paths.etcd_dir, with "
				    "chown -R and chmod -R u+rwX";
		}
	}
	if (tree && !(database && log)) {
		err_set(&e->files, 0, "etcd's data in %s are missing or incomplete", roots[0]);
		e->remedy = "correct paths.etcd_dir or put the data back; if they are lost, run "
			    "collective dump before etcd ends";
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

static char *identity_stamp(const struct conf *conf)
{
	static const char *const files[] = {
		"cfg", INSTALL_NAME, INSTALL_KEY, INSTALL_CERTIFICATE, INSTALL_BUNDLE};
	char host[256] = "";
	char *stamp;

	gethostname(host, sizeof(host) - 1);
	stamp = xasprintf("%s %s", host, conf->member.name ? conf->member.name : "");
	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		CLEANUP(freep) char *path = file_join(conf->paths.config_dir, files[i]);
		CLEANUP(freep) char *before = stamp;
		struct stat st = {0};

		(void)!stat(path, &st);
		stamp = xasprintf("%s %ju/%jd.%ld", before, (uintmax_t)st.st_ino,
			(intmax_t)st.st_ctim.tv_sec, st.st_ctim.tv_nsec);
	}
	return stamp;
}

static int load_identity(struct next_start_cache *cache, const struct conf *conf, struct err *err)
{
	CLEANUP(freep) char *stamp = identity_stamp(conf);
	CLEANUP(freep) char *warning = NULL;

	if (cache->identity && text_eq(stamp, cache->stamp))
		return 0;
	next_start_cache_done(cache);
	cache->stamp = TAKE(stamp);
	return identity_load(
		&cache->identity, conf->paths.config_dir, conf->member.name, &warning, err);
}

void next_start_check(struct next_start *s, struct next_start_errors *e)
{
	CLEANUP(conf_freep) struct conf *conf = NULL;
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
	if (load_identity(&s->cache, conf, &e->files) < 0)
		return;
	id = s->cache.identity;
	if (check_identity(s, conf, id, e) < 0 ||
		check_port(s, "member.port", conf->member.port, &e->conf) < 0)
		return;
	if (!id->bundle->own_etcd)
		(void)check_external(s, conf, id, &e->conf);
	else if (check_builtin(s, conf, id->bundle->alone, &e->conf) == 0 && s->runs_etcd)
		check_etcd_data(conf->paths.etcd_dir, e);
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
	free(TAKE(cache->stamp));
}

void next_start_done(struct next_start *s)
{
	next_start_cache_done(&s->cache);
	free(s->config_path);
	free(s->collective);
	free(s->prefix);
	free(s->program);
}

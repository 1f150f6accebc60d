/* The whole file is read, and the last values of the few keys that matter are kept. */
#include "config.h"
#include "peers/source_check.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "etcd/dbfile.h"
#include "identity/identity.h"
#include "io/worker.h"
#include "model/keys.h"
#include "peers/sources.h"
#include "record/etcd_records.h"
#include "record/records.h"
#include "record/signing.h"

#define PAGE_MIN  512 /* etcd's databases consist of pages, to which a hash is added */
#define HASH_SIZE 32
#define ATTEMPTS  5 /* to read a database that etcd is writing */

#define OTHER_WAY                                                                                  \
	"rescue with newer data, and bring its nodes back with collective restore if you need "    \
	"them"

struct source_owner {
	char *name, *key_hash;
	struct bundle *bundle; /* has only the id, the prefix and the collective keys */
};

struct check {
	const struct source_owner *owner;
	const char *path;
	struct source_facts facts;
	char *collective, *member; /* the records; NULL: there is none */
	json *wrapped;		   /* by key: the later collective keys that wait for this server */
};

struct source_owner *source_owner_new(const struct identity *identity, const char *prefix)
{
	struct source_owner *owner = xmalloc(sizeof(*owner));
	struct bundle *bundle = bundle_new();

	bundle->id = xstrdup(identity->bundle->id);
	bundle->prefix = xstrdup(prefix);
	memcpy(bundle->key, identity->bundle->key, sizeof(bundle->key));
	memcpy(bundle->held, identity->bundle->held, sizeof(bundle->held));
	bundle->held_count = identity->bundle->held_count;
	*owner = (struct source_owner){.name = xstrdup(identity->name),
		.key_hash = xstrdup(identity->key_hash),
		.bundle = bundle};
	return owner;
}

void source_owner_free(struct source_owner *owner)
{
	if (!owner)
		return;
	free(owner->name);
	free(owner->key_hash);
	bundle_free(owner->bundle);
	free(owner);
}

/* ---- reading ---- */

static void check_keep(char **to, const struct etcd_event *event)
{
	free(*to);
	*to = event->deleted ? NULL : xstrndup(event->kv.value, RECORD_VALUE_MAX);
}

static uint64_t check_cluster_id(const struct etcd_kv *kv)
{
	struct etcd_members_record members;

	return etcd_members_decode(&members, kv->value, kv->value_len, NULL) < 0
		       ? 0
		       : members.cluster_id;
}

static int check_on_change(const struct etcd_event *event, void *arg, struct err *err UNUSED)
{
	struct check *c = arg;
	const char *key = text_after(event->kv.key, c->owner->bundle->prefix);

	if (!key)
		return 0;
	if (text_eq(key, KEY_COLLECTIVE))
		check_keep(&c->collective, event);
	else if (text_eq(key, KEY_ETCD_MEMBERS))
		c->facts.cluster_id = check_cluster_id(&event->kv);
	else if (text_eq(text_after(key, KEY_MEMBERS), c->owner->name))
		check_keep(&c->member, event);
	else if (text_starts(key, KEY_REKEY_WRAPPED) &&
		 text_eq(strrchr(key, '/') + 1, c->owner->name))
		(json_get(c->wrapped, key) ? json_replace_str : json_set_str)(
			c->wrapped, key, event->kv.value);
	return 0;
}

static int check_read(struct check *c, int fd, struct err *err)
{
	struct etcd_dbfile_info info;
	int rc = etcd_dbfile_info(fd, &info, err);

	c->facts.revision = info.revision;
	return rc < 0 ? rc : etcd_dbfile_each(fd, check_on_change, c, err);
}

static bool check_has_changed(int fd, struct stat *st)
{
	const struct timespec before = st->st_mtim;

	return fstat(fd, st) == 0 &&
	       (st->st_mtim.tv_sec != before.tv_sec || st->st_mtim.tv_nsec != before.tv_nsec);
}

static int check_file(struct check *c, const char *folder, const char *file, struct err *err)
{
	CLEANUP(closep) int fd = source_open(folder, file, err);
	bool own = text_eq(file, SOURCE_OWN);
	struct stat st;
	int rc, attempts = 0;

	if (fd < 0)
		return fd;
	if (fstat(fd, &st) < 0)
		return err_errno(err, -errno, "cannot read %s", c->path);
	if (!S_ISREG(st.st_mode))
		return err_set(err, -EINVAL, "%s is not a regular file", c->path);
	if (!own && st.st_nlink > 1)
		return err_set(err, -EINVAL,
			"%s is a hard link, which a rescue does not accept: copy the file there",
			c->path);
	do
		rc = check_read(c, fd, err);
	while (rc < 0 && ++attempts < ATTEMPTS && check_has_changed(fd, &st));
	if (rc < 0)
		return err_wrap(err, rc, "%s can't be restored", c->path);
	c->facts.size = st.st_size;
	c->facts.hashed = st.st_size % PAGE_MIN == HASH_SIZE;
	return 0;
}

/* ---- judging ---- */

/* True: the bundle is from before a change of the collective key, and the member will find the new key in etcd. */
static bool check_can_catch_up(const struct check *c)
{
	const json *it;

	json_foreach (it, c->wrapped) {
		CLEANUP(json_freep) json *record = NULL;
		const char *under;
		size_t which;

		if (record_parse(json_text(it), strlen(json_text(it)), &record, NULL) == 0 &&
			json_str(record, "under", &under, NULL) == 0 &&
			signing_find(c->owner->bundle, under, &which))
			return true;
	}
	return false;
}

static int check_member(const struct check *c, struct err *err)
{
	struct member_record record;
	int rc = c->member ? member_record_decode(&record, c->owner->name, c->member,
				     strlen(c->member), c->owner->bundle, NULL)
			   : -ENOENT;

	if (rc == -ENOKEY && check_can_catch_up(c))
		return 0;
	if (rc == -ENOKEY)
		return err_set(err, rc,
			"%s was written under a collective key that this server does not have, so "
			"no member could use it: " OTHER_WAY,
			c->path);
	if (rc < 0 || !text_eq(record.key, c->owner->key_hash))
		return err_set(err, -EPERM,
			"this server is not a member in %s: run the command on a server that was a "
			"member at the time, or " OTHER_WAY,
			c->path);
	return 0;
}

static int check_judge(const struct check *c, struct err *err)
{
	const char *own = c->owner->bundle->id;
	struct collective_record record;

	if (!c->facts.revision)
		return err_set(err, -ENODATA, "%s is an empty database", c->path);
	if (!c->collective ||
		collective_record_decode(&record, c->collective, strlen(c->collective), NULL) < 0)
		return err_set(err, -ENODATA, "%s has no collective below %s", c->path,
			c->owner->bundle->prefix);
	if (!text_eq(record.id, own)) {
		char shown[TEXT_PRINTABLE_MAX];

		return err_set(err, -EXDEV,
			"%s is from another collective (%s, not %s): collective restore can import "
			"its nodes into a running collective",
			c->path, text_printable(record.id, strlen(record.id), shown), own);
	}
	return check_member(c, err);
}

int source_check_now(const struct source_owner *owner, const char *folder, const char *file,
	struct source_facts *ret, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, file);
	struct check c = {.owner = owner, .path = path, .wrapped = json_new_object()};
	int rc = check_file(&c, folder, file, err);

	if (rc == 0)
		rc = check_judge(&c, err);
	*ret = c.facts;
	free(c.collective);
	free(c.member);
	json_free(c.wrapped);
	return rc;
}

/* ---- before a rescue ---- */

struct job {
	struct source_check_config config;
	struct source_owner *owner;
	char *folder, *file;
	struct source_facts facts;
};

static int job_give_to_etcd(const struct job *job, struct err *err)
{
	CLEANUP(closep) int fd = source_open(job->folder, job->file, err);
	struct stat st, folder;

	if (fd < 0)
		return fd;
	if (fstat(fd, &st) < 0 || stat(job->folder, &folder) < 0)
		return err_errno(err, -errno, "cannot read %s/%s", job->folder, job->file);
	/* The user of etcd owns the folder, and may have replaced the file since it was checked. */
	if (!S_ISREG(st.st_mode) || st.st_nlink > 1)
		return err_set(err, -EINVAL, "%s/%s has been replaced", job->folder, job->file);
	if (fchown(fd, folder.st_uid, folder.st_gid) < 0)
		return err_errno(err, -errno, "cannot change the owner of %s/%s to the etcd user",
			job->folder, job->file);
	return 0;
}

static int job_run(void *data, struct err *err)
{
	struct job *job = data;
	int rc = source_check_now(job->owner, job->folder, job->file, &job->facts, err);

	if (rc < 0)
		return rc;
	if (job->facts.revision < job->config.revision)
		return err_set(err, -ERANGE,
			"%s/%s ends at revision %" PRId64 ", but revision %" PRId64 " was expected",
			job->folder, job->file, job->facts.revision, job->config.revision);
	if (text_eq(job->file, SOURCE_OWN) || geteuid() != 0)
		return 0;
	return job_give_to_etcd(job, err);
}

static void job_on_done(int rc, const char *why, void *arg)
{
	const struct job *job = arg;

	job->config.done(rc, why, &job->facts, job->config.arg);
}

static void job_free(void *data)
{
	struct job *job = data;

	source_owner_free(job->owner);
	free(job->folder);
	free(job->file);
	free(job);
}

struct worker_job *source_check(const struct source_check_config *config)
{
	struct job *job = xmalloc(sizeof(*job));

	*job = (struct job){.config = *config,
		.owner = source_owner_new(config->identity, config->prefix),
		.folder = xstrdup(config->folder),
		.file = xstrdup(config->file)};
	return worker_submit(config->worker, job_run, job, job_free, job_on_done, job);
}

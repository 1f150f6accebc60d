#include "config.h"
#include "rescue/rescue_plan.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "base/writes.h"
#include "cluster/files.h"
#include "cluster/snapshots.h"
#include "identity/install.h"
#include "trust/bundle.h"
#include "wire/json.h"

#define PLAN_MAX      4096
#define PAGE_SIZE     512 /* etcd's databases consist of pages, to which a hash is added */
#define CHECKSUM_SIZE 32

/* ---- the file ---- */

static int rescue_plan_parse(struct rescue_plan *ret, const struct buf *text, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct rescue_plan plan = {.file = ""};
	const char *collective, *address, *file, *aside, *cluster, *member;
	int64_t epoch, from;
	int rc = json_parse(text->data, text->len, &object, err);

	if (rc == 0)
		rc = json_str(object, "collective", &collective, err);
	if (rc == 0)
		rc = json_i64(object, "from", &from, err);
	if (rc == 0)
		rc = json_i64(object, "epoch", &epoch, err);
	if (rc == 0)
		rc = json_str(object, "address", &address, err);
	if (rc == 0)
		rc = json_str(object, "file", &file, err);
	if (rc == 0)
		rc = json_bool(object, "checked", &plan.checked, err);
	if (rc == 0)
		rc = json_str(object, "aside", &aside, err);
	if (rc == 0)
		rc = json_str_or(object, "cluster", "0", &cluster, err);
	if (rc == 0)
		rc = json_str_or(object, "member", "0", &member, err);
	if (rc < 0)
		return rc;
	if (!*collective || strlen(collective) >= sizeof(plan.collective) || !*address ||
		strlen(address) >= sizeof(plan.address) || from < 0 || from >= epoch ||
		epoch > INT32_MAX || !*file || strlen(file) >= sizeof(plan.file) || !*aside ||
		strlen(aside) >= sizeof(plan.aside) || num_hex(cluster, &plan.cluster_id) < 0 ||
		num_hex(member, &plan.id) < 0)
		return err_set(err, -EINVAL, "a value is out of range");
	plan.epoch = (unsigned)epoch;
	plan.from = (unsigned)from;
	memcpy(plan.collective, collective, strlen(collective) + 1);
	memcpy(plan.address, address, strlen(address) + 1);
	memcpy(plan.file, file, strlen(file) + 1);
	memcpy(plan.aside, aside, strlen(aside) + 1);
	*ret = plan;
	return 0;
}

int rescue_plan_load(struct rescue_plan *ret, const char *config_dir, const struct bundle *bundle,
	struct err *err)
{
	CLEANUP(freep) char *path = file_join(config_dir, INSTALL_RESCUE);
	CLEANUP(buf_done) struct buf b = BUF_INIT(PLAN_MAX);
	int rc;

	*ret = (struct rescue_plan){.file = ""};
	if (!file_exists(path))
		return 0;
	rc = file_read(path, &b, err);
	if (rc == 0)
		rc = rescue_plan_parse(ret, &b, err);
	if (rc == 0 && (!text_eq(ret->collective, bundle->id) || ret->from != bundle->epoch))
		*ret = (struct rescue_plan){.file = ""};
	return rc < 0 ? err_wrap(err, rc, "remove %s, and run collective rescue again", path) : 0;
}

void rescue_plan_write(
	struct writes *writes, const struct rescue_plan *plan, const char *config_dir)
{
	CLEANUP(freep) char *path = file_join(config_dir, INSTALL_RESCUE);
	CLEANUP(json_freep) json *object = NULL;
	CLEANUP(buf_done) struct buf b = BUF_INIT(PLAN_MAX);
	char id[17];

	if (!plan) {
		writes_remove(writes, path);
		return;
	}
	object = json_new_object();
	json_set_str(object, "collective", plan->collective);
	json_set_number(object, "from", plan->from);
	json_set_number(object, "epoch", plan->epoch);
	json_set_str(object, "address", plan->address);
	json_set_str(object, "file", plan->file);
	json_set_bool(object, "checked", plan->checked);
	json_set_str(object, "aside", plan->aside);
	snprintf(id, sizeof(id), "%" PRIx64, plan->cluster_id);
	json_set_str(object, "cluster", id);
	snprintf(id, sizeof(id), "%" PRIx64, plan->id);
	json_set_str(object, "member", id);
	/* the lengths of all texts are limited, so it fits */
	if (json_print(object, &b) < 0)
		abort();
	writes_replace(writes, path, b.data, b.len, 0600);
}

int rescue_plan_bundle(struct bundle **ret, const struct rescue_plan *plan,
	const struct bundle *present, const char *url, struct err *err)
{
	CLEANUP(secret_freep) char *text = NULL;
	int rc = bundle_encode(present, &text, err);

	if (rc == 0)
		rc = bundle_parse(ret, text, strlen(text), err);
	if (rc < 0)
		return rc;
	(*ret)->epoch = plan->epoch;
	(*ret)->revision = 0;
	while ((*ret)->endpoint_count)
		free((*ret)->endpoints[--(*ret)->endpoint_count]);
	bundle_add_endpoint(*ret, url);
	return 0;
}

/* ---- what can be restored ---- */

struct sources {
	struct rescue_source *at;
	size_t n;
};

static void sources_add(struct sources *all, const char *etcd_dir, const char *file)
{
	CLEANUP(freep) char *path = file_join(etcd_dir, file);
	struct stat st;

	if (strlen(file) >= RESCUE_FILE_MAX || lstat(path, &st) < 0 || !S_ISREG(st.st_mode))
		return;
	all->at = xgrow(all->at, all->n, sizeof(*all->at));
	all->at[all->n] = (struct rescue_source){.size = st.st_size, .at = st.st_mtime};
	snprintf(all->at[all->n].file, sizeof(all->at[all->n].file), "%s", file);
	all->n++;
}

static void sources_read(struct sources *all, const char *etcd_dir, const char *folder)
{
	CLEANUP(freep) char *path = file_join(etcd_dir, folder);
	DIR *dir = opendir(path);
	const struct dirent *entry;

	while (dir && (entry = readdir(dir))) {
		CLEANUP(freep) char *file = NULL;

		if (*folder && *entry->d_name != '.')
			file = file_join(folder, entry->d_name);
		else if (!*folder && text_starts(entry->d_name, CLUSTER_DATA "-"))
			file = file_join(entry->d_name, RESCUE_DATABASE);
		if (file)
			sources_add(all, etcd_dir, file);
	}
	if (dir)
		closedir(dir);
}

static int sources_compare(const void *a, const void *b)
{
	const struct rescue_source *x = a, *y = b;

	if (x->at != y->at)
		return x->at < y->at ? 1 : -1;
	return strcmp(x->file, y->file);
}

struct rescue_source *rescue_sources(const char *etcd_dir, size_t *ret_n)
{
	struct sources all = {NULL};

	sources_read(&all, etcd_dir, SNAPSHOTS_FOLDER);
	sources_read(&all, etcd_dir, "");
	if (all.n)
		qsort(all.at, all.n, sizeof(*all.at), sources_compare);
	*ret_n = all.n;
	return all.at;
}

/* The folder belongs to another user: a link there must not give that user a file of somebody else. */
static int source_open(const char *etcd_dir, const char *file)
{
	int fd = open(etcd_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	while (fd >= 0 && *file) {
		size_t len = strcspn(file, "/");
		CLEANUP(freep) char *name = xstrndup(file, len);
		int next = openat(fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
		int saved = errno;

		close(fd);
		errno = saved;
		fd = next;
		file += len + (file[len] == '/');
	}
	return fd;
}

int rescue_source_check(const char *etcd_dir, const char *file, bool *ret_checked, struct err *err)
{
	CLEANUP(freep) char *path = file_join(etcd_dir, file);
	int fd = source_open(etcd_dir, file), rc = 0;
	struct stat st, folder;

	if (fd < 0)
		return err_errno(err, -errno, "cannot read %s", path);
	if (fstat(fd, &st) < 0 || stat(etcd_dir, &folder) < 0)
		rc = err_errno(err, -errno, "cannot look at %s", path);
	else if (!S_ISREG(st.st_mode) || !st.st_size || st.st_nlink > 1)
		rc = err_set(err, -EINVAL, "%s is no snapshot of etcd", path);
	else if (geteuid() == 0 && fchown(fd, folder.st_uid, folder.st_gid) < 0)
		rc = err_errno(err, -errno, "cannot give %s to the user of etcd", path);
	else
		*ret_checked = st.st_size % PAGE_SIZE == CHECKSUM_SIZE;
	close(fd);
	return rc;
}

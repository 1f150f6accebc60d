#include "config.h"
#include "peers/sources.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "etcd/dbfile.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/worker.h"
#include "peers/snapshot_list.h"
#include "peers/source_check.h"

#define ARCHIVED "data-"

struct sources {
	char *folder;
	struct source_owner *owner; /* NULL: the files are left out */
	bool check_all;
	struct peers_state state;
	struct source *at;
	size_t n;
	sources_fn *done;
	void *arg;
};

int source_open(const char *etcd_dir, const char *file, struct err *err)
{
	int fd = open(etcd_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int rc = fd < 0 ? -errno : 0;

	for (const char *rest = file; rc == 0 && *rest;) {
		size_t len = strcspn(rest, "/");
		CLEANUP(freep) char *name = xstrndup(rest, len);
		int next = openat(fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

		rc = next < 0 ? -errno : 0;
		close(fd);
		fd = next;
		rest += len + (rest[len] == '/');
	}
	if (rc == -ELOOP)
		return err_set(err, rc,
			"%s/%s is reached through a symbolic link, which a rescue does not follow: "
			"copy the file there",
			etcd_dir, file);
	return rc < 0 ? err_errno(err, rc, "cannot read %s/%s", etcd_dir, file) : fd;
}

/* An empty or damaged file has the revision 0. */
static struct etcd_dbfile_info source_info(const struct sources *all, const char *file)
{
	struct etcd_dbfile_info info = {0};
	CLEANUP(closep) int fd = source_open(all->folder, file, NULL);

	if (fd < 0 || etcd_dbfile_info(fd, &info, NULL) < 0)
		return (struct etcd_dbfile_info){0};
	return info;
}

/* The time in "mgt1@20261223-034512-r4711" or "data-20261223-034512". A file's own time is that of its last copy. */
static int64_t source_time(const char *name)
{
	const char *by = strchr(name, '@');
	const char *archived = text_after(name, ARCHIVED);
	const char *text = by ? by + 1 : archived ? archived : name;

	return usec_max(snapshot_stamp_parse(text), 0) / USEC_PER_SEC;
}

static void sources_add(struct sources *all, const char *file, const char *name)
{
	CLEANUP(freep) char *path = file_join(all->folder, file);
	struct stat st;

	if (strlen(file) >= PEERS_FILE_MAX || lstat(path, &st) < 0 || !S_ISREG(st.st_mode))
		return;
	all->at = xgrow(all->at, all->n, sizeof(*all->at));
	all->at[all->n] = (struct source){.size = st.st_size, .at = source_time(name)};
	snprintf(all->at[all->n].file, sizeof(all->at[all->n].file), "%s", file);
	all->n++;
}

static void sources_add_folder(struct sources *all, const char *folder)
{
	CLEANUP(freep) char *path = file_join(all->folder, folder);
	DIR *dir = opendir(path);
	const struct dirent *entry;

	while (dir && (entry = readdir(dir))) {
		CLEANUP(freep) char *file = NULL;

		if (*folder && *entry->d_name != '.')
			file = file_join(folder, entry->d_name);
		else if (!*folder && text_starts(entry->d_name, ARCHIVED))
			file = file_join(entry->d_name, SOURCE_DATABASE);
		if (file)
			sources_add(all, file, entry->d_name);
	}
	if (dir)
		closedir(dir);
}

static int sources_compare(const void *a, const void *b, void *now)
{
	const struct source *x = a, *y = b;
	const int order = snapshot_name_compare(&(struct snapshot_name){.at = x->at * USEC_PER_SEC},
		&(struct snapshot_name){.at = y->at * USEC_PER_SEC}, *(const usec_t *)now);

	return order ? order : strcmp(x->file, y->file);
}

/* present->revision is 0 unless a file stands for the present cluster. A restore by etcd 3.4 keeps the former ids beside
 * the new one: so a file with only some of those ids, but a higher revision, is from before that restore. */
static bool source_is_former(
	const struct etcd_dbfile_info *info, const struct etcd_dbfile_info *present)
{
	size_t shared = 0;

	for (size_t i = 0; i < info->n_members; i++) {
		for (size_t k = 0; k < present->n_members; k++)
			shared += info->members[i] == present->members[k];
	}
	return !shared || (shared == info->n_members && shared < present->n_members &&
				  present->revision && present->revision < info->revision);
}

static int source_refusal(const struct sources *all, const struct source *one)
{
	struct source_facts facts;

	return source_check_now(all->owner, all->folder, one->file, &facts, NULL);
}

/* A server that was installed anew knows no member of etcd: its latest usable file stands for the present cluster. */
static void sources_rank(struct sources *all)
{
	struct peers_state *state = &all->state;
	struct etcd_dbfile_info present = {.n_members = state->n_ids};

	memcpy(present.members, state->ids, state->n_ids * sizeof(*state->ids));
	state->file_is_present = state->n_ids > 0;
	for (size_t i = 0; i < all->n; i++) {
		struct source *one = &all->at[i];
		const struct etcd_dbfile_info info = source_info(all, one->file);
		bool is_newest = info.revision > MAX(state->revision, state->file_revision) &&
				 !source_is_former(&info, &present);

		one->revision = info.revision;
		if (!one->revision)
			continue;
		if (all->check_all || is_newest || !present.n_members)
			one->refusal = source_refusal(all, one);
		if (!present.n_members && !one->refusal)
			present = info;
		one->former = one->refusal == -EXDEV ||
			      (present.n_members && source_is_former(&info, &present));
		if (!one->former && !one->refusal && one->revision > state->file_revision) {
			state->file_revision = one->revision;
			memcpy(state->file, one->file, sizeof(state->file));
		}
	}
}

static void sources_measure_room(struct sources *all)
{
	CLEANUP(freep) char *path = file_join(all->folder, SOURCE_OWN);
	struct statvfs disk;

	if (statvfs(path, &disk) < 0)
		return;
	all->state.room_known = true;
	all->state.room = (int64_t)MIN((uint64_t)disk.f_bavail * disk.f_frsize, INT64_MAX);
	/* Some file systems do not count their files. */
	if ((disk.f_files && !disk.f_favail) || (disk.f_flag & ST_RDONLY))
		all->state.room = 0;
}

static int sources_run(void *data, struct err *err UNUSED)
{
	struct sources *all = data;
	usec_t now = clock_wall();

	all->state.revision = all->state.stale ? 0 : source_info(all, SOURCE_OWN).revision;
	if (all->owner) {
		sources_add_folder(all, "snapshots");
		sources_add_folder(all, "");
	}
	if (all->n)
		qsort_r(all->at, all->n, sizeof(*all->at), sources_compare, &now);
	sources_rank(all);
	sources_measure_room(all);
	all->state.from_disk = true;
	return 0;
}

static void sources_on_done(int rc, const char *why, void *arg)
{
	const struct sources *all = arg;

	all->done(rc, why, &all->state, all->at, all->n, all->arg);
}

static void sources_free(void *data)
{
	struct sources *all = data;

	free(all->folder);
	source_owner_free(all->owner);
	free(all->at);
	free(all);
}

struct worker_job *sources_read(const struct sources_config *config,
	const struct peers_state *state, sources_fn *done, void *arg)
{
	const struct identity *identity = config->identity;
	struct sources *all = xmalloc(sizeof(*all));

	*all = (struct sources){.folder = xstrdup(config->etcd_dir),
		.check_all = config->check_all,
		.state = *state,
		.done = done,
		.arg = arg};
	if (identity)
		all->owner = source_owner_new(identity, identity->bundle->prefix);
	return worker_submit(config->worker, sources_run, all, sources_free, sources_on_done, all);
}

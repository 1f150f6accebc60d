#include "config.h"
#include "identity/relocate.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/owner.h"
#include "base/text.h"
#include "base/textfile.h"
#include "identity/certmaker.h"
#include "identity/install.h"
#include "trust/bundle.h"

#define STAGING	   "moving"
#define UNFINISHED "first-move" /* a folder that exists until the first move is complete */
#define HOOKS	   "hooks.d"
#define OPEN_FLAGS (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)
#define FILE_MAX   ((size_t)2 << 30) /* the nodes from before a join may be a large backup */

/* SHARED: confluent has a file of the same name. PRIVATE: only the agent has. */
enum entry_kind { ENTRY_OTHER, ENTRY_SHARED, ENTRY_PRIVATE, ENTRY_HOOKS };

static const struct {
	const char *pattern;
	enum entry_kind kind;
} entries[] = {
	{INSTALL_KEY, ENTRY_SHARED},
	{INSTALL_CERTIFICATE, ENTRY_SHARED},
	{INSTALL_NAME, ENTRY_SHARED},
	{INSTALL_BUNDLE, ENTRY_SHARED},
	{INSTALL_INVITATIONS, ENTRY_PRIVATE},
	{INSTALL_NEW_KEY, ENTRY_PRIVATE},
	{INSTALL_RESCUE, ENTRY_PRIVATE},
	{INSTALL_SNAPSHOT_KEYS, ENTRY_PRIVATE},
	{"cfg/etcd", ENTRY_PRIVATE},
	{"cfg/founding", ENTRY_PRIVATE},
	{"cfg/*.new", ENTRY_PRIVATE}, /* of an interrupted file_replace() */
	{"cfg/joining", ENTRY_PRIVATE},
	{"cfg/joined", ENTRY_PRIVATE},
	{"cfg/before-join-*", ENTRY_PRIVATE},
	{CERTMAKER_ARCHIVE, ENTRY_PRIVATE},
	{"nodes-before-join-*", ENTRY_PRIVATE},
	{HOOKS, ENTRY_HOOKS},
};

/* The name of a committed staging folder says where its files are from, and where they go. */
enum move_kind { MOVE_ARCHIVED, MOVE_IN_PLACE, MOVE_SUPERSEDED, MOVE_KINDS };
static const char *const committed_names[MOVE_KINDS] = {
	"moved-archived", "moved", "moved-superseded"};

struct move {
	enum move_kind kind;
	const char *source, *to, *stage, *stamp;
	int top, cfg;	      /* the source and its cfg/, held open; negative: missing */
	bool first;	      /* only the first move takes hooks, and files of other users */
	bool shared, private; /* which entries are taken */
	bool roots_only;      /* they replace those of a member */
	size_t count;
	struct err *warning, *err;
};

/* ---- what release 0.2.0 has left ---- */

/*
 * What `collective hardware` of release 0.2.0 has left in confluent's folder. It exchanged cfg/, privkey.pem and
 * srvcert.pem between confluent and the agent: those in use were in place, the others in aside-confluent or
 * aside-collective. identity/relocate.h ends that.
 *
 * All changes are renames. If one of these functions is interrupted, exchange_complete() completes it.
 *
 * An exchange has two phases:
 *
 * 1. The files in place are moved to aside-X.part, which is then renamed to aside-X.
 * 2. aside-Y is renamed to aside-Y.back, its files are moved in place, and the folder is removed.
 */

#define EXCHANGE_CONFLUENT "aside-confluent"
#define EXCHANGE_AGENT	   "aside-collective"

static const char *const archives[] = {EXCHANGE_CONFLUENT, EXCHANGE_AGENT};
static const char *const exchange_names[] = {
	EXCHANGE_CONFLUENT,
	EXCHANGE_CONFLUENT ".part",
	EXCHANGE_CONFLUENT ".back",
	EXCHANGE_AGENT,
	EXCHANGE_AGENT ".part",
	EXCHANGE_AGENT ".back",
};

/* True: the folder has archived files, or an interrupted exchange. */
static bool exchange_found(const char *folder)
{
	for (size_t i = 0; i < ARRAY_SIZE(exchange_names); i++) {
		CLEANUP(freep) char *path = file_join(folder, exchange_names[i]);

		if (file_exists(path))
			return true;
	}
	return false;
}

/* Renames to NAME.STAMP what has the name of an archive and is no folder, and says so in `warning`. */
[[nodiscard]] static int exchange_refuse_links(
	const char *folder, const char *stamp, struct err *warning, struct err *err)
{
	int rc = 0;

	for (size_t i = 0; i < ARRAY_SIZE(exchange_names) && rc == 0; i++) {
		CLEANUP(freep) char *path = file_join(folder, exchange_names[i]);
		CLEANUP(freep) char *kept = xasprintf("%s.%s", path, stamp);
		struct stat st;

		if (lstat(path, &st) < 0 || S_ISDIR(st.st_mode))
			continue;
		rc = file_rename(path, kept, err);
		err_set(warning, 0,
			"%s is a link or a file, where release 0.2.0 created a folder: it was "
			"ignored and renamed to %s",
			path, kept);
	}
	return rc;
}

/* The archive is held open: confluent's user can replace it by a link at any time. */
static int exchange_move(const char *folder, const char *archive, bool back, struct err *err)
{
	static const char *const shared[] = {INSTALL_KEY, INSTALL_CERTIFICATE, "cfg"};
	int fd = open(archive, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC), rc = 0;

	if (fd < 0)
		return err_errno(err, -errno, "cannot open %s", archive);
	for (size_t i = 0; i < ARRAY_SIZE(shared) && rc == 0; i++) {
		CLEANUP(freep) char *path = file_join(folder, shared[i]);

		rc = back ? renameat(fd, shared[i], AT_FDCWD, path)
			  : renameat(AT_FDCWD, path, fd, shared[i]);
		if (rc < 0)
			rc = errno == ENOENT ? 0
					     : err_errno(err, -errno, "cannot move %s %s %s", path,
						       back ? "back from" : "to", archive);
	}
	if (rc == 0 && fsync(fd) < 0)
		rc = err_errno(err, -errno, "cannot sync %s", archive);
	close(fd);
	return rc;
}

/* Afterwards all files of a program are in one place. */
[[nodiscard]] static int exchange_complete(const char *folder, struct err *err)
{
	int rc = 0;

	for (size_t i = 0; i < ARRAY_SIZE(archives) && rc == 0; i++) {
		CLEANUP(freep) char *archive = file_join(folder, archives[i]);
		CLEANUP(freep) char *back = xasprintf("%s.back", archive);
		CLEANUP(freep) char *part = xasprintf("%s.part", archive);

		if (file_exists(back)) {
			rc = exchange_move(folder, back, true, err);
			if (rc == 0 && rmdir(back) < 0)
				rc = err_errno(err, -errno, "cannot remove %s", back);
		} else if (file_exists(part)) {
			rc = exchange_move(folder, part, false, err);
			if (rc == 0)
				rc = file_rename(part, archive, err);
		}
	}
	return rc;
}

/* Puts confluent's archived files in place, if there are any. A cfg/ that is still there is kept as cfg.STAMP. */
[[nodiscard]] static int exchange_return(const char *folder, const char *stamp, struct err *err)
{
	CLEANUP(freep) char *archive = file_join(folder, EXCHANGE_CONFLUENT);
	CLEANUP(freep) char *back = xasprintf("%s.back", archive);
	CLEANUP(freep) char *cfg = file_join(folder, "cfg");
	CLEANUP(freep) char *kept = xasprintf("%s.%s", cfg, stamp);
	int rc;

	if (!file_exists(archive))
		return 0;
	/* confluent's tools may have written into the agent's cfg/ */
	rc = file_rename(cfg, kept, err);
	if (rc == 0)
		rc = file_rename(archive, back, err);
	return rc == 0 ? exchange_complete(folder, err) : rc;
}

/* ---- what is there ---- */

static bool relocate_has(const char *folder, const char *name)
{
	CLEANUP(freep) char *path = file_join(folder, name);
	struct stat st;

	return lstat(path, &st) == 0;
}

static bool relocate_is_bundle(const char *folder, const char *name)
{
	CLEANUP(freep) char *path = file_join(folder, name);
	struct buf text = BUF_INIT(BUNDLE_TEXT_MAX);
	struct stat st;
	bool is = stat(path, &st) == 0 && S_ISREG(st.st_mode) &&
		  textfile_read(path, &text, NULL) == 0 &&
		  text_starts(buf_cstr(&text), "collective-bundle ");

	buf_wipe(&text);
	return is;
}

/* An interrupted founding or join counts, too: its keys are in no other place. */
static bool relocate_has_member(const char *folder)
{
	return relocate_is_bundle(folder, INSTALL_BUNDLE) ||
	       relocate_is_bundle(folder, "cfg/founding") ||
	       relocate_is_bundle(folder, "cfg/joined/collective");
}

static int relocate_stat(const char *folder, const char *name, struct stat *ret)
{
	CLEANUP(freep) char *path = file_join(folder, name);

	return stat(path, ret);
}

/* True: it is root's, and no link. */
static bool relocate_is_roots(const char *folder, const char *name)
{
	CLEANUP(freep) char *path = file_join(folder, name);
	struct stat st;

	return lstat(path, &st) == 0 && !S_ISLNK(st.st_mode) && st.st_uid == geteuid();
}

/* Confluent's user can write to its folder, and must not be able to replace a membership. A bundle is of no use
 * without the other files of its member, so none of them may be another user's. */
bool relocate_has_roots_bundle(const char *folder)
{
	CLEANUP(freep) char *cfg = file_join(folder, "cfg");
	struct stat st;

	for (size_t i = 0; i < ARRAY_SIZE(entries); i++) {
		if (entries[i].kind == ENTRY_SHARED && relocate_has(folder, entries[i].pattern) &&
			!relocate_is_roots(folder, entries[i].pattern))
			return false;
	}
	return lstat(cfg, &st) == 0 && S_ISDIR(st.st_mode) &&
	       relocate_is_roots(folder, INSTALL_BUNDLE) &&
	       relocate_is_bundle(folder, INSTALL_BUNDLE);
}

static bool relocate_is_restored(const char *from, const char *to)
{
	struct stat old, new;

	if (!relocate_has_roots_bundle(from) || relocate_stat(from, INSTALL_BUNDLE, &old) < 0)
		return false;
	if (relocate_stat(to, INSTALL_BUNDLE, &new) < 0)
		return true;
	return old.st_ctim.tv_sec != new.st_ctim.tv_sec
		       ? old.st_ctim.tv_sec > new.st_ctim.tv_sec
		       : old.st_ctim.tv_nsec >= new.st_ctim.tv_nsec;
}

/* True: one cfg/ is a link to the other, so there is nothing to move. */
static bool relocate_is_linked(const char *from, const char *to)
{
	struct stat old, new;

	return relocate_stat(from, "cfg", &old) == 0 && relocate_stat(to, "cfg", &new) == 0 &&
	       old.st_dev == new.st_dev &&old.st_ino == new.st_ino;
}

static bool relocate_is_first(const char *to)
{
	return !relocate_has(to, "cfg") || relocate_has(to, UNFINISHED);
}

bool relocate_wanted(const char *from)
{
	static const char *const signs[] = {"/etc/systemd/system/confluent.service",
		"/lib/systemd/system/confluent.service",
		"/usr/lib/systemd/system/confluent.service"};

	for (size_t i = 0; i < ARRAY_SIZE(signs); i++) {
		if (file_exists(signs[i]))
			return true;
	}
	return exchange_found(from);
}

bool relocate_done(const char *from, const char *to)
{
	for (size_t i = 0; i < MOVE_KINDS; i++) {
		if (relocate_has(to, committed_names[i]))
			return false;
	}
	return !relocate_is_first(to) && !exchange_found(from) && !relocate_has_roots_bundle(from);
}

static enum entry_kind relocate_kind(const char *name)
{
	for (size_t i = 0; i < ARRAY_SIZE(entries); i++) {
		if (fnmatch(entries[i].pattern, name, FNM_PATHNAME) == 0)
			return entries[i].kind;
	}
	return ENTRY_OTHER;
}

static int relocate_not_dots(const struct dirent *entry)
{
	return !text_eq(entry->d_name, ".") && !text_eq(entry->d_name, "..");
}

/* Calls fn for each entry of the open folder, with its name after `below`, which is "" or ends with a slash. */
static int relocate_each(struct move *m, int folder, const char *below,
	int (*fn)(struct move *m, int folder, const char *name))
{
	struct dirent **list = NULL;
	int rc = 0,
	    n = folder < 0 ? 0 : scandirat(folder, ".", &list, relocate_not_dots, alphasort);

	if (n < 0)
		return err_errno(m->err, -errno, "cannot read %s/%s", m->source, below);
	for (int i = 0; i < n; i++) {
		CLEANUP(freep) char *name = xasprintf("%s%s", below, list[i]->d_name);

		if (rc == 0)
			rc = fn(m, folder, name);
		free(list[i]);
	}
	free(list);
	return rc;
}

/* Returns a descriptor for the entry of the open folder; for a link, of the link itself. name: below the source. */
static int relocate_open(const struct move *m, int folder, const char *name, struct stat *st)
{
	int fd = openat(folder, basename(name), OPEN_FLAGS), rc;

	if (fd < 0 && (errno == ELOOP || errno == ENXIO))
		fd = openat(folder, basename(name), O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fd >= 0 && fstat(fd, st) == 0)
		return fd;
	rc = err_errno(m->err, -errno, "cannot read %s/%s", m->source, name);
	if (fd >= 0)
		close(fd);
	return rc;
}

/* The same, but follows a link if neither it nor its target can be changed by another user. */
static int relocate_open_target(const struct move *m, int folder, const char *name, struct stat *st)
{
	CLEANUP(freep) char *path = NULL, *resolved = NULL;
	char target[PATH_MAX] = "";
	int fd = relocate_open(m, folder, name, st), rc;

	if (fd < 0 || !S_ISLNK(st->st_mode))
		return fd;
	(void)!readlinkat(fd, "", target, sizeof(target) - 1);
	close(fd);
	/* of any other link the whole way is tested, the link included */
	path = *target == '/' && st->st_uid == geteuid() ? xstrdup(target)
							 : file_join(m->source, name);
	rc = owner_check(path, " root ", &resolved, st, m->err);
	if (rc < 0)
		return err_wrap(m->err, rc, "replace the link %s/%s with a copy of its target",
			m->source, name);
	fd = open(resolved, OPEN_FLAGS);
	if (fd < 0)
		return err_errno(m->err, -errno, "cannot read %s", resolved);
	return fd;
}

/* From here on, no path in the source is resolved again: confluent's user can replace any entry by a link at any time. */
static void relocate_hold(struct move *m, const char *source, enum move_kind kind)
{
	struct stat st;

	closep(&m->top);
	closep(&m->cfg);
	m->source = source;
	m->kind = kind;
	m->top = open(source,
		O_RDONLY | O_DIRECTORY | O_CLOEXEC | (kind == MOVE_ARCHIVED ? O_NOFOLLOW : 0));
	m->cfg = m->top < 0 ? -ENOENT : relocate_open_target(m, m->top, "cfg", &st);
}

/* ---- step 1 ---- */

static int relocate_copy_file(
	int fd, const char *from, const char *to, mode_t mode, struct err *err)
{
	struct buf content = BUF_INIT(FILE_MAX);
	int rc = file_read_fd(fd, from, &content, err);

	if (rc == 0)
		rc = file_replace(to, buf_cstr(&content), content.len, mode, err);
	buf_wipe(&content);
	return rc;
}

/* What follows the place where a relative target leaves hooks.d; NULL: it does not. name: of the link. */
static const char *relocate_beyond_hooks(const char *name, const char *target)
{
	size_t depth = 0;

	for (; *name; name++)
		depth += *name == '/';
	while (depth > 0 && *target) {
		size_t len = strcspn(target, "/");

		if (len == 2 && text_starts(target, ".."))
			depth--;
		else if (len != 1 || *target != '.')
			depth++;
		target += len + strspn(target + len, "/");
	}
	return depth == 0 ? target : NULL;
}

/* The target with which a link of the hooks leads to the same file after the move; new. */
static char *relocate_hook_target(const struct move *m, const char *name, const char *target)
{
	CLEANUP(freep) char *old = xasprintf("%s/", m->source);
	const char *rest =
		*target == '/' ? text_after(target, old) : relocate_beyond_hooks(name, target);

	if (!rest)
		return xstrdup(target);
	return file_join(text_starts(rest, HOOKS "/") ? m->to : m->source, rest);
}

static int relocate_copy_link(const struct move *m, int fd, const char *name, const char *to)
{
	CLEANUP(freep) char *moved = NULL;
	char target[PATH_MAX] = "";

	if (readlinkat(fd, "", target, sizeof(target) - 1) < 0)
		return err_errno(m->err, -errno, "cannot read the link %s/%s", m->source, name);
	if (text_starts(name, HOOKS))
		moved = relocate_hook_target(m, name, target);
	if (symlink(moved ? moved : target, to) < 0)
		return err_errno(m->err, -errno, "cannot copy the link %s/%s", m->source, name);
	return 0;
}

/* Hooks keep their owners: one that confluent's user could change must not become root's by the move. */
static int relocate_copy(struct move *m, int folder, const char *name)
{
	CLEANUP(freep) char *from = file_join(m->source, name);
	CLEANUP(freep) char *to = file_join(m->stage, name);
	CLEANUP(freep) char *below = xasprintf("%s/", name);
	bool hook = text_starts(name, HOOKS);
	struct stat st = {0};
	CLEANUP(closep)
	int fd = hook || m->roots_only ? relocate_open(m, folder, name, &st)
				       : relocate_open_target(m, folder, name, &st);
	int rc = 0;

	if (fd < 0)
		return fd;
	if (m->roots_only && !hook && (st.st_uid != geteuid() || S_ISLNK(st.st_mode)))
		return 0;
	if (S_ISREG(st.st_mode)) {
		rc = relocate_copy_file(fd, from, to, st.st_mode & 0777, m->err);
	} else if (S_ISLNK(st.st_mode)) {
		rc = relocate_copy_link(m, fd, name, to);
	} else if (S_ISDIR(st.st_mode)) {
		rc = file_make_folder(to, st.st_mode & 0777, m->err);
		if (rc == 0)
			rc = relocate_each(m, fd, below, relocate_copy);
		if (rc == 0)
			rc = file_sync_folder(to, m->err);
	} else {
		return 0;
	}
	if (rc == 0 && hook && lchown(to, st.st_uid, st.st_gid) < 0)
		rc = err_errno(m->err, -errno, "cannot set the owner of %s", to);
	return rc;
}

static int relocate_stage_entry(struct move *m, int folder, const char *name)
{
	enum entry_kind kind = relocate_kind(name);

	if ((kind == ENTRY_SHARED && m->shared) || (kind == ENTRY_PRIVATE && m->private) ||
		(kind == ENTRY_HOOKS && m->first && !relocate_has(m->to, HOOKS)))
		return relocate_copy(m, folder, name);
	return 0;
}

/* Steps 1 and 2. */
static int relocate_stage(struct move *m)
{
	CLEANUP(freep) char *stage = file_join(m->to, STAGING);
	CLEANUP(freep) char *staged_cfg = file_join(stage, "cfg");
	CLEANUP(freep) char *marker = file_join(stage, INSTALL_STANDALONE);
	CLEANUP(freep) char *committed = file_join(m->to, committed_names[m->kind]);
	CLEANUP(freep) char *cfg = file_join(m->to, "cfg");
	int rc = file_make_folder(staged_cfg, 0700, m->err);

	m->stage = stage;
	if (rc == 0)
		rc = relocate_each(m, m->top, "", relocate_stage_entry);
	if (rc == 0)
		rc = relocate_each(m, m->cfg, "cfg/", relocate_stage_entry);
	m->stage = NULL;
	/* the bundle that was seen before the folders were held may have been behind a link */
	if (rc == 0 && m->shared && m->roots_only && !relocate_has_member(stage))
		return file_remove_folder(stage, m->err);
	/* release 0.2.0 archived the agent's files when confluent ran on its own again */
	if (rc == 0 && m->kind == MOVE_ARCHIVED)
		rc = file_replace(marker, "", 0, 0600, m->err);
	if (rc == 0)
		rc = file_sync_folder(staged_cfg, m->err);
	if (rc == 0)
		rc = file_sync_folder(stage, m->err);
	if (rc == 0)
		rc = file_rename(stage, committed, m->err);
	if (rc == 0)
		rc = file_make_folder(cfg, 0700, m->err);
	return rc == 0 ? file_sync_folder(m->to, m->err) : rc;
}

/* ---- step 3 ---- */

static bool relocate_same(const struct move *m, int folder, const char *name, const char *copy)
{
	struct buf one = BUF_INIT(BUNDLE_TEXT_MAX), other = BUF_INIT(BUNDLE_TEXT_MAX);
	CLEANUP(closep) int fd = relocate_open_target(m, folder, name, &(struct stat){0});
	bool same = fd >= 0 && file_read_fd(fd, name, &one, NULL) == 0 &&
		    file_read(copy, &other, NULL) == 0 && one.len == other.len &&
		    memcmp(buf_cstr(&one), buf_cstr(&other), one.len) == 0;

	buf_wipe(&one);
	buf_wipe(&other);
	return same;
}

static int relocate_keep(const struct move *m, const char *path, const char *name)
{
	CLEANUP(freep) char *folder = xasprintf("%s/cfg/before-restore-%s", m->to, m->stamp);
	CLEANUP(freep)
	char *kept = file_join(folder, text_starts(name, "cfg/") ? name + strlen("cfg/") : name);
	int rc = file_make_folder(folder, 0700, m->err);

	return rc == 0 ? file_rename(path, kept, m->err) : rc;
}

static int relocate_place(struct move *m, int staged, const char *name)
{
	int parent = text_starts(name, "cfg/") ? m->cfg : m->top;
	CLEANUP(freep) char *copy = file_join(m->stage, name);
	CLEANUP(freep) char *target = file_join(m->to, name);
	enum entry_kind kind = relocate_kind(name);
	int rc = 0;

	if (text_eq(name, "cfg")) {
		CLEANUP(closep) int cfg = relocate_open(m, staged, name, &(struct stat){0});

		return cfg < 0 ? cfg : relocate_each(m, cfg, "cfg/", relocate_place);
	}
	/* after a crash, confluent may have made a file of its own there */
	if (parent >= 0 && kind != ENTRY_OTHER &&
		(kind != ENTRY_SHARED || relocate_same(m, parent, name, copy)))
		rc = file_remove_at(parent, basename(name));
	if (rc < 0 || (parent >= 0 && fsync(parent) < 0))
		return err_errno(
			m->err, rc < 0 ? rc : -errno, "cannot remove %s/%s", m->source, name);
	if (m->kind == MOVE_SUPERSEDED && kind != ENTRY_HOOKS) {
		err_set(m->warning, 0,
			"a member's files in %s were not used, because the bundle in %s is newer; "
			"they are now in "
			"%s/cfg/before-restore-%s",
			m->source, m->to, m->to, m->stamp);
		return relocate_keep(m, copy, name);
	}
	m->count++;
	if (kind != ENTRY_OTHER && relocate_has(m->to, name))
		rc = relocate_keep(m, target, name);
	return rc == 0 ? file_rename(copy, target, m->err) : rc;
}

static int relocate_complete(struct move *m)
{
	CLEANUP(freep) char *stage = file_join(m->to, committed_names[m->kind]);
	CLEANUP(closep) int staged = open(stage, OPEN_FLAGS);
	struct stat st;
	int rc = 0;

	if (staged < 0)
		return errno == ENOENT ? 0 : err_errno(m->err, -errno, "cannot read %s", stage);
	m->stage = stage;
	if (relocate_has(m->to, "cfg"))
		rc = relocate_each(m, staged, "", relocate_place);
	m->stage = NULL;
	/* confluent does not start with a cfg/ of root's; this fails if it has files */
	if (rc == 0 && m->cfg >= 0 && fstat(m->cfg, &st) == 0 && st.st_uid == geteuid())
		(void)unlinkat(m->top, "cfg", AT_REMOVEDIR);
	return rc == 0 ? file_remove_folder(stage, m->err) : rc;
}

/* ---- the whole ---- */

/* Completes or discards what an earlier call has left. */
static int relocate_recover(struct move *m, const char *from, const char *archive)
{
	CLEANUP(freep) char *stage = file_join(m->to, STAGING);
	int rc = file_remove_folder(stage, m->err);

	for (int kind = 0; kind < MOVE_KINDS && rc == 0; kind++) {
		relocate_hold(m, kind == MOVE_ARCHIVED ? archive : from, (enum move_kind)kind);
		rc = relocate_complete(m);
	}
	return rc;
}

static int relocate_take(struct move *m, const char *source, enum move_kind kind, bool shared)
{
	int rc;

	relocate_hold(m, source, kind);
	if (shared && m->top < 0)
		return err_set(m->err, -EIO, "cannot open %s", source);
	if (shared && m->cfg < 0 && m->cfg != -ENOENT)
		return m->cfg;
	m->shared = shared;
	m->roots_only = !m->first || (kind != MOVE_SUPERSEDED && relocate_has_member(m->to));
	m->private = shared || (!relocate_has_member(m->to) && !relocate_is_linked(source, m->to));
	if (!m->private && (relocate_has(m->to, HOOKS) || !relocate_has(source, HOOKS)))
		return 0;
	rc = relocate_stage(m);
	return rc == 0 ? relocate_complete(m) : rc;
}

static int relocate_take_archive(struct move *m, const char *from, const char *archive)
{
	CLEANUP(freep) char *rest = xasprintf("%s.%s", archive, m->stamp);
	bool trusted =
		(m->first && !relocate_has_member(m->to)) ||
		(relocate_is_roots(from, EXCHANGE_AGENT) && relocate_has_roots_bundle(archive));
	int rc = trusted ? relocate_take(m, archive, MOVE_ARCHIVED, true) : 0;

	if (rc < 0 || rmdir(archive) == 0)
		return rc;
	if (!trusted)
		err_set(m->warning, 0,
			"%s was not used, because %s is in use and root does not own "
			"that folder and the files in it; it is now %s",
			archive, m->to, rest);
	/* what is unknown is kept, under a name that means nothing to the next start */
	return file_rename(archive, rest, m->err);
}

static int relocate_take_in_place(struct move *m, const char *from)
{
	bool linked = relocate_is_linked(from, m->to);
	bool shared =
		!linked && (relocate_has_member(from) || relocate_has(from, EXCHANGE_CONFLUENT));

	if (!m->first && (linked || !relocate_has_roots_bundle(from))) {
		if (!linked && relocate_has_member(from))
			err_set(m->warning, 0,
				"a member's files in %s were not used, because root does not own "
				"them all: remove them. To "
				"restore a backup, unpack it with 'tar --no-same-owner -C %s' and "
				"restart the agent",
				from, m->to);
		return 0;
	}
	if (shared && relocate_has_member(m->to) && !relocate_is_restored(from, m->to))
		return relocate_take(m, from, MOVE_SUPERSEDED, true);
	return relocate_take(m, from, MOVE_IN_PLACE, shared);
}

int relocate(
	const char *from, const char *to, const char *stamp, struct err *warning, struct err *err)
{
	CLEANUP(freep) char *archive = file_join(from, EXCHANGE_AGENT);
	CLEANUP(freep) char *unfinished = file_join(to, UNFINISHED);
	struct move m = {.to = to,
		.stamp = stamp,
		.top = -1,
		.cfg = -1,
		.first = relocate_is_first(to),
		.warning = warning,
		.err = err};
	int rc = file_make_folder(m.first ? unfinished : to, 0700, err);

	if (rc == 0 && chmod(to, 0700) < 0)
		rc = err_errno(err, -errno, "cannot change the mode of %s", to);
	if (rc == 0)
		rc = exchange_refuse_links(from, stamp, warning, err);
	if (rc == 0)
		rc = relocate_recover(&m, from, archive);
	if (rc == 0)
		rc = exchange_complete(from, err);
	if (rc == 0 && file_exists(archive))
		rc = relocate_take_archive(&m, from, archive);
	if (rc == 0)
		rc = relocate_take_in_place(&m, from);
	if (rc == 0)
		rc = exchange_return(from, stamp, err);
	if (rc == 0)
		rc = file_remove_folder(unfinished, err);
	closep(&m.top);
	closep(&m.cfg);
	return rc < 0 ? rc : m.count > 0;
}

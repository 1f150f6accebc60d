#include "config.h"
#include "cli/enable/hardware_folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "cli/backup/dump_files.h"
#include "cli/backup/restore_files.h"
#include "cli/enable/hardware_accounts.h"
#include "cli/enable/hardware_settings.h"

#define SETTINGS     "service.cfg"
#define SETTINGS_MAX ((size_t)1 << 20)
#define GLOBALS	     "globals"	  /* in cfg/: the master key and the UUID */
#define MEMBERS	     "collective" /* in cfg/ */
#define NEXT_PART    HARDWARE_NEXT ".part"
#define RUN_FOLDER   RUNDIR "/confluent"
#define REAL_FOLDER  RUN_FOLDER "/real" /* see folder_enter() */
#define GLOBALS_MAX  ((size_t)64 << 20)

/* ---- what is there ---- */

static bool folder_exists(const struct hardware_folder *f, const char *name)
{
	CLEANUP(freep) char *path = file_join(f->path, name);

	return file_exists(path);
}

typedef int folder_entry_fn(const char *from, const char *to, struct err *err);

/* Calls fn, unless it is NULL, for the entries of `from` that begin with the prefix. Returns their number. */
static int folder_each(
	const char *from, const char *prefix, const char *to, folder_entry_fn *fn, struct err *err)
{
	struct dirent **list = NULL;
	int rc = 0, found = 0, n = scandir(from, &list, NULL, alphasort);

	if (n < 0)
		return errno == ENOENT ? 0 : err_errno(err, -errno, "cannot read %s", from);
	for (int i = 0; i < n; i++) {
		if (rc == 0 && text_starts(list[i]->d_name, prefix)) {
			CLEANUP(freep) char *source = file_join(from, list[i]->d_name);
			CLEANUP(freep) char *target = file_join(to, list[i]->d_name);

			rc = fn ? fn(source, target, err) : 0;
			found++;
		}
		free(list[i]);
	}
	free(list);
	return rc < 0 ? rc : found;
}

bool hardware_folder_has(const struct hardware_folder *f, const char *prefix)
{
	CLEANUP(freep) char *cfg = file_join(f->path, "cfg");

	return folder_each(cfg, prefix, "", NULL, NULL) > 0;
}

bool hardware_folder_archived(const struct hardware_folder *f)
{
	return folder_exists(f, CONFLUENT_ARCHIVE);
}

bool hardware_folder_has_certificate(const struct hardware_folder *f)
{
	return folder_exists(f, CONFLUENT_KEY) && folder_exists(f, CONFLUENT_CERTIFICATE);
}

/* Returns 1 and the new text if service.cfg has to change, else 0. port 0: the changes are undone. */
static int folder_edit_settings(const char *path, int port, char **ret, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(SETTINGS_MAX);
	int rc = file_exists(path) ? file_read(path, &text, err) : 0;

	if (rc < 0)
		return rc;
	if (strlen(buf_cstr(&text)) != text.len)
		return err_set(err, -EINVAL, "%s has a NUL byte: save it as UTF-8", path);
	*ret = port ? hardware_settings_apply(buf_cstr(&text), port)
		    : hardware_settings_undo(buf_cstr(&text));
	return !text_eq(*ret, buf_cstr(&text));
}

static int folder_settings_differ(const struct hardware_folder *f, int port)
{
	CLEANUP(freep) char *path = file_join(f->path, SETTINGS);
	CLEANUP(freep) char *text = NULL;

	return folder_edit_settings(path, port, &text, NULL);
}

bool hardware_folder_edited(const struct hardware_folder *f)
{
	return folder_settings_differ(f, 0) > 0;
}

bool hardware_folder_prepared(const struct hardware_folder *f)
{
	return hardware_folder_archived(f) &&
	       confluent_folder_check_contents(f->path, f->port, NULL) == 0 &&
	       folder_settings_differ(f, f->port) == 0;
}

int hardware_folder_check_access(const struct hardware_folder *f, struct err *err)
{
	CLEANUP(freep) char *commands = NULL;
	struct err why = {""};

	/* As in folder_give(), no other folder is to be given away. */
	if (!text_eq(f->path, CONFLUENT_FOLDER) ||
		confluent_folder_check_access(f->path, f->user.uid, f->user.gid, &commands, &why) ==
			0)
		return 0;
	return err_set(err, -EACCES, "%s: %s", why.text, commands);
}

/* ---- confluent's user ---- */

/* This package may have made the folder, and the agent cfg/. No other folder is given away: its name is from
 * collective.conf, which confluent's user can replace. That user can also rename a file of root's to cfg. */
static int folder_give(const struct hardware_folder *f, struct err *err)
{
	int fd, rc = 0;

	if (!text_eq(f->path, CONFLUENT_FOLDER))
		return 0;
	fd = open(CONFLUENT_FOLDER "/cfg", O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (chown(CONFLUENT_FOLDER, f->user.uid, (gid_t)-1) < 0 ||
		(fd >= 0 && fchown(fd, f->user.uid, (gid_t)-1) < 0))
		rc = err_errno(
			err, -errno, "cannot make confluent's user the owner of %s", f->path);
	if (fd >= 0)
		close(fd);
	return rc;
}

struct folder_call {
	int (*fn)(const struct hardware_folder *f, const char *name, struct err *err);
	const struct hardware_folder *f;
	const char *name;
};

static int folder_call(void *arg, struct err *err)
{
	const struct folder_call *call = arg;

	return call->fn(call->f, call->name, err);
}

static int folder_as_user(const struct hardware_folder *f,
	int (*fn)(const struct hardware_folder *f, const char *name, struct err *err),
	const char *name, struct err *err)
{
	struct folder_call call = {fn, f, name};
	int rc = folder_give(f, err);

	return rc == 0 ? server_act_as(&f->user, folder_call, &call, err) : rc;
}

/* ---- cfg/ ---- */

static int folder_copy(const char *from, const char *to, struct err *err)
{
	CLEANUP(buf_wipe) struct buf content = BUF_INIT(GLOBALS_MAX);
	int rc = file_read(from, &content, err);

	return rc == 0 ? file_replace(to, buf_cstr(&content), content.len, 0600, err) : rc;
}

/* Makes cfg/ if it is missing, with the master key of the archive: confluent's tools may ask for it before the load. */
static int folder_make_cfg(
	const struct hardware_folder *f, const char *name UNUSED, struct err *err)
{
	CLEANUP(freep) char *cfg = file_join(f->path, "cfg");
	CLEANUP(freep) char *part = file_join(f->path, "cfg.part");
	CLEANUP(freep) char *archive = file_join(f->path, CONFLUENT_ARCHIVE);
	int rc = file_remove_folder(part, err);

	if (rc < 0 || file_exists(cfg))
		return rc;
	rc = file_make_folder(part, 0700, err);
	if (rc == 0)
		rc = folder_each(archive, GLOBALS, part, folder_copy, err);
	return rc < 0 ? rc : file_rename(part, cfg, err);
}

static int folder_write_settings(const struct hardware_folder *f, int port, struct err *err)
{
	CLEANUP(freep) char *named = file_join(f->path, SETTINGS);
	CLEANUP(freep) char *real = realpath(named, NULL);
	CLEANUP(freep) char *text = NULL;
	const char *path = real ? real : named;
	struct stat st;
	int rc = folder_edit_settings(path, port, &text, err);

	if (rc <= 0)
		return rc;
	if (!*text && text_eq(path, named))
		return file_remove(path, err);
	return file_replace(
		path, text, strlen(text), stat(path, &st) == 0 ? st.st_mode & 0777 : 0644, err);
}

static int folder_prepare(const struct hardware_folder *f, const char *name, struct err *err)
{
	CLEANUP(freep) char *cfg = file_join(f->path, "cfg");
	CLEANUP(freep) char *archive = file_join(f->path, CONFLUENT_ARCHIVE);
	CLEANUP(freep) char *myname = file_join(cfg, "myname");
	int rc = folder_make_cfg(f, NULL, err);

	if (rc == 0 && !file_exists(archive))
		rc = file_rename(cfg, archive, err);
	if (rc == 0)
		rc = folder_make_cfg(f, NULL, err);
	if (rc == 0 && name)
		rc = file_replace(myname, name, strlen(name), 0644, err);
	return rc == 0 ? folder_write_settings(f, f->port, err) : rc;
}

/* With its former members confluent would wait for a quorum of them. With their count of transactions it could not
 * join a collective that has a lower one. */
static int folder_leave_collective(
	const struct hardware_folder *f, const char *archive, struct err *err)
{
	CLEANUP(freep) char *members = file_join(f->path, HARDWARE_FORMER_MEMBERS);
	int rc = folder_each(archive, MEMBERS, "", NULL, err);

	if (rc <= 0)
		return rc;
	rc = file_make_folder(members, 0700, err);
	if (rc == 0)
		rc = folder_each(archive, "transactioncount", members, file_rename, err);
	return rc < 0 ? rc : folder_each(archive, MEMBERS, members, file_rename, err);
}

static int folder_restore(const struct hardware_folder *f, const char *name UNUSED, struct err *err)
{
	CLEANUP(freep) char *cfg = file_join(f->path, "cfg");
	CLEANUP(freep) char *part = file_join(f->path, "cfg.part");
	CLEANUP(freep) char *archive = file_join(f->path, CONFLUENT_ARCHIVE);
	int rc = file_remove_folder(part, err);

	if (rc < 0 || !file_exists(archive))
		return rc < 0 ? rc : folder_write_settings(f, 0, err);
	/* a confluent that never ran on its own has its master key from the load */
	if (folder_each(archive, GLOBALS, "", NULL, NULL) == 0)
		rc = folder_each(cfg, GLOBALS, archive, folder_copy, err);
	if (rc >= 0)
		rc = folder_leave_collective(f, archive, err);
	if (rc >= 0)
		rc = folder_write_settings(f, 0, err);
	if (rc == 0)
		rc = file_rename(cfg, part, err);
	if (rc == 0)
		rc = file_remove_folder(part, err);
	return rc == 0 ? file_rename(archive, cfg, err) : rc;
}

int hardware_folder_restore(const struct hardware_folder *f, struct err *err)
{
	return folder_as_user(f, folder_restore, NULL, err);
}

/* ---- the next database ---- */

bool hardware_folder_has_next(const struct hardware_folder *f)
{
	return folder_exists(f, HARDWARE_NEXT);
}

/* It is renamed first, so that a part of it never passes for the whole. */
static int folder_forget_next(
	const struct hardware_folder *f, const char *name UNUSED, struct err *err)
{
	CLEANUP(freep) char *next = file_join(f->path, HARDWARE_NEXT);
	CLEANUP(freep) char *part = file_join(f->path, NEXT_PART);
	int rc = file_remove_folder(part, err);

	if (rc == 0)
		rc = file_rename(next, part, err);
	return rc == 0 ? file_remove_folder(part, err) : rc;
}

int hardware_folder_forget_next(const struct hardware_folder *f, struct err *err)
{
	if (!hardware_folder_has_next(f) && !folder_exists(f, NEXT_PART))
		return 0;
	return folder_as_user(f, folder_forget_next, NULL, err);
}

static int folder_begin_next(const struct hardware_folder *f, const char *name, struct err *err)
{
	CLEANUP(freep) char *part = file_join(f->path, NEXT_PART);
	CLEANUP(freep) char *myname = file_join(part, "myname");
	int rc = folder_forget_next(f, NULL, err);

	if (rc == 0)
		rc = file_make_folder(part, 0700, err);
	return rc == 0 ? file_replace(myname, name, strlen(name), 0644, err) : rc;
}

static int folder_sync_file(const char *path, const char *to UNUSED, struct err *err)
{
	CLEANUP(closep) int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

	return fd < 0 || fsync(fd) < 0 ? err_errno(err, -errno, "cannot write %s", path) : 0;
}

static int folder_finish_next(
	const struct hardware_folder *f, const char *name UNUSED, struct err *err)
{
	CLEANUP(freep) char *next = file_join(f->path, HARDWARE_NEXT);
	CLEANUP(freep) char *part = file_join(f->path, NEXT_PART);
	int rc = folder_each(part, "", "", folder_sync_file, err);

	if (rc < 0)
		return rc;
	if (folder_each(part, GLOBALS, "", NULL, NULL) <= 0)
		return err_set(err, -EIO, "confluentdbutil has written no database");
	return file_rename(part, next, err);
}

static int folder_link(const char *from, const char *to, struct err *err)
{
	if (symlink(from, to) < 0 && errno != EEXIST)
		return err_errno(err, -errno, "cannot create %s", to);
	return 0;
}

struct folder_view {
	const struct hardware_folder *f;
	const char *database; /* below REAL_FOLDER */
};

/*
 * The paths of confluentdbutil are built in, so it gets a view in which cfg/ is the next database, and all else links to
 * confluent's files. The view belongs to root, because the program otherwise tries to change the owner of every file. It
 * also refuses to work while it sees the process id of a running confluent.
 */
static int folder_enter(const void *arg, struct err *err)
{
	const struct folder_view *view = arg;
	const struct hardware_folder *f = view->f;
	int rc = file_make_folder(RUN_FOLDER, 0755, err);

	if (rc < 0)
		return rc;
	if (mount("tmpfs", RUN_FOLDER, "tmpfs", 0, "mode=755") < 0 ||
		mkdir(REAL_FOLDER, 0755) < 0 ||
		mount(f->path, REAL_FOLDER, NULL, MS_BIND | MS_REC, NULL) < 0 ||
		mount("tmpfs", CONFLUENT_FOLDER, "tmpfs", 0, "mode=755") < 0)
		return err_errno(err, -errno, "cannot mount a view of %s", f->path);
	rc = folder_link(view->database, CONFLUENT_FOLDER "/cfg", err);
	if (rc == 0)
		rc = folder_each(REAL_FOLDER, "", CONFLUENT_FOLDER, folder_link, err);
	return MIN(rc, 0);
}

/* The folder comes last: until then only root can have put anything into it. */
static int folder_give_dump(const struct hardware_folder *f, const char *dump, struct err *err)
{
	static const char *const names[] = {DUMP_MAIN, DUMP_KEYS, DUMP_GLOBALS, "."};

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEANUP(freep) char *path = file_join(dump, names[i]);

		if (chown(path, f->user.uid, f->user.gid) < 0)
			return err_errno(err, -errno, "cannot give %s to confluent's user", path);
	}
	return 0;
}

int hardware_folder_build(const struct hardware_folder *f, const char *tool, const char *dump,
	const char *name, json *notes, struct err *err)
{
	const char *const words[] = {tool, "restore", dump, NULL};
	CLEANUP(freep) char *part = file_join(f->path, NEXT_PART);
	const struct folder_view view = {f, REAL_FOLDER "/" NEXT_PART};
	struct err warning;
	int rc = folder_give_dump(f, dump, err);

	if (rc == 0)
		rc = folder_as_user(f, folder_begin_next, name, err);
	if (rc == 0)
		rc = server_do_apart(&f->user, folder_enter, &view, words, err);
	if (rc == 0 && hardware_complete_accounts(&f->user, part, dump, &warning) < 0)
		json_add_str(notes, warning.text);
	if (rc == 0)
		rc = folder_as_user(f, folder_finish_next, NULL, err);
	if (rc < 0)
		(void)hardware_folder_forget_next(f, NULL);
	return rc;
}

static int folder_keep_former(const struct hardware_folder *f, const char *former, struct err *err)
{
	for (unsigned number = 1;; number++) {
		CLEANUP(freep)
		char *kept = xasprintf("%s/" CONFLUENT_ARCHIVE ".%u", f->path, number);

		if (!file_exists(kept))
			return file_rename(former, kept, err);
	}
}

static int folder_switch(const struct hardware_folder *f, const char *name UNUSED, struct err *err)
{
	CLEANUP(freep) char *cfg = file_join(f->path, "cfg");
	CLEANUP(freep) char *next = file_join(f->path, HARDWARE_NEXT);
	CLEANUP(freep) char *archive = file_join(f->path, CONFLUENT_ARCHIVE);
	bool cached = file_exists(archive);
	int rc;

	if (!file_exists(next))
		return err_set(err, -ENOENT, "%s is missing", next);
	rc = folder_write_settings(f, 0, err);
	if (rc == 0 && cached)
		rc = file_remove_folder(cfg, err);
	if (rc == 0)
		rc = folder_keep_former(f, cached ? archive : cfg, err);
	return rc == 0 ? file_rename(next, cfg, err) : rc;
}

int hardware_folder_switch(const struct hardware_folder *f, struct err *err)
{
	return folder_as_user(f, folder_switch, NULL, err);
}

/* ---- programs ---- */

struct folder_dump {
	const char *path;
	struct restore_files *files;
};

static int folder_read_dump(void *arg, struct err *err)
{
	const struct folder_dump *dump = arg;

	return restore_files_read(dump->files, dump->path, err);
}

int hardware_folder_read_dump(const struct hardware_folder *f, const char *path,
	struct restore_files *ret, struct err *err)
{
	struct folder_dump dump = {path, ret};

	return f ? server_act_as(&f->user, folder_read_dump, &dump, err)
		 : folder_read_dump(&dump, err);
}

static int folder_empty_dump(void *arg, struct err *err)
{
	const struct folder_dump *dump = arg;

	return file_remove_folder(dump->path, err);
}

int hardware_folder_remove_dump(const char *path, struct err *err)
{
	struct folder_dump dump = {path, NULL};
	struct stat st;

	if (lstat(path, &st) < 0)
		return 0;
	/* the owner may not remove the folder itself; rmdir() tells whether it has removed all else */
	(void)server_act_as(
		&(struct server_user){st.st_uid, st.st_gid}, folder_empty_dump, &dump, NULL);
	return rmdir(path) < 0 && errno != ENOENT ? err_errno(err, -errno, "cannot remove %s", path)
						  : 0;
}

/* view NULL: it is a dump of cfg/. */
static int folder_dump(const struct hardware_folder *f, const struct folder_view *view,
	const char *tool, const char *to, struct err *err)
{
	const char *const words[] = {tool, "-u", "dump", to, NULL};
	int rc = hardware_folder_remove_dump(to, err);

	if (rc == 0 && (mkdir(to, 0700) < 0 || chown(to, f->user.uid, f->user.gid) < 0))
		rc = err_errno(err, -errno, "cannot create the folder %s", to);
	return rc == 0 ? server_do_apart(&f->user, view ? folder_enter : NULL, view, words, err)
		       : rc;
}

int hardware_folder_dump_next(
	const struct hardware_folder *f, const char *tool, const char *to, struct err *err)
{
	const struct folder_view view = {f, REAL_FOLDER "/" HARDWARE_NEXT};

	return folder_dump(f, &view, tool, to, err);
}

int hardware_folder_dump(
	const struct hardware_folder *f, const char *tool, const char *to, struct err *err)
{
	/* a folder in which confluent has run stays as it is, because a dry run gets here, too */
	int rc =
		hardware_folder_has(f, GLOBALS) ? 0 : folder_as_user(f, folder_make_cfg, NULL, err);

	return rc == 0 ? folder_dump(f, NULL, tool, to, err) : rc;
}

/* The certificate is removed first and put in place last, so it never belongs to another key. The site may have
 * put one of the two files there, so that one is archived. */
static int folder_place_certificate(
	const struct hardware_folder *f, const char *name UNUSED, struct err *err)
{
	static const char *const names[] = {CONFLUENT_KEY, CONFLUENT_CERTIFICATE};
	CLEANUP(freep) char *certificate = file_join(f->path, CONFLUENT_CERTIFICATE);
	CLEANUP(freep) char *key = file_join(f->path, CONFLUENT_KEY);
	CLEANUP(freep) char *archive = file_join(f->path, "replaced");
	CLEANUP(writes_freep) struct writes *before = writes_new();
	int rc;

	writes_archive(before, key, archive, NULL);
	writes_archive(before, certificate, archive, NULL);
	writes_remove(before, certificate);
	rc = writes_carry_out(before, err);
	for (size_t i = 0; i < ARRAY_SIZE(names) && rc == 0; i++) {
		CLEANUP(freep) char *path = file_join(f->path, names[i]);
		CLEANUP(freep) char *made = xasprintf("%s.made", path);

		rc = folder_copy(made, path, err);
		if (rc == 0)
			rc = file_remove(made, err);
	}
	return rc;
}

int hardware_folder_certificate(const struct hardware_folder *f, struct err *err)
{
	CLEANUP(freep) char *key = file_join(f->path, CONFLUENT_KEY ".made");
	CLEANUP(freep) char *certificate = file_join(f->path, CONFLUENT_CERTIFICATE ".made");
	int rc;

	if (hardware_folder_has_certificate(f))
		return 0;
	rc = folder_give(f, err);
	if (rc == 0)
		rc = server_do_as(&f->user,
			(const char *const[]){"openssl", "req", "-x509", "-newkey", "ec",
				"-pkeyopt", "ec_paramgen_curve:secp384r1", "-nodes", "-days",
				"7300", "-subj", "/CN=confluent", "-keyout", key, "-out",
				certificate, NULL},
			err);
	return rc == 0 ? folder_as_user(f, folder_place_certificate, NULL, err) : rc;
}

/* Runs as confluent's user. The usual folder will be given to that user. */
static int folder_check_settings(void *arg, struct err *err)
{
	const struct hardware_folder *f = arg;
	CLEANUP(freep) char *named = file_join(f->path, SETTINGS);
	CLEANUP(freep) char *real = realpath(named, NULL);
	CLEANUP(freep) char *text = NULL;
	int rc = folder_edit_settings(named, f->port, &text, err);
	const char *folder = real ? dirname(real) : f->path;

	if (rc > 0 && faccessat(AT_FDCWD, folder, W_OK, AT_EACCESS) < 0 && errno != ENOENT &&
		(errno != EACCES || !text_eq(folder, CONFLUENT_FOLDER)))
		return err_errno(
			err, -errno, "confluent's user can't replace %s in %s", SETTINGS, folder);
	return MIN(rc, 0);
}

int hardware_folder_check(const struct hardware_folder *f, struct err *err)
{
	CLEANUP(freep) char *cfg = file_join(f->path, "cfg");
	CLEANUP(freep) char *openssl = server_find("openssl", "");
	struct hardware_folder copy = *f;
	struct stat outer, inner;

	if (!openssl && !hardware_folder_has_certificate(f))
		return err_set(err, -ENOENT, "confluent needs a certificate: install openssl");
	if (!hardware_folder_archived(f) && stat(f->path, &outer) == 0 && lstat(cfg, &inner) == 0 &&
		outer.st_dev != inner.st_dev)
		return err_set(err, -EBUSY,
			"%s is a mount point, so it can't be archived: replace it with a plain "
			"folder",
			cfg);
	return server_act_as(&f->user, folder_check_settings, &copy, err);
}

int hardware_folder_prepare(const struct hardware_folder *f, const char *name, struct err *err)
{
	int rc = hardware_folder_certificate(f, err);

	return rc == 0 ? folder_as_user(f, folder_prepare, name, err) : rc;
}

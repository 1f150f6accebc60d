#include "config.h"
#include "wire/confluent_folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "wire/service_cfg.h"

#define COMMANDS_MAX ((size_t)16 << 10)

/* ---- contents ---- */

static int check_listener(const char *folder, int port, struct err *err)
{
	CLEANUP(freep) char *bindhost = NULL;
	CLEANUP(freep) char *bindport = NULL;
	uint64_t number;
	int rc = service_cfg_read(folder, "[socket]", "bindhost", &bindhost, err);

	if (rc == 0)
		rc = service_cfg_read(folder, "[socket]", "bindport", &bindport, err);
	if (rc < 0)
		return rc;
	if (!bindport || num_u64(bindport, &number) < 0 || number != (uint64_t)port)
		return err_set(err, -EINVAL, "%s/" SERVICE_CFG " lacks bindport = %d in [socket]",
			folder, port);
	/* By default confluent listens at all addresses, which include loopback. */
	if (bindhost && *bindhost && !text_eq(bindhost, "::") &&
		!text_eq(bindhost, CONFLUENT_BINDHOST))
		return err_set(err, -EINVAL,
			"%s/" SERVICE_CFG " lacks bindhost = " CONFLUENT_BINDHOST " in [socket]",
			folder);
	return 0;
}

int confluent_folder_check_contents(const char *folder, int port, struct err *err)
{
	static const char *const names[] = {"cfg", CONFLUENT_KEY, CONFLUENT_CERTIFICATE};

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEANUP(freep) char *path = file_join(folder, names[i]);
		struct stat st;

		if (stat(path, &st) < 0)
			return err_errno(err, -errno, "cannot find %s", path);
	}
	return check_listener(folder, port, err);
}

/* ---- owners and modes ---- */

enum { WRONG_OWNER = 1, WRONG_MODE = 2 };

static const struct entry {
	const char *name;
	mode_t mode;   /* the rights that the owner needs for it, or for the files in it */
	bool shared;   /* another user may own it */
	bool optional; /* confluent starts without it, so it is only corrected with the others */
} entries[] = {
	{"cfg", S_IRUSR | S_IWUSR},
	{CONFLUENT_KEY, S_IRUSR},
	{CONFLUENT_CERTIFICATE, S_IRUSR},
	{SERVICE_CFG, S_IRUSR, .shared = true},
	{CONFLUENT_ARCHIVE, S_IRUSR | S_IWUSR, .optional = true},
	{"ssh", S_IRUSR, .optional = true},
};

static unsigned file_faults(const struct stat *st, uid_t uid, mode_t mode)
{
	unsigned faults = st->st_uid == uid ? 0 : WRONG_OWNER;

	if (S_ISDIR(st->st_mode))
		mode |= S_IXUSR;
	if (uid != 0 && (st->st_mode & mode) != mode)
		faults |= WRONG_MODE;
	return faults;
}

/* An access control list is assumed to be there for confluent. */
static bool is_readable_by_nonowner(const char *path, const struct stat *st, uid_t uid, gid_t gid)
{
	if (uid == 0 || getxattr(path, "system.posix_acl_access", NULL, 0) > 0)
		return true;
	return st->st_mode & (st->st_gid == gid ? S_IRGRP : S_IROTH);
}

static unsigned entry_faults(const char *path, const struct entry *e, uid_t uid, gid_t gid)
{
	struct stat st;
	unsigned faults;
	DIR *dir;

	if (stat(path, &st) < 0)
		return 0;
	if (e->shared && st.st_uid != uid && is_readable_by_nonowner(path, &st, uid, gid))
		return 0;
	faults = file_faults(&st, uid, e->mode);
	dir = opendir(path);
	if (!dir)
		return faults;
	for (const struct dirent *it; (it = readdir(dir));) {
		if (*it->d_name != '.' && fstatat(dirfd(dir), it->d_name, &st, 0) == 0)
			faults |= file_faults(&st, uid, e->mode);
	}
	closedir(dir);
	return faults;
}

static char *user_name(uid_t uid)
{
	struct passwd user, *found = NULL;
	char strings[4096];

	if (getpwuid_r(uid, &user, strings, sizeof(strings), &found) == 0 && found)
		return xstrdup(user.pw_name);
	return xasprintf("%u", (unsigned)uid);
}

/* The folder itself is changed without -R, because it also has files that have to stay root's. No command can exceed the limit
 * of the buffer. */
static void add_commands(struct buf *b, unsigned fault, const char *program, const char *argument,
	unsigned of_folder, const unsigned *of_entries)
{
	bool begun = false;

	if (of_folder & fault)
		(void)buf_printf(b, " && %s %s .", program, argument);
	for (size_t i = 0; i < ARRAY_SIZE(entries); i++) {
		if (!(of_entries[i] & fault))
			continue;
		if (!begun)
			(void)buf_printf(b, " && %s -R %s", program, argument);
		(void)buf_printf(b, " %s", entries[i].name);
		begun = true;
	}
}

static char *make_commands(
	const char *folder, uid_t uid, unsigned of_folder, const unsigned *of_entries)
{
	CLEANUP(freep) char *user = user_name(uid);
	struct buf b = BUF_INIT(COMMANDS_MAX);

	(void)buf_printf(&b, "cd %s", folder);
	add_commands(&b, WRONG_OWNER, "chown", user, of_folder, of_entries);
	add_commands(&b, WRONG_MODE, "chmod", "u+rwX", of_folder, of_entries);
	return buf_take(&b);
}

int confluent_folder_check_access(
	const char *folder, uid_t uid, gid_t gid, char **ret_commands, struct err *err)
{
	const char *first = "";
	unsigned of_folder, of_entries[ARRAY_SIZE(entries)], faults;
	struct stat st;

	if (stat(folder, &st) < 0)
		return 0;
	of_folder = file_faults(&st, uid, S_IRUSR | S_IWUSR);
	faults = of_folder;
	for (size_t i = 0; i < ARRAY_SIZE(entries); i++) {
		CLEANUP(freep) char *path = file_join(folder, entries[i].name);

		of_entries[i] = entry_faults(path, &entries[i], uid, gid);
		if (!faults && of_entries[i] && !entries[i].optional) {
			faults = of_entries[i];
			first = entries[i].name;
		}
	}
	if (!faults)
		return 0;
	*ret_commands = make_commands(folder, uid, of_folder, of_entries);
	return err_set(err, -EACCES, "confluent's user lacks %s %s/%s",
		faults & WRONG_OWNER ? "ownership of" : "permissions for", folder, first);
}

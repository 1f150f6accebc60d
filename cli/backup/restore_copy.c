#include "config.h"
#include "cli/backup/restore_copy.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/backup/backup.h"
#include "cli/backup/restore_files.h"
#include "cli/frame/commands.h"

#define KEPT 10

/* Makes a folder whose name is the time in UTC. The caller frees *ret, also after an error. */
static int copy_make_folder(const char *parent, char **ret, struct err *err)
{
	char stamp[NUM_STAMP_MAX];
	struct timespec now;
	int rc = file_make_folder(parent, 0700, err);

	if (rc < 0)
		return rc;
	clock_gettime(CLOCK_REALTIME, &now);
	*ret = xasprintf("%s/%s.%06ld", parent, num_format_stamp(now.tv_sec * USEC_PER_SEC, stamp),
		now.tv_nsec / 1000);
	if (mkdir(*ret, 0700) < 0)
		return err_errno(err, -errno, "cannot create %s", *ret);
	return file_sync_folder(parent, err);
}

/* Reads the files back for a dry run. A secret that can't be decrypted is no error: the restore may be its remedy. */
static int copy_verify(struct call *call, const char *folder)
{
	CLEANUP(restore_files_done) struct restore_files files = {NULL};
	CLEANUP(restore_upload_done)
	struct restore_upload upload = {.call = call,
		.files = &files,
		.mode = "replace",
		.without_secrets = true,
		.dry_run = true};
	CLEANUP(json_freep) json *answer = NULL;
	struct err err;

	if (restore_files_read(&files, folder, &err) < 0)
		return command_failed(call, err.text);
	if (files.partial)
		upload.mode = "merge";
	return restore_upload(&upload, &answer);
}

static int copy_is_ours(const struct dirent *entry)
{
	return fnmatch("???????[0-9]-?????[0-9].?????[0-9]", entry->d_name, 0) == 0;
}

/* The new copy stays even if the clock was set back. So does the source, because its restore may have to be repeated. */
static void copy_prune(const char *parent, const char *made, const char *source)
{
	CLEANUP(freep) struct dirent **entries = NULL;
	CLEANUP(freep) char *needed = realpath(source, NULL);
	int n = file_scan_dated(parent, "", copy_is_ours, time(NULL) * USEC_PER_SEC, &entries);
	int left = n;

	for (int i = 0; i < n; i++) {
		CLEANUP(freep) char *path = file_join(parent, entries[i]->d_name);
		CLEANUP(freep) char *real = realpath(path, NULL);

		if (left > KEPT && !text_eq(path, made) && !text_eq(real, needed)) {
			(void)file_remove_folder(path, NULL);
			left--;
		}
		free(entries[i]);
	}
}

char *restore_copy_make(struct call *call, const char *state_dir, const json *nodes)
{
	CLEANUP(freep) char *parent = file_join(state_dir, RESTORE_COPIES);
	CLEANUP(freep) char *folder = NULL;
	struct err err;

	if (copy_make_folder(parent, &folder, &err) < 0) {
		command_failed(call, err.text);
	} else if (dump_before_restore(call, folder, nodes) != CLI_OK ||
		   copy_verify(call, folder) != CLI_OK) {
		(void)file_remove_folder(folder, NULL);
	} else {
		copy_prune(parent, folder, call->args[0]);
		return TAKE(folder);
	}
	output_line(call->err,
		"Warning: there is no copy of the former values, because it could not be saved in "
		"%s",
		parent);
	return NULL;
}

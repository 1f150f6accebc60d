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
#include "cli/backup/restore_config.h"
#include "cli/frame/commands.h"

#define FOLDER "before-restore"
#define KEPT   10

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
static int copy_verify(struct call *call, const char *folder, bool *ret_lacks_secrets)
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
	if (restore_upload(&upload, &answer) != CLI_OK)
		return CLI_FAILED;
	*ret_lacks_secrets = answer_count(answer, "left_out") > 0;
	return CLI_OK;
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
			(void)!file_remove_folder(path, NULL);
			left--;
		}
		free(entries[i]);
	}
}

/* If the restore leaves managers and deployments alone, so must the way back. */
static char *copy_command(
	const struct restore_upload *restore, const char *folder, bool partial, bool lacks_secrets)
{
	const char *quote = strchr(folder, ' ') ? "'" : "";
	bool keeps = restore->keep_managers || restore->files->view ||
		     (restore->files->config && !restore_config_has_state(restore->files));

	return xasprintf("collective restore %s%s%s %s%s%s", quote, folder, quote,
		partial ? "--merge" : "--replace", keeps ? " --keep-managers" : "",
		lacks_secrets ? " --without-secrets" : "");
}

char *restore_copy_make(
	const struct restore_upload *restore, const char *state_dir, const json *nodes)
{
	struct call *call = restore->call;
	CLEANUP(freep) char *parent = file_join(state_dir, FOLDER);
	CLEANUP(freep) char *folder = NULL;
	bool lacks_secrets = false;
	struct err err;

	if (copy_make_folder(parent, &folder, &err) < 0) {
		command_failed(call, err.text);
	} else if (dump_before_restore(call, folder, nodes) != CLI_OK ||
		   copy_verify(call, folder, &lacks_secrets) != CLI_OK) {
		(void)!file_remove_folder(folder, NULL);
	} else {
		copy_prune(parent, folder, call->args[0]);
		return copy_command(restore, folder, nodes != NULL, lacks_secrets);
	}
	output_line(call->err,
		"Warning: there is no copy to undo this restore, because it could not be saved in "
		"%s",
		parent);
	return NULL;
}

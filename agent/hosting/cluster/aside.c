#include "config.h"
#include "cluster/aside.h"

#include <dirent.h>
#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/files.h"
#include "io/worker.h"

/* "-20261223-034512", see local_etcd_aside_name(); other names were given by people. */
static bool aside_is_stamp(const char *text)
{
	static const char form[] = "-########-######";

	for (size_t i = 0; i < sizeof(form); i++) {
		if (form[i] == '#' ? !text_is_digit(text[i]) : text[i] != form[i])
			return false;
	}
	return true;
}

static int aside_select(const struct dirent *entry)
{
	const char *stamp = text_after(entry->d_name, CLUSTER_DATA);

	return stamp && aside_is_stamp(stamp);
}

static int aside_run(void *data, struct err *err)
{
	const char *folder = data;
	struct dirent **found;
	int n = scandir(folder, &found, aside_select, alphasort), rc = 0;

	if (n < 0)
		return err_errno(err, -errno, "cannot read %s", folder);
	for (int i = 0; i < n; i++) {
		CLEANUP(freep) char *path = file_join(folder, found[i]->d_name);

		if (i + ASIDE_KEPT < n && rc == 0)
			rc = file_remove_folder(path, err);
		free(found[i]);
	}
	free(found);
	return rc;
}

static void aside_on_done(int rc, const char *why, void *arg)
{
	(void)arg;
	if (rc < 0)
		log_warning("etcd", "former data of etcd are still there: %s", why);
}

void aside_sweep(struct worker *worker, const char *etcd_dir)
{
	(void)worker_submit(worker, aside_run, xstrdup(etcd_dir), free, aside_on_done, NULL);
}

#include "config.h"
#include "cluster/aside.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/files.h"
#include "io/worker.h"

struct sweep {
	usec_t named;
	char folder[];
};

/* What follows "data-20261223-034512", see local_etcd_aside_name(); NULL: it has another beginning. */
static const char *aside_after_stamp(const char *name)
{
	static const char form[] = CLUSTER_DATA "-########-######";

	for (size_t i = 0; form[i]; i++) {
		if (form[i] == '#' ? !text_is_digit(name[i]) : name[i] != form[i])
			return NULL;
	}
	return name + strlen(form);
}

static bool aside_is_attempt(const struct dirent *entry)
{
	return text_eq(aside_after_stamp(entry->d_name), ASIDE_ATTEMPT);
}

/* Other names were given by people. */
static int aside_select(const struct dirent *entry)
{
	return text_eq(aside_after_stamp(entry->d_name), "") || aside_is_attempt(entry);
}

static int aside_run(void *data, struct err *err)
{
	const struct sweep *sweep = data;
	const char *folder = sweep->folder;
	struct dirent **found;
	int n = file_scan_dated(folder, CLUSTER_DATA "-", aside_select, sweep->named, &found);
	int rc = 0;

	if (n < 0)
		return err_errno(err, -errno, "cannot read %s", folder);
	for (int i = n - 1, later = 0; i >= 0; i--) {
		CLEANUP(freep) char *path = file_join(folder, found[i]->d_name);
		bool keep;

		if (aside_is_attempt(found[i]))
			keep = !later && (i == n - 1 || i == 0 || !aside_is_attempt(found[i - 1]));
		else
			keep = ++later <= ASIDE_KEPT;
		if (!keep && rc == 0)
			rc = file_remove_folder(path, err);
		free(found[i]);
	}
	free(found);
	return rc;
}

static void aside_on_done(int rc, const char *why, void *arg UNUSED)
{
	if (rc < 0)
		log_warning("etcd", "archived etcd data is still on disk: %s", why);
}

void aside_sweep(struct worker *worker, const char *etcd_dir, usec_t named)
{
	struct sweep *sweep = xmalloc(sizeof(*sweep) + strlen(etcd_dir) + 1);

	sweep->named = named;
	memcpy(sweep->folder, etcd_dir, strlen(etcd_dir) + 1);
	(void)worker_submit(worker, aside_run, sweep, free, aside_on_done, NULL);
}

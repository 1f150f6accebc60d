/*
 * Three steps: on the worker thread etcd.json is read and a former temporary folder removed; the program runs; on the
 * worker thread the folder is renamed.
 */
#include "config.h"
#include "supervisor/restorer.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/child.h"
#include "io/worker.h"
#include "supervisor/installed.h"
#include "wire/json.h"

#define CONFIG_MAX ((size_t)64 << 10)
#define OUTPUT_MAX 4096
#define TIMEOUT	   (3600 * USEC_PER_SEC)

/* The worker thread uses it while a job runs; the restorer may be freed meanwhile. */
struct restorer_job {
	unsigned users; /* changed on the loop only */
	char *data, *temporary, *etcd_json;
	char *name, *urls, *token; /* of this server */
};

struct restorer {
	struct restorer_config config;
	struct restorer_job *job;
	struct worker_job *running;
	struct child *child;
	char *snapshot;
	bool checked;
	int rc; /* why it has failed */
	struct err why;
};

/* ---- on the worker thread ---- */

static int restorer_read_config(struct restorer_job *job, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(CONFIG_MAX);
	CLEANUP(json_freep) json *config = NULL;
	const char *name, *urls, *token;
	int rc = file_read(job->etcd_json, &text, err);

	if (rc == 0)
		rc = json_parse(buf_cstr(&text), text.len, &config, err);
	if (rc == 0)
		rc = json_str(config, "name", &name, err);
	if (rc == 0)
		rc = json_str(config, "initial-advertise-peer-urls", &urls, err);
	if (rc == 0)
		rc = json_str(config, "initial-cluster-token", &token, err);
	if (rc < 0)
		return err_wrap(err, rc, "cannot use %s", job->etcd_json);
	job->name = xstrdup(name);
	job->urls = xstrdup(urls);
	job->token = xstrdup(token);
	return 0;
}

static int restorer_prepare(void *data, struct err *err)
{
	struct restorer_job *job = data;
	int rc;

	if (!file_is_missing(job->data))
		return err_set(err, -EEXIST, "%s already exists: move it away first", job->data);
	rc = file_remove_folder(job->temporary, err);
	return rc < 0 ? rc : restorer_read_config(job, err);
}

static int restorer_install(void *data, struct err *err)
{
	const struct restorer_job *job = data;
	CLEANUP(freep)
	char *folder = xstrndup(job->data, (size_t)(strrchr(job->data, '/') - job->data));

	if (rename(job->temporary, job->data) < 0)
		return err_errno(err, -errno, "cannot rename %s to %s", job->temporary, job->data);
	return file_sync_folder(folder, err);
}

/* What there is may fill the disk, on which the former etcd has to go on. */
static int restorer_clean(void *data, struct err *err)
{
	const struct restorer_job *job = data;

	return file_remove_folder(job->temporary, err);
}

static void restorer_job_release(void *data)
{
	struct restorer_job *job = data;

	if (--job->users)
		return;
	free(job->data);
	free(job->temporary);
	free(job->etcd_json);
	free(job->name);
	free(job->urls);
	free(job->token);
	free(job);
}

/* ---- on the loop ---- */

static struct worker_job *restorer_submit(
	struct restorer *restorer, worker_run_fn *run, worker_done_fn *done)
{
	restorer->job->users++;
	return worker_submit(
		restorer->config.worker, run, restorer->job, restorer_job_release, done, restorer);
}

static void restorer_on_installed(int rc, const char *why, void *arg)
{
	struct restorer *restorer = arg;

	restorer->running = NULL;
	restorer->config.done(rc, why, restorer->config.arg);
}

static void restorer_on_cleaned(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct restorer *restorer = arg;

	restorer->running = NULL;
	restorer->config.done(restorer->rc, restorer->why.text, restorer->config.arg);
}

static void restorer_on_restored(const struct child_result *result, void *arg)
{
	struct restorer *restorer = arg;
	CLEANUP(freep) char *output = NULL;

	if (result->rc == 0) {
		child_free(TAKE(restorer->child));
		restorer->running =
			restorer_submit(restorer, restorer_install, restorer_on_installed);
		return;
	}
	output = text_on_one_line(result->output);
	restorer->rc = err_set(&restorer->why, result->rc, "%s: %s", result->why, output);
	child_free(TAKE(restorer->child));
	restorer->running = restorer_submit(restorer, restorer_clean, restorer_on_cleaned);
}

/* "mgt1=https://10.0.0.1:13003", for each of the URLs. */
static char *restorer_cluster(const struct restorer_job *job)
{
	struct buf b = BUF_INIT(CONFIG_MAX * 2);
	const char *url = job->urls;

	for (;;) {
		size_t len = strcspn(url, ",");

		if (buf_printf(&b, "%s%s=%.*s", b.len ? "," : "", job->name, (int)len, url) < 0)
			abort();
		if (!url[len])
			return buf_take(&b);
		url += len + 1;
	}
}

static int restorer_run(struct restorer *restorer, struct err *err)
{
	static const char *const environment[] = {
		"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "ETCDCTL_API=3", NULL};
	const struct restorer_job *job = restorer->job;
	const struct installed *installed = restorer->config.installed;
	CLEANUP(freep)
	char *program = installed_find_restorer(
		installed_program(installed), installed_version(installed), err);
	CLEANUP(freep) char *cluster = restorer_cluster(job);

	if (!program)
		return -ENOENT;
	if (installed_check_owner(installed, program, err) < 0)
		return -EPERM;

	const char *const argv[] = {program, "snapshot", "restore", restorer->snapshot, "--name",
		job->name, "--initial-cluster", cluster, "--initial-advertise-peer-urls", job->urls,
		"--initial-cluster-token", job->token, "--data-dir", job->temporary,
		restorer->checked ? NULL : "--skip-hash-check", NULL};
	const struct child_options options = {.argv = argv,
		.environment = environment,
		.max_output = OUTPUT_MAX,
		.timeout = TIMEOUT,
		.done = restorer_on_restored,
		.arg = restorer};

	return child_new(&restorer->child, restorer->config.loop, &options, err);
}

static void restorer_on_prepared(int rc, const char *why, void *arg)
{
	struct restorer *restorer = arg;
	struct err err = {""};

	restorer->running = NULL;
	if (rc == 0) {
		rc = restorer_run(restorer, &err);
		why = err.text;
	}
	if (rc < 0)
		restorer->config.done(rc, why, restorer->config.arg);
}

/* ---- life ---- */

struct restorer *restorer_new(const struct restorer_config *config, const char *file, bool checked)
{
	struct restorer *restorer = xcalloc(1, sizeof(*restorer));
	struct restorer_job *job = xcalloc(1, sizeof(*job));

	restorer->config = *config;
	restorer->checked = checked;
	restorer->snapshot = file_join(config->folder, file);
	restorer->job = job;
	job->data = file_join(config->folder, "data");
	job->temporary = file_join(config->folder, "data.restoring");
	job->etcd_json = file_join(config->folder, "etcd.json");
	job->users = 1;
	restorer->running = restorer_submit(restorer, restorer_prepare, restorer_on_prepared);
	return restorer;
}

void restorer_free(struct restorer *restorer)
{
	if (!restorer)
		return;
	worker_forget(restorer->running);
	child_free(restorer->child);
	free(restorer->snapshot);
	restorer_job_release(restorer->job);
	free(restorer);
}

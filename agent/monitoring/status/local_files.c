#include "config.h"
#include "status/local_files.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "conf/conf.h"
#include "events/hooks.h"
#include "events/hooks_find.h"
#include "events/hooks_results.h"
#include "findings/facts.h"
#include "hardware/hardware.h"
#include "hardware/setup.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "status/boot_units.h"
#include "status/gather.h"
#include "status/next_access.h"
#include "status/next_start.h"
#include "status/status.h"
#include "wire/phase_file.h"

#define PERIOD	  (10 * USEC_PER_SEC)
#define AGAIN	  (2 * USEC_PER_SEC)
#define PEM_BEGIN "-----BEGIN CERTIFICATE-----"
/* They are shared with the other members. */
#define HOOK_NAMES_MAX 4096
#define ROLES_MAX      ((size_t)256 << 10)

enum { PEM_CLIENT, PEM_CA, PEMS };

/* The worker's, until it is done. */
struct poll {
	struct local_files *files; /* not for the thread */
	char *folders[DISKS];	   /* NULL: not used */
	char *pem_paths[PEMS];
	char *roles_path;
	const char *unused_hooks; /* a folder that is mistaken for hooks.d; NULL: none */
	struct hooks_failure
		*failures; /* afterwards: those whose programs have not changed have no event */
	size_t n_failures;
	struct next_start start;
	int confluent_port; /* 0: its start is not rehearsed */
	bool confluent_ran; /* when the poll began */
	struct found {
		struct disk_facts disks[DISKS];
		struct next_start_errors start;
		struct setup_rehearsal setup;
		struct phase_file phase;
		struct boot_units units;
		struct err hook_refused;
		size_t hooks_refused;
		char hooks[HOOK_NAMES_MAX]; /* as in struct own_facts, if hooks_listed */
		bool hooks_listed;
		char roles[sizeof("0123456789abcdef")]; /* likewise; "": it can't be read */
		bool confluent;
	} found;
	struct buf pems[PEMS];
};

struct local_files {
	const struct runtime *rt;
	const struct member_parts *parts;
	struct hooks *hooks;
	struct worker *worker; /* NULL: no thread could be made yet */
	struct loop_timer *timer;
	struct next_start_cache start_cache; /* empty during a poll */
	usec_t began;			     /* the poll; 0: none runs */
	struct found found;
	/* The last step of a poll. It is left out while the settings are those that have worked. */
	struct next_access *access;
	uint64_t tested_stamp, working_stamp;
	struct next_start_errors start; /* of the last poll that has ended */
	struct setup_rehearsal setup;	/* likewise */
	bool setup_error_lasts;
	bool start_error_lasts; /* files are replaced in several steps */
	usec_t asked_at,
		facts_at; /* when the last poll on request began, and the last that has ended */
	char *pems[PEMS]; /* parsed only when they change */
	struct certificate_facts certificates[PEMS];
};

/* ---- on the thread ---- */

static void poll_disks(struct poll *p)
{
	dev_t devices[DISKS];

	for (size_t i = 0; i < DISKS; i++) {
		struct disk_facts *disk = &p->found.disks[i];
		struct statvfs fs;
		struct stat st;

		if (!p->folders[i] || stat(p->folders[i], &st) < 0 ||
			statvfs(p->folders[i], &fs) < 0)
			continue;
		devices[i] = st.st_dev;
		*disk = (struct disk_facts){
			.size = (uint64_t)fs.f_blocks * fs.f_frsize,
			.free = (uint64_t)fs.f_bavail * fs.f_frsize,
			.no_inodes = fs.f_files && !fs.f_favail,
			.read_only = fs.f_flag & ST_RDONLY,
		};
		/* one finding for each file system */
		for (size_t k = 0; k < i; k++) {
			if (p->found.disks[k].size && devices[k] == st.st_dev &&
				p->found.disks[k].read_only == disk->read_only)
				*disk = (struct disk_facts){0};
		}
	}
}

static bool poll_is_unchanged(const struct hooks_failure *f, const struct hooks_programs *programs)
{
	struct stat st;

	for (size_t i = 0; i < programs->n; i++) {
		if (text_eq(programs->paths[i], f->program))
			return stat(f->program, &st) == 0 &&
			       usec_from_timespec(st.st_ctim) <= f->began;
	}
	return false;
}

static void poll_note_refused(struct found *found, char *const *texts, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		/* a folder that is refused is so for each event */
		if (!text_eq(texts[i], found->hook_refused.text) && found->hooks_refused++ == 0)
			err_set(&found->hook_refused, 0, "%s", texts[i]);
	}
}

static void poll_note_names(
	struct found *found, const struct hooks_programs *programs, const char *folder)
{
	for (size_t i = 0; i < programs->n_names && found->hooks_listed; i++) {
		const size_t len = strlen(found->hooks), room = sizeof(found->hooks) - len;
		const char *name = programs->names[i] + strlen(folder) + strlen("/");
		const int n = snprintf(found->hooks + len, room, "%s%s", len ? "," : "", name);

		found->hooks_listed = (size_t)n < room;
	}
}

static void poll_unused_hooks(struct poll *p, const char *folder)
{
	CLEANUP(freep) char *pattern = xasprintf("%s/{*,*.d/*}", p->unused_hooks);
	CLEANUP(freep) char *used = realpath(folder, NULL);
	CLEANUP(freep) char *unused = realpath(p->unused_hooks, NULL);
	glob_t found = {0};

	/* One may be a link to the other. */
	if (!unused || text_eq(used, unused))
		return;
	(void)glob(pattern, GLOB_BRACE | GLOB_MARK, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *path = found.gl_pathv[i];
		CLEANUP(freep)
		char *text = xasprintf("%s is in the wrong folder: move it to %s", path, folder);

		if (path[strlen(path) - 1] != '/')
			poll_note_refused(&p->found, &text, 1);
	}
	globfree(&found);
}

static void poll_hooks(struct poll *p)
{
	CLEANUP(freep) char *folder = file_join(p->folders[DISK_CONFIG], "hooks.d");

	if (p->unused_hooks)
		poll_unused_hooks(p, folder);
	p->found.hooks_listed = true;
	for (const char *const *event = hooks_events; *event; event++) {
		struct hooks_programs programs;

		hooks_find(folder, *event, &programs);
		poll_note_refused(&p->found, programs.refused, programs.n_refused);
		poll_note_names(&p->found, &programs, folder);
		if (event == hooks_events)
			poll_note_refused(&p->found, programs.misnamed, programs.n_misnamed);
		for (size_t i = 0; i < p->n_failures; i++) {
			if (text_eq(p->failures[i].event, *event) &&
				poll_is_unchanged(&p->failures[i], &programs))
				p->failures[i].event = NULL;
		}
		hooks_programs_done(&programs);
	}
}

static void poll_roles(struct poll *p)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ROLES_MAX);
	int rc = file_read(p->roles_path, &text, NULL);

	if (rc == -ENOENT)
		snprintf(p->found.roles, sizeof(p->found.roles), SITE_NONE);
	else if (rc == 0)
		snprintf(p->found.roles, sizeof(p->found.roles), "%016" PRIx64,
			hash_bytes(&(struct hash_key){0}, buf_cstr(&text), text.len));
}

static int poll_run(void *data, struct err *err UNUSED)
{
	struct poll *p = data;

	poll_disks(p);
	next_start_check(&p->start, &p->found.start);
	if (p->confluent_port)
		setup_rehearse(p->folders[DISK_CONFIG], p->confluent_port, &p->found.setup);
	boot_units_check(p->folders[DISK_CONFIG], p->folders[DISK_ETCD] != NULL, &p->found.units);
	phase_file_unfinished(p->folders[DISK_CONFIG], &p->found.phase);
	poll_hooks(p);
	poll_roles(p);
	p->found.confluent = setup_confluent_installed();
	for (size_t i = 0; i < PEMS; i++) {
		if (p->pem_paths[i] && file_read(p->pem_paths[i], &p->pems[i], NULL) < 0)
			buf_reset(&p->pems[i]);
	}
	return 0;
}

static void poll_free(void *data)
{
	struct poll *p = data;

	for (size_t i = 0; i < DISKS; i++)
		free(p->folders[i]);
	for (size_t i = 0; i < PEMS; i++) {
		free(p->pem_paths[i]);
		/* the file may have the key, too */
		buf_wipe(&p->pems[i]);
	}
	next_start_done(&p->start);
	free(p->roles_path);
	free(p->failures);
	free(p);
}

/* ---- on the loop ---- */

static void local_files_take_pem(struct local_files *f, size_t which, const char *pem)
{
	CLEANUP(cert_freep) struct cert *cert = NULL;
	const char *first = pem ? strstr(pem, PEM_BEGIN) : NULL;

	if (text_eq(pem, f->pems[which]))
		return;
	secret_free(f->pems[which]);
	f->pems[which] = xstrdup_null(pem);
	f->certificates[which] = (struct certificate_facts){0};
	/* of several authorities it is not known which one counts */
	if (first && (which == PEM_CLIENT || !strstr(first + 1, PEM_BEGIN)) &&
		cert_parse(&cert, pem, NULL) == 0)
		f->certificates[which] =
			(struct certificate_facts){cert->not_before, cert->not_after};
}

static bool local_files_is_asked(const struct local_files *f)
{
	return f->asked_at != f->facts_at;
}

/* A confluent that is down or starting has no port either, and has findings of its own. */
static bool local_files_confluent_runs(const struct local_files *f)
{
	return f->parts->hardware && !hardware_error(f->parts->hardware);
}

static bool setup_has_fault(const struct setup_rehearsal *setup)
{
	return *setup->error.text || setup->port_closed;
}

static bool local_files_port_is_closed(const struct local_files *f)
{
	return f->setup_error_lasts && f->setup.port_closed && local_files_confluent_runs(f);
}

static void local_files_end_poll(struct local_files *f)
{
	bool failed = *f->start.conf.text || *f->start.files.text || *f->start.other.text;
	bool fails = *f->found.start.conf.text || *f->found.start.files.text ||
		     *f->found.start.other.text;
	bool setup_failed = setup_has_fault(&f->setup);
	bool setup_fails = setup_has_fault(&f->found.setup);
	bool is_new = (fails && !failed) || (setup_fails && !setup_failed);

	f->setup = f->found.setup;
	f->setup_error_lasts = setup_fails && (setup_failed || local_files_is_asked(f));
	if (f->parts->hardware)
		hardware_set_port_closed(f->parts->hardware, local_files_port_is_closed(f));
	f->start = f->found.start;
	f->start_error_lasts = fails && (failed || local_files_is_asked(f));
	f->facts_at = f->asked_at;
	loop_timer_after(f->timer, is_new ? AGAIN : PERIOD);
}

static void local_files_on_access(int rc, const char *why, void *arg)
{
	struct local_files *f = arg;

	if (rc == 0) {
		f->working_stamp = f->tested_stamp;
	} else if (rc != -EAGAIN) {
		/* The next poll tests again, whatever the settings are. */
		f->working_stamp = 0;
		err_set(&f->found.start.other, rc, "a new connection to etcd fails: %s", why);
		f->found.start.remedy = "check the route and firewall to etcd, and the endpoints "
					"and credentials in collective.conf";
	}
	next_access_free(TAKE(f->access));
	local_files_end_poll(f);
}

static void local_files_test_access(struct local_files *f, struct next_start *start)
{
	/* The member has just started with the settings of the first poll. */
	if (!f->tested_stamp)
		f->working_stamp = f->tested_stamp = start->etcd_stamp;
	if (!start->etcd || !member_quorum(f->parts->member) ||
		(!start->thorough && start->etcd_stamp == f->working_stamp)) {
		local_files_end_poll(f);
		return;
	}
	f->tested_stamp = start->etcd_stamp;
	f->access = next_access_new(
		f->rt->loop, f->parts->member, TAKE(start->etcd), local_files_on_access, f);
}

static void local_files_on_polled(int rc, const char *why UNUSED, void *arg)
{
	struct poll *p = arg;
	struct local_files *f = p->files;
	const struct bundle *bundle = f->rt->identity->bundle;
	const char *bundled[PEMS] = {bundle->etcd_certificate, bundle->etcd_ca};

	f->began = 0;
	if (rc < 0) {
		loop_timer_after(f->timer, PERIOD);
		return;
	}
	f->start_cache = p->start.cache;
	p->start.cache = (struct next_start_cache){0};
	f->found = p->found;
	f->found.setup.port_closed &= p->confluent_ran;
	for (size_t i = 0; i < p->n_failures; i++) {
		if (p->failures[i].event)
			hooks_failures_forget(hooks_failures(f->hooks), &p->failures[i]);
	}
	for (size_t i = 0; i < PEMS && !bundle->own_etcd; i++)
		local_files_take_pem(f, i, p->pem_paths[i] ? buf_cstr(&p->pems[i]) : bundled[i]);
	local_files_test_access(f, &p->start);
}

static const char *local_files_folder(const struct local_files *f, size_t disk)
{
	const struct conf *conf = f->rt->conf;

	if (disk == DISK_ETCD)
		return f->rt->identity->bundle->own_etcd ? conf->paths.etcd_dir : NULL;
	return disk == DISK_STATE ? conf->paths.state_dir : conf->paths.config_dir;
}

static const char *local_files_unused_hooks(const struct conf *conf)
{
	if (text_eq(conf->paths.config_dir, CONF_PRIVATE_FOLDER))
		return CONF_SHARED_FOLDER "/hooks.d";
	if (text_eq(conf->paths.config_dir, CONF_SHARED_FOLDER))
		return CONF_PRIVATE_FOLDER "/hooks.d";
	return NULL;
}

static void local_files_on_timer(void *arg)
{
	struct local_files *f = arg;
	const struct hooks_failures *failures = hooks_failures(f->hooks);
	const char *paths[PEMS] = {f->rt->conf->etcd.certificate, f->rt->conf->etcd.ca};
	struct poll *p;

	if (!f->worker && worker_new(&f->worker, f->rt->loop, NULL) < 0) {
		loop_timer_after(f->timer, PERIOD);
		return;
	}
	p = xcalloc(1, sizeof(*p));
	p->files = f;
	next_start_init(&p->start, f->rt, member_prefix(f->parts->member),
		f->parts->cluster && cluster_etcd_runs(f->parts->cluster));
	p->start.thorough = local_files_is_asked(f);
	p->confluent_port = setup_can_rehearse(f->rt->conf) ? f->rt->conf->hardware.port : 0;
	p->confluent_ran = local_files_confluent_runs(f);
	p->roles_path = file_join(f->rt->conf->hardware.folder, "authorization.yaml");
	p->unused_hooks = local_files_unused_hooks(f->rt->conf);
	p->start.cache = f->start_cache;
	f->start_cache = (struct next_start_cache){0};
	for (size_t i = 0; i < DISKS; i++)
		p->folders[i] = xstrdup_null(local_files_folder(f, i));
	for (size_t i = 0; i < PEMS; i++) {
		p->pem_paths[i] = f->rt->identity->bundle->own_etcd ? NULL : xstrdup_null(paths[i]);
		buf_init(&p->pems[i], CERT_PEM_MAX);
	}
	p->failures = xcalloc(failures->n + 1, sizeof(*p->failures));
	for (; p->n_failures < failures->n; p->n_failures++)
		p->failures[p->n_failures] = failures->at[p->n_failures];
	f->began = loop_now(f->rt->loop);
	worker_submit(f->worker, poll_run, p, poll_free, local_files_on_polled, p);
}

bool local_files_refresh(struct local_files *f, usec_t since)
{
	if (f->facts_at >= since)
		return true;
	/* A test that fails takes seconds, and this one is too old to count. */
	if (!local_files_is_asked(f))
		next_access_free(TAKE(f->access));
	if (!f->began && !f->access) {
		f->asked_at = loop_now(f->rt->loop);
		loop_timer_after(f->timer, 0);
	}
	return false;
}

void local_files_facts(const struct local_files *f, struct facts *facts)
{
	const struct hooks_failures *failures = hooks_failures(f->hooks);
	struct dependencies *ret = &facts->depends;

	facts->own.hooks = f->found.hooks_listed ? f->found.hooks : NULL;
	facts->own.roles = gather_nonempty(f->found.roles);
	for (size_t i = 0; i < DISKS; i++) {
		ret->disks[i] = f->found.disks[i];
		ret->disks[i].folder = local_files_folder(f, i);
	}
	ret->disk_wait = f->began ? loop_now(f->rt->loop) - f->began : 0;
	if (f->start_error_lasts && *f->start.conf.text)
		ret->reload_error = f->start.conf.text;
	else if (f->start_error_lasts && *f->start.other.text)
		ret->start_error = f->start.other.text;
	else if (f->start_error_lasts)
		ret->file_error = &f->start.files;
	if (*f->start.unsafe.text)
		ret->unsafe_path = f->start.unsafe.text;
	ret->file_remedy = f->start.remedy;
	ret->start_remedy = f->start.remedy;
	if (f->setup_error_lasts) {
		ret->setup_error = gather_nonempty(f->setup.error.text);
		ret->setup_remedy = f->setup.remedy;
		ret->confluent_down = !local_files_confluent_runs(f);
	}
	if (local_files_port_is_closed(f))
		ret->closed_port = f->rt->conf->hardware.port;
	ret->unfinished = gather_nonempty(f->found.phase.command);
	ret->units_disabled = gather_nonempty(f->found.units.disabled);
	ret->units_masked = gather_nonempty(f->found.units.masked);
	ret->certificates[CERTIFICATE_ETCD] = f->certificates[PEM_CLIENT];
	ret->certificates[CERTIFICATE_ETCD_CA] = f->certificates[PEM_CA];
	ret->confluent_unused = f->found.confluent;
	ret->hooks_refused = f->found.hooks_refused;
	ret->hook_refused = f->found.hooks_refused ? f->found.hook_refused.text : NULL;
	ret->hooks_failed = failures->n;
	ret->hook_error = failures->n ? failures->at[0].why.text : NULL;
	ret->hook_program = failures->n ? failures->at[0].program : NULL;
	ret->hook_delay = hooks_delay(f->hooks);
}

struct local_files *local_files_new(const struct status_env *env)
{
	struct local_files *f = xcalloc(1, sizeof(*f));

	f->rt = env->rt;
	f->parts = env->parts;
	f->hooks = env->hooks;
	f->timer = loop_timer_new(f->rt->loop, "local files", local_files_on_timer, f);
	loop_timer_after(f->timer, USEC_PER_SEC);
	return f;
}

void local_files_free(struct local_files *f)
{
	if (!f)
		return;
	next_access_free(f->access);
	worker_abandon(f->worker);
	loop_timer_free(f->timer);
	next_start_cache_done(&f->start_cache);
	for (size_t i = 0; i < PEMS; i++)
		secret_free(f->pems[i]);
	free(f);
}

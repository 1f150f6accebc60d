#include "config.h"
#include "hardware/outcome_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "hardware/outcomes.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "trust/privkey.h"

#define FILE_NAME "outcomes"
#define FILE_MAX  ((size_t)64 << 20)
/* The answers to one command share a write. */
#define DELAY (500 * USEC_PER_MSEC)

struct outcome_file {
	const struct runtime *rt;
	struct outcomes *outcomes;
	struct hash_key key;
	char *path;
	char *heading; /* names the private key, since the checksums of another one are of no use */
	struct loop_timer *timer;
	bool due;		/* the timer is set */
	struct worker_job *job; /* NULL: no write is under way */
	uint64_t digest;	/* of the outcomes in the file */
	int64_t seen_at;	/* its modification time */
};

struct save {
	char *path;
	char *text; /* NULL: only the time has changed */
	int64_t seen_at;
};

static int save_run(void *data, struct err *err)
{
	const struct save *s = data;
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = s->seen_at}};
	const int rc = s->text ? file_replace(s->path, s->text, strlen(s->text), 0600, err) : 0;

	if (rc == 0 && s->seen_at && utimensat(AT_FDCWD, s->path, times, 0) < 0)
		return err_errno(err, -errno, "%s", s->path);
	return rc;
}

static void save_free(void *data)
{
	struct save *s = data;

	free(s->path);
	free(s->text);
	free(s);
}

static void file_on_saved(int rc, const char *why, void *arg)
{
	struct outcome_file *f = arg;

	f->job = NULL;
	if (rc == 0)
		return;
	log_debug("hardware", "cannot save the outcomes of the nodes: %s", why);
	f->digest = UINT64_MAX;
}

static void file_save(struct outcome_file *f)
{
	const uint64_t digest = outcomes_digest(f->outcomes);
	const int64_t seen_at = outcomes_logins_seen_at(f->outcomes);
	CLEANUP(buf_done) struct buf text = BUF_INIT(FILE_MAX);
	struct save *s;

	if (digest == f->digest && seen_at == f->seen_at)
		return;
	if (digest != f->digest &&
		(buf_str(&text, f->heading) < 0 || outcomes_print(f->outcomes, &text) < 0))
		return;
	f->digest = digest;
	f->seen_at = seen_at;
	s = xmalloc(sizeof(*s));
	*s = (struct save){xstrdup(f->path), text.len ? buf_take(&text) : NULL, seen_at};
	worker_forget(f->job);
	f->job = worker_submit(f->rt->disk, save_run, s, save_free, file_on_saved, f);
}

static void file_on_timer(void *arg)
{
	struct outcome_file *f = arg;

	f->due = false;
	if (f->job)
		outcome_file_changed(f);
	else
		file_save(f);
}

void outcome_file_changed(struct outcome_file *f)
{
	if (!f->due)
		loop_timer_after(f->timer, DELAY);
	f->due = true;
}

static void file_load(struct outcome_file *f)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(FILE_MAX);
	struct stat st;

	if (stat(f->path, &st) < 0 || file_read(f->path, &text, NULL) < 0 ||
		!text_starts(buf_cstr(&text), f->heading))
		return;
	outcomes_parse(
		f->outcomes, text.data + strlen(f->heading), st.st_mtime, loop_now(f->rt->loop));
	f->digest = outcomes_digest(f->outcomes);
}

static struct hash_key key_derive(const struct privkey *privkey)
{
	CLEANUP(secret_freep) char *pem = NULL;

	if (!privkey || privkey_pem(privkey, &pem, NULL) < 0)
		return (struct hash_key){random_u64(), random_u64()};
	return (struct hash_key){
		hash_bytes(&(struct hash_key){.k0 = 1}, pem, strlen(pem)),
		hash_bytes(&(struct hash_key){.k0 = 2}, pem, strlen(pem)),
	};
}

const struct hash_key *outcome_file_key(const struct outcome_file *f)
{
	return &f->key;
}

struct outcome_file *outcome_file_new(const struct runtime *rt, struct outcomes *outcomes)
{
	struct outcome_file *f = xcalloc(1, sizeof(*f));

	f->rt = rt;
	f->outcomes = outcomes;
	f->key = key_derive(rt->identity->key);
	f->path = file_join(rt->conf->paths.state_dir, FILE_NAME);
	f->heading = xasprintf("%s\n", rt->identity->key_hash);
	f->timer = loop_timer_new(rt->loop, "saving outcomes", file_on_timer, f);
	file_load(f);
	return f;
}

void outcome_file_free(struct outcome_file *f)
{
	file_save(f);
	worker_forget(f->job);
	loop_timer_free(f->timer);
	free(f->heading);
	free(f->path);
	free(f);
}

#include "config.h"
#include "cluster/snapshot_keys.h"

#include <errno.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "identity/install.h"
#include "io/loop.h"
#include "io/worker.h"
#include "trust/keyset.h"
#include "wire/json.h"

#define FILE_MAX 4096
#define RETRY	 (60 * USEC_PER_SEC)

struct snapshot_keys {
	struct loop *loop;
	struct worker *worker;
	struct worker_job *job;
	char id[SEAL_KEY_ID_LEN + 1]; /* of the key that is in the file, or is being written */
	usec_t retry_at;	      /* 0: nothing has failed */
};

struct saving {
	char *config_dir, *collective;
	struct keyset *set;
};

/* -EBADMSG: the file was read, but has no keys. */
static int snapshot_keys_read(
	const char *path, struct buf *text, struct keyset *set, struct err *err)
{
	CLEANUP(keyset_freep) struct keyset *kept = NULL;
	CLEANUP(json_wipep) json *object = NULL;
	const char *collective, *cryptkey;
	const int rc = file_read(path, text, err);

	if (rc < 0)
		return rc == -EMSGSIZE ? -EBADMSG : rc;
	if (json_parse(buf_cstr(text), text->len, &object, NULL) < 0 ||
		json_str(object, "collective", &collective, NULL) < 0 ||
		json_str(object, "cryptkey", &cryptkey, NULL) < 0 ||
		keyset_unlock(collective, cryptkey, NULL, &kept, NULL) < 0)
		return -EBADMSG;
	keyset_add(set, kept);
	return 0;
}

void snapshot_keys_load(const char *config_dir, struct keyset *set)
{
	CLEANUP(freep) char *path = file_join(config_dir, INSTALL_SNAPSHOT_KEYS);
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(FILE_MAX);

	(void)snapshot_keys_read(path, &text, set, NULL);
}

static int saving_run(void *data, struct err *err)
{
	struct saving *s = data;
	CLEANUP(freep) char *path = file_join(s->config_dir, INSTALL_SNAPSHOT_KEYS);
	CLEANUP(buf_wipe) struct buf old = BUF_INIT(FILE_MAX);
	CLEANUP(secret_freep) char *cryptkey = NULL;
	CLEANUP(secret_freep) char *text = NULL;
	CLEANUP(freep) char *damaged = xasprintf("%s.damaged", path);
	int rc = snapshot_keys_read(path, &old, s->set, err);

	/* The file may be all that opens earlier backups, so one that can't be read is not overwritten. */
	if (rc == -EBADMSG)
		rc = file_rename(path, damaged, err);
	if (rc == 0 || rc == -ENOENT)
		rc = keyset_lock(s->set, NULL, &cryptkey, err);
	if (rc < 0)
		return rc;
	/* neither has characters that JSON must escape */
	text = xasprintf(
		"{\"collective\": \"%s\", \"cryptkey\": \"%s\"}\n", s->collective, cryptkey);
	if (text_eq(buf_cstr(&old), text))
		return 0;
	return file_replace(path, text, strlen(text), 0600, err);
}

static void saving_drop(void *data)
{
	struct saving *s = data;

	keyset_free(s->set);
	free(s->config_dir);
	free(s->collective);
	free(s);
}

static void snapshot_keys_on_saved(int rc, const char *why, void *arg)
{
	struct snapshot_keys *keys = arg;

	keys->job = NULL;
	if (rc < 0 && !keys->retry_at)
		log_warning("rekey", "cannot save the key for the secrets in backups: %s", why);
	keys->retry_at = rc < 0 ? loop_now(keys->loop) + RETRY : 0;
	if (rc < 0)
		keys->id[0] = '\0';
}

void snapshot_keys_update(
	struct snapshot_keys *keys, const char *config_dir, const struct bundle *bundle)
{
	char id[SEAL_KEY_ID_LEN + 1];
	struct keyset *set;
	struct saving *s;

	if (keys->job || loop_now(keys->loop) < keys->retry_at ||
		seal_key_id(bundle->key, id, NULL) < 0 || text_eq(id, keys->id) ||
		keyset_of_bundle(bundle, &set, NULL) < 0)
		return;
	memcpy(keys->id, id, sizeof(id));
	s = xmalloc(sizeof(*s));
	*s = (struct saving){xstrdup(config_dir), xstrdup(bundle->id), set};
	keys->job = worker_submit(
		keys->worker, saving_run, s, saving_drop, snapshot_keys_on_saved, keys);
}

struct snapshot_keys *snapshot_keys_new(struct loop *loop, struct worker *worker)
{
	struct snapshot_keys *keys = xcalloc(1, sizeof(*keys));

	keys->loop = loop;
	keys->worker = worker;
	return keys;
}

void snapshot_keys_free(struct snapshot_keys *keys)
{
	if (keys)
		worker_forget(keys->job);
	free(keys);
}

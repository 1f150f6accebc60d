#include "config.h"
#include "follow/master_key.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/enabled.h"
#include "cluster/publish.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "follow/hello.h"
#include "follow/ssh_key.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "model/keys.h"
#include "trust/seal.h"

#define REPLACED_FILE BRIDGE_MASTER_KEY_FILE ".replaced"
/* hardware.folder may be on a file server that does not answer. */
#define CHOICE_TIMEOUT (10 * USEC_PER_SEC)
/* Decrypting the record after each change of the database would cost more than the change. */
#define VERIFY_INTERVAL USEC_PER_SEC

/* The worker's. It has copies of everything, because it may outlive the member. */
struct choice {
	char *folder, *confluent; /* paths.config_dir, hardware.folder */
	json *keys;		  /* all different; this server's is the first */
	const char *own, *key;	  /* two of them; `key` is chosen, unless one opens SSH keys */
	const char *stored;	  /* the one in this member's record, or NULL */
};

struct master_key {
	struct master_key_config config;
	char *path; /* of this member's record */
	struct publish *publish;
	struct worker *worker; /* with `choice`, until it is made */
	struct choice *choice;
	bool begun;
	usec_t hold_until; /* a load waits for the choice */
	char *key;	   /* the chosen one */
	usec_t verified_until;
};

/* ---- the choice, on the worker thread ---- */

/* Returns the copy that c->keys has. */
static const char *choice_add(struct choice *c, const char *key)
{
	const json *it;

	json_foreach (it, c->keys) {
		if (text_eq(json_text(it), key))
			return json_text(it);
	}
	json_add_str(c->keys, key);
	return choice_add(c, key);
}

/* Returns how many SSH keys this passphrase opens. Sets *ret_all if no other can open more. */
static int choice_try(const struct choice *c, const char *key, bool *ret_all, struct err *err)
{
	static const char *const names[] = {"ssh/ca", "ssh/automation"};
	int opened = 0;

	*ret_all = true;
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEANUP(freep) char *path = file_join(c->confluent, names[i]);
		int rc = access(path, R_OK) == 0 ? 0 : -errno;

		if (rc == -ENOENT)
			continue;
		if (rc == 0)
			rc = ssh_key_open(path, key);
		if (rc == 0)
			opened++;
		else if (rc == -EKEYREJECTED)
			*ret_all = false;
		else
			return err_set(
				err, rc, SSH_KEYGEN " cannot check %s: %s", path, strerror(-rc));
	}
	return opened;
}

static int choice_write(const struct choice *c, const char *name, const char *key, struct err *err)
{
	CLEANUP(freep) char *path = file_join(c->folder, name);
	CLEANUP(secret_freep) char *line = xasprintf("%s\n", key);

	return file_replace(path, line, strlen(line), 0600, err);
}

static int choice_run(void *data, struct err *err)
{
	struct choice *c = data;
	CLEANUP(secret_freep) char *replaced = NULL;
	const json *it;
	bool all = false;
	int most = 0, rc;

	if (hello_read_key(&replaced, c->folder, REPLACED_FILE, NULL) == 0)
		choice_add(c, replaced);
	/* An administrator has retired the stored key. */
	if (replaced && text_eq(c->stored, replaced))
		c->key = c->own;
	json_foreach (it, c->keys) {
		rc = choice_try(c, json_text(it), &all, err);
		if (rc < 0)
			return rc;
		if (rc > most) {
			most = rc;
			c->key = json_text(it);
		}
		if (all)
			break;
	}
	if (c->key == c->own)
		return 0;
	rc = choice_write(c, REPLACED_FILE, c->own, err);
	return rc < 0 ? rc : choice_write(c, BRIDGE_MASTER_KEY_FILE, c->key, err);
}

static void choice_free(void *data)
{
	struct choice *c = data;

	free(c->folder);
	free(c->confluent);
	json_wipe(c->keys);
	free(c);
}

/* ---- the records ---- */

struct records {
	const struct master_key *mk;
	struct choice *choice; /* gets all keys; NULL: only this member's is wanted */
	char *stored;	       /* this member's; secret */
	const char *oldest;    /* in `choice` */
	int64_t oldest_revision;
};

/* A record that can't be opened counts as missing, so its member writes it again. */
static void records_on_key(const struct store_kv *kv, void *arg)
{
	struct records *r = arg;
	CLEANUP(secret_freep) char *key = NULL;
	const char *added;
	size_t len;

	if (seal_open(r->mk->config.rt->identity->bundle, kv->key, kv->value, kv->value_len, &key,
		    &len, NULL) < 0)
		return;
	added = r->choice ? choice_add(r->choice, key) : NULL;
	if (!r->oldest || kv->create_revision < r->oldest_revision) {
		r->oldest = added;
		r->oldest_revision = kv->create_revision;
	}
	if (text_eq(kv->key, r->mk->path))
		r->stored = TAKE(key);
}

static void master_key_store(struct master_key *mk)
{
	usec_t now = loop_now(mk->config.rt->loop);
	const struct store_kv *kv = replica_get(member_replica(mk->config.member), mk->path);
	struct records records = {.mk = mk};
	CLEANUP(freep) char *sealed = NULL;

	if (now < mk->verified_until)
		return;
	if (kv)
		records_on_key(kv, &records);
	if (text_eq(records.stored, mk->key))
		mk->verified_until = now + VERIFY_INTERVAL;
	else if (publish_is_seen(mk->publish) &&
		 seal_value(mk->config.rt->identity->bundle, mk->path, mk->key, strlen(mk->key),
			 &sealed, NULL) == 0)
		publish_set(mk->publish, sealed, false);
	secret_free(records.stored);
}

/* After an error nothing is stored: the record may have the only key that opens the SSH keys. */
static void master_key_on_chosen(int rc, const char *why, void *arg)
{
	struct master_key *mk = arg;
	const struct choice *c = TAKE(mk->choice);
	bool replaced = rc == 0 && c->key != c->own;

	if (rc == 0)
		mk->key = xstrdup(c->key);
	else
		log_warning("hardware",
			"confluent keeps its master key, which is not stored in the collective: "
			"%s; correct that, and restart collectived",
			why);
	if (replaced)
		log_info("hardware",
			"confluent gets a new master key; the previous key is kept as "
			"%s/" REPLACED_FILE,
			c->folder);
	mk->config.chosen(replaced, mk->config.arg);
	worker_abandon(TAKE(mk->worker));
}

static void master_key_choose(struct master_key *mk, const char *own, bool in_use)
{
	struct choice *c = xcalloc(1, sizeof(*c));
	struct records records = {.mk = mk, .choice = c};

	c->folder = xstrdup(mk->config.rt->conf->paths.config_dir);
	c->confluent = xstrdup(mk->config.rt->conf->hardware.folder);
	c->keys = json_new_array();
	c->key = c->own = choice_add(c, own);
	replica_each_below(
		member_replica(mk->config.member), KEY_MASTERKEYS, records_on_key, &records);
	if (records.stored)
		c->key = c->stored = choice_add(c, records.stored);
	else if (records.oldest && !in_use)
		c->key = records.oldest;
	secret_free(records.stored);
	mk->begun = true;
	mk->hold_until = in_use ? 0 : loop_now(mk->config.rt->loop) + CHOICE_TIMEOUT;
	mk->choice = c;
	worker_submit(mk->worker, choice_run, c, choice_free, master_key_on_chosen, mk);
}

bool master_key_poll(struct master_key *mk, const char *own, bool in_use)
{
	/* without a thread the next call tries again */
	if (!mk->begun && worker_new(&mk->worker, mk->config.rt->loop, NULL) == 0)
		master_key_choose(mk, own, in_use);
	if (mk->key)
		master_key_store(mk);
	return mk->choice && loop_now(mk->config.rt->loop) < mk->hold_until;
}

struct master_key *master_key_new(const struct master_key_config *config)
{
	struct master_key *mk = xcalloc(1, sizeof(*mk));

	mk->config = *config;
	mk->path = xasprintf(KEY_MASTERKEYS "%s", config->rt->identity->name);
	mk->publish = publish_new(&(struct publish_config){
		.loop = config->rt->loop, .member = config->member, .path = mk->path});
	return mk;
}

void master_key_free(struct master_key *mk)
{
	if (mk->worker)
		worker_abandon(mk->worker);
	publish_free(mk->publish);
	secret_free(mk->key);
	free(mk->path);
	free(mk);
}

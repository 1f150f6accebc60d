/*
 * dump: sends all nodes and groups as JSON, and the keys that open their secrets. `collective dump` writes the
 * files of a backup from that.
 *
 *     {"operation":"dump","redact":false,"keys":"password"|"unencrypted"|"confluent"|"none","password":TEXT,
 *      "without_quorum":false,"parts":false,"nodes":[NAME,…]|null,"standalone":false,"cryptkey":TEXT}
 *     {"begin":{"revision":R,"members":{…},"keys":{…}|null}}
 *     {"group":NAME,"entry":{…}} {"node":NAME,"entry":{…}}    replaces an earlier entry of the same name
 *     {"group":NAME,"entry":null} {"node":NAME,"entry":null}  deletes an earlier entry
 *     {"part":{…}}                                            with "parts": attributes of the next entry, if it is large
 *     {"usergroup":NAME,"entry":{…}} {"user":NAME,"entry":{…}}    a secret is {"cryptvalue":TEXT}, as that of a node
 *     {"end":{"revision":R,"odd":N,"uuid":TEXT|null,"notes":[TEXT,…]}}
 *
 * "standalone" is for `hardware disable`: the nodes are changed as plan/standalone.h decides, and "notes" says how. "cryptkey"
 * is the master key of a confluent that is fed, which the agent does not have.
 *
 * The happy path: the keys are encrypted with the password, on the worker thread. Then all objects are sent, in
 * slices of a few milliseconds and as fast as the client reads. The database may change meanwhile. So further passes
 * compare the objects that were touched since with what was sent, and send again those that differ, until none is left.
 * What the client has then is the database at one revision.
 *
 * Failures: the command fails if the member has no quorum, or if its copy is not current and stops catching
 * up. "without_quorum" sends the copy as it is then: when etcd is lost for good or was emptied, nothing
 * else is left. The command also fails if the collective key is changed meanwhile, because the client already has the
 * old keys.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "accounts/accounts.h"
#include "api/server.h"
#include "backup/dump_entry.h"
#include "backup/profiles.h"
#include "base/b64.h"
#include "base/bitset.h"
#include "base/err.h"
#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "bridge/enabled.h"
#include "command/command.h"
#include "command/env.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "database/database.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "model/account_rules.h"
#include "model/db.h"
#include "model/keys.h"
#include "plan/standalone.h"
#include "trust/confluent_keys.h"
#include "trust/hashed.h"
#include "trust/keyset.h"
#include "trust/seal.h"
#include "wire/json.h"

/* The first pass takes as long as the nodes and the client need. The dump fails after this time and so many more. */
#define TIME_LIMIT   (120 * USEC_PER_SEC)
#define PASSES_LEAST 10
/* The longest entry in one frame: JSON may take twice as many bytes. */
#define ENTRY_MAX ((size_t)7 << 20)

/* A node or group as it was last sent. */
struct sent {
	char *name;	      /* NULL: nothing was sent under this number */
	uint64_t fingerprint; /* of its keys and their revisions */
};

/* By the numbers that the database gives to objects. */
struct sent_list {
	struct sent *at;
	size_t n;
	struct bitset pending; /* all others are in the database as they were sent */
};

/* The work of the worker thread: encrypting the keys. */
struct locking {
	struct keyset *keys;
	char *password; /* NULL: unencrypted; secret */
	char *text;	/* secret where there is no password */
};

/* The texts point into the message. */
struct dump_options {
	bool redact, without_quorum, parts, standalone;
	const char *keys, *password, *cryptkey;
	const json *nodes; /* the only ones that are sent; NULL: all */
};

struct dump {
	struct command *cmd;
	struct dump_options options;
	bool old; /* the copy is sent although it can't be current */
	struct worker_job *job;
	struct locking *locking;
	struct confluent_keys *confluent; /* NULL: the backup is for a collective */
	char *confluent_key;		  /* the "cryptkey" of its keys.json; secret */
	char key_id[SEAL_KEY_ID_LEN + 1];
	struct sent_list groups, nodes;
	struct db_cursor cursor;
	struct bitset chosen; /* the numbers of options.nodes */
	bool in_nodes;	      /* this pass has reached the nodes; false: it is at the groups */
	uint32_t at;	      /* the next number */
	unsigned passes;      /* that have ended */
	usec_t deadline;      /* set by the first of them */
	json *large;	      /* an entry that is being sent in parts; NULL: none */
	const char *large_name;
	const json *part; /* the next one */
};

/* ---- arguments ---- */

[[nodiscard]] static int dump_options_parse(
	const json *message, struct dump_options *ret, struct err *err)
{
	int rc = json_bool_or(message, "redact", false, &ret->redact, err);

	if (rc == 0)
		rc = json_bool_or(message, "without_quorum", false, &ret->without_quorum, err);
	if (rc == 0)
		rc = json_bool_or(message, "parts", false, &ret->parts, err);
	if (rc == 0)
		rc = json_str_or(message, "keys", "none", &ret->keys, err);
	if (rc == 0)
		rc = json_str_or(message, "password", NULL, &ret->password, err);
	if (rc == 0)
		rc = json_bool_or(message, "standalone", false, &ret->standalone, err);
	if (rc == 0)
		rc = json_str_or(message, "cryptkey", NULL, &ret->cryptkey, err);
	if (rc < 0)
		return rc;
	if (!text_eq(ret->keys, "none") && !text_eq(ret->keys, "unencrypted") &&
		!text_eq(ret->keys, "password") && !text_eq(ret->keys, "confluent"))
		return err_set(err, -EINVAL,
			"'keys' must be \"password\", \"unencrypted\", \"none\" or \"confluent\"");
	if (text_eq(ret->keys, "password") != (ret->password != NULL))
		return err_set(
			err, -EINVAL, "'password' and \"keys\":\"password\" must be used together");
	if ((ret->standalone || ret->cryptkey) && !text_eq(ret->keys, "confluent"))
		return err_set(
			err, -EINVAL, "'standalone' and 'cryptkey' need \"keys\":\"confluent\"");
	ret->nodes = json_at(message, "nodes");
	if (ret->nodes && !json_is_array(ret->nodes))
		return err_set(err, -EINVAL, "'nodes' must be a list of names");
	if (ret->redact && !text_eq(ret->keys, "none"))
		return err_set(err, -EINVAL, "a redacted dump has no keys");
	return 0;
}

/* ---- confluent's format ---- */

/*
 * Turns the entries of a backup into those that `confluentdbutil restore` reads.
 *
 * That command replaces confluent's master key with the one of the backup. The master key is the passphrase of the
 * SSH CA, so the secrets are encrypted with that of this server's confluent if the agent has it, else with a new one.
 */

#define KEY_FILE_MAX 256

/* In base64; new. */
static int master_key(const struct conf *conf, char **ret, struct err *err)
{
	CLEANUP(freep) char *path = file_join(conf->paths.config_dir, BRIDGE_MASTER_KEY_FILE);
	CLEANUP(buf_wipe) struct buf file = BUF_INIT(KEY_FILE_MAX);
	unsigned char key[KDF_KEY_LEN];
	int rc = file_read(path, &file, err);
	size_t len = file.len;
	const char *line = text_trim(buf_cstr(&file), &len);

	if (rc == 0)
		*ret = xstrndup(line, len);
	if (rc != -ENOENT)
		return rc;
	random_bytes(key, sizeof(key));
	*ret = b64_encode(key, sizeof(key));
	mem_wipe(key, sizeof(key));
	return 0;
}

/* Sets dump->confluent and dump->confluent_key. */
static int dump_confluent_keys(struct dump *dump, struct err *err)
{
	const struct conf *conf = dump->cmd->env->rt->conf;
	CLEANUP(secret_freep) char *key = NULL;
	int rc;

	if (dump->options.cryptkey) {
		dump->confluent_key = xstrdup(dump->options.cryptkey);
		rc = confluent_keys_unlock(dump->confluent_key, NULL, NULL, &dump->confluent, NULL);
		return rc < 0 ? err_set(err, rc, "'cryptkey' is not an unencrypted master key") : 0;
	}
	rc = master_key(conf, &key, err);
	if (rc < 0)
		return rc;
	dump->confluent_key = xasprintf("*unencrypted:%s", key);
	rc = confluent_keys_unlock(dump->confluent_key, NULL, NULL, &dump->confluent, NULL);
	if (rc < 0)
		return err_set(err, rc,
			"%s/" BRIDGE_MASTER_KEY_FILE " does not contain a base64 key",
			conf->paths.config_dir);
	return 0;
}

static int convert_secret(const struct dump *dump, const char *key, json *item, struct err *err)
{
	const char *sealed = json_text(json_get(item, "cryptvalue"));
	CLEANUP(secret_freep) char *clear = NULL;
	CLEANUP(freep) char *text = NULL;
	const struct bundle *bundle = dump->cmd->env->rt->identity->bundle;
	size_t len = 0;
	int rc = *sealed ? seal_open(bundle, key, sealed, strlen(sealed), &clear, &len, err) : 0;

	if (rc == 0)
		rc = confluent_keys_seal(dump->confluent, clear ? clear : "", len, &text, err);
	if (rc < 0)
		return err_wrap(err, rc, "%s (set it again, or clear it)", key);
	json_replace_str(item, "cryptvalue", text);
	return 0;
}

/* Replaces *entry, which is that of a node or group (backup/dump_entry.h). On an error it stays. */
[[nodiscard]] static int dump_confluent_convert(
	const struct dump *dump, bool node, const char *name, json **entry, struct err *err)
{
	CLEANUP(json_freep) json *converted = json_new_object();
	const json *it;

	json_foreach (it, *entry) {
		const char *attribute = json_name(it), *hash = json_text(json_get(it, "hashvalue"));
		bool empty = hash && !*hash;
		json *item =
			json_set(converted, attribute, empty ? json_new_object() : json_clone(it));

		if (hash && !empty && hashed_for_grub(attribute))
			json_set_str(item, "grubhashvalue", hash);
		if (json_get(it, "cryptvalue")) {
			CLEANUP(freep)
			char *key = xasprintf(
				"%s%s/%s", node ? KEY_NODES : KEY_GROUPS, name, attribute);
			int rc = convert_secret(dump, key, item, err);

			if (rc < 0)
				return rc;
		}
	}
	json_free(*entry);
	*entry = TAKE(converted);
	return 0;
}

/* ---- a confluent that leaves ---- */

/* Returns NULL for any other dump. `members` must outlive the result. */
static struct standalone *dump_standalone_new(
	const struct dump *dump, const struct db *db, const char *members[ROSTER_MAX])
{
	const struct command_env *env = dump->cmd->env;
	struct standalone_config config = {.self = env->rt->identity->name,
		.members = members,
		.stale = dump->old,
		.is_diskless = profiles_is_diskless,
		.arg = env};

	if (!dump->options.standalone)
		return NULL;
	config.n_members = command_members(dump->cmd, members);
	return standalone_new(db, &config);
}

/* The changes may depend on a group, which the node's own fingerprint does not cover. */
static uint64_t changes_fingerprint(const struct standalone_change *changes, size_t n)
{
	static const struct hash_key key = {1, 2};
	uint64_t fingerprint = 0;

	for (size_t i = 0; i < n; i++) {
		CLEANUP(freep)
		char *text = xasprintf(
			"%s=%s", changes[i].attribute, changes[i].value ? changes[i].value : "-");

		fingerprint += hash_bytes(&key, text, strlen(text));
	}
	return fingerprint;
}

static void changes_apply(const struct standalone_change *changes, size_t n, json *entry)
{
	for (size_t i = 0; i < n; i++) {
		const char *attribute = changes[i].attribute;
		const char *form = text_starts(attribute, "secret.") ? "cryptvalue" : "value";

		json_remove(entry, attribute);
		if (changes[i].value)
			json_set(entry, attribute,
				json_new_object_with(form, json_new_str(changes[i].value)));
	}
}

static void dump_on_note(const char *line, void *arg)
{
	json_add_str(arg, line);
}

/* ---- the dump ---- */

static void dump_list_done(struct sent_list *list)
{
	for (size_t i = 0; i < list->n; i++)
		free(list->at[i].name);
	free(list->at);
	bitset_done(&list->pending);
}

static void dump_done(void *work)
{
	struct dump *dump = work;

	worker_forget(dump->job);
	json_free(dump->large);
	secret_free(dump->confluent_key);
	confluent_keys_free(dump->confluent);
	dump_list_done(&dump->groups);
	dump_list_done(&dump->nodes);
	bitset_done(&dump->chosen);
}

/* ---- checks ---- */

/* command_current_db() with an error for backups, or the copy as it is. */
static const struct db *dump_db(const struct dump *dump, struct err *err)
{
	char shown[NUM_DURATION_MAX];
	const struct db *db;
	usec_t age;

	if (dump->old)
		return command_db(dump->cmd, err);
	db = command_current_db(dump->cmd->env, &age, err);
	if (age > 0)
		err_set(err, -EAGAIN,
			"this member's cache of the database is not current%s%s: a backup could "
			"differ from etcd; try again, or use another member; --without-quorum "
			"saves the cache as it is",
			age == USEC_NEVER ? "" : ", and has been stale for ",
			age == USEC_NEVER ? "" : num_format_duration(age, shown));
	return db;
}

/* ---- one object ---- */

static struct sent_list *dump_list(struct dump *dump)
{
	return dump->in_nodes ? &dump->nodes : &dump->groups;
}

static struct sent *sent_at(struct sent_list *list, uint32_t number)
{
	if (number >= list->n) {
		size_t n = (size_t)number + number / 2 + 64;

		list->at = xrealloc(list->at, n, sizeof(*list->at));
		memset(list->at + list->n, 0, (n - list->n) * sizeof(*list->at));
		list->n = n;
	}
	return &list->at[number];
}

static void dump_send(struct dump *dump, bool node, const char *name, json *entry)
{
	json *frame = json_new_object();

	json_set_str(frame, node ? "node" : "group", name);
	json_set(frame, "entry", entry ? entry : json_new_null());
	api_request_reply(dump->cmd->req, frame);
}

/* Sends the next attribute of the large entry, and after the last one its name. */
static void dump_send_part(struct dump *dump)
{
	json *part;

	if (!dump->part) {
		dump_send(dump, dump->in_nodes, dump->large_name, json_new_object());
		json_free(TAKE(dump->large));
		return;
	}
	part = json_new_object();
	json_set(part, json_name(dump->part), json_clone(dump->part));
	command_send(dump->cmd, "part", part);
	dump->part = json_next(dump->part);
}

/* True: the number is that of an object that belongs into the dump. */
static bool dump_wants(const struct dump *dump, const struct db *db, uint32_t number)
{
	if (!dump->in_nodes)
		return db_group_exists(db, number);
	return bitset_has(dump->options.nodes ? &dump->chosen : db_nodes(db), number);
}

/* True: the object that has this name now was sent under its present number. */
static bool dump_has_sent(struct dump *dump, const struct db *db, const char *name)
{
	const struct sent_list *list = dump_list(dump);
	uint32_t number;

	return (dump->in_nodes ? db_node_find : db_group_find)(db, name, &number) &&
	       number < list->n && text_eq(list->at[number].name, name);
}

/* Sends the object of this number, if it has changed since it was sent. If the number belonged to another object, sends
 * the deletion of that one, unless its name was sent anew. */
static int dump_object(struct dump *dump, const struct db *db, struct standalone *standalone,
	uint32_t number, struct err *err)
{
	bool node = dump->in_nodes, exists = dump_wants(dump, db, number);
	struct sent *sent = sent_at(dump_list(dump), number);
	const char *name = !exists ? NULL
			   : node  ? db_node_name(db, number)
				   : db_group_name(db, number);
	uint64_t fingerprint = exists ? dump_entry_fingerprint(db, node, name, number) : 0;
	struct standalone_change changes[STANDALONE_CHANGES_MAX];
	size_t bytes, n_changes = 0;
	CLEANUP(json_freep) json *entry = NULL;

	if (standalone && node && exists) {
		n_changes = standalone_node(standalone, number, changes);
		fingerprint += changes_fingerprint(changes, n_changes);
	}
	if (exists && sent->name && sent->fingerprint == fingerprint && text_eq(sent->name, name))
		return 0;
	if (sent->name && !text_eq(sent->name, name) && !dump_has_sent(dump, db, sent->name))
		dump_send(dump, node, sent->name, NULL);
	free(TAKE(sent->name));
	if (!exists)
		return 0;
	entry = node ? dump_entry_node(db, number, dump->options.redact, &bytes)
		     : dump_entry_group(db, number, dump->options.redact, &bytes);
	if (bytes > ENTRY_MAX && !dump->options.parts)
		return err_set(err, -EMSGSIZE,
			"%s %s holds more than the %zu MiB that this client can accept",
			node ? "node" : "group", name, ENTRY_MAX >> 20);
	if (n_changes > 0)
		changes_apply(changes, n_changes, entry);
	if (dump->confluent && dump_confluent_convert(dump, node, name, &entry, err) < 0)
		return -EIO;
	sent->name = xstrdup(name);
	sent->fingerprint = fingerprint;
	if (bytes > ENTRY_MAX) {
		dump->large = TAKE(entry);
		dump->large_name = sent->name;
		dump->part = json_first(dump->large);
	} else {
		dump_send(dump, node, name, TAKE(entry));
	}
	return 0;
}

/* ---- slices ---- */

/* Encrypts a secret of an account with the keys of the backup. A list or an object becomes its text. */
static int dump_seal_secret(
	const struct dump *dump, const char *label, const json *value, char **ret, struct err *err)
{
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(ACCOUNT_TEXT_MAX);
	int rc = json_text(value) ? buf_str(&text, json_text(value)) : json_print(value, &text);

	if (rc < 0)
		return err_errno(err, rc, "cannot encrypt %s", json_name(value));
	if (dump->confluent)
		return confluent_keys_seal(dump->confluent, buf_cstr(&text), text.len, ret, err);
	return seal_value(
		dump->cmd->env->rt->identity->bundle, label, buf_cstr(&text), text.len, ret, err);
}

/* Returns NULL after an error. */
static json *dump_account_entry(
	const struct dump *dump, enum account_kind kind, const json *record, struct err *err)
{
	CLEANUP(json_wipep) json *entry = json_new_object();
	const json *it;

	json_foreach (it, record) {
		const char *name = json_name(it);
		CLEANUP(freep) char *label = NULL;
		CLEANUP(freep) char *sealed = NULL;

		if (!account_attribute_is_secret(name) ||
			(text_starts(name, "crypted.") && json_get(it, "hashvalue"))) {
			json_set(entry, name, json_clone(it));
			continue;
		}
		label = account_secret_label(kind, json_name(record), name);
		if (dump_seal_secret(dump, label, it, &sealed, err) < 0)
			return NULL;
		json_set(entry, name, json_new_object_with("cryptvalue", json_new_str(sealed)));
	}
	return TAKE(entry);
}

/* They are few, and sent at once, when the nodes are known to be of the same revision. */
static int dump_accounts(
	const struct dump *dump, const json *view, enum account_kind kind, struct err *err)
{
	const json *it;

	json_foreach (it, json_get(view, account_area(kind))) {
		json *entry = dump->options.redact ? account_redact(it)
						   : dump_account_entry(dump, kind, it, err);
		json *frame;

		if (!entry)
			return -EIO;
		frame = json_new_object();
		json_set_str(frame, account_noun(kind), json_name(it));
		json_set(frame, "entry", entry);
		api_request_reply(dump->cmd->req, frame);
	}
	return 0;
}

static void dump_finish(struct dump *dump, const struct db *db)
{
	struct command *cmd = dump->cmd;
	struct err err = {""};
	json *frame, *end;
	size_t unreadable;
	CLEANUP(json_wipep)
	json *view = accounts_view(database_accounts(cmd->env->database), &unreadable);
	const char *members[ROSTER_MAX];
	CLEANUP(standalone_freep)
	struct standalone *standalone = dump_standalone_new(dump, db, members);

	if (dump_accounts(dump, view, ACCOUNT_GROUP, &err) < 0 ||
		dump_accounts(dump, view, ACCOUNT_USER, &err) < 0) {
		command_fail(cmd, err.text);
		return;
	}
	frame = json_new_object();
	end = json_set(frame, "end", json_new_object());
	if (standalone)
		standalone_each_note(
			standalone, dump_on_note, json_set(end, "notes", json_new_array()));
	json_set_i64(end, "revision", db_revision(db));
	json_set_number(end, "odd", (int64_t)(db_invalid(db) + unreadable));
	json_set_str(end, "uuid", json_text(json_get(view, "uuid")));
	command_stale(cmd, end);
	command_reply(cmd, frame);
}

/* False: the collective key is not the one whose keys were sent. */
static bool dump_check_key(const struct dump *dump, struct err *err)
{
	char id[SEAL_KEY_ID_LEN + 1];

	if (seal_key_id(dump->cmd->env->rt->identity->bundle->key, id, err) < 0)
		return false;
	if (text_eq(id, dump->key_id))
		return true;
	err_set(err, -EAGAIN, "the collective key changed during the dump: try again");
	return false;
}

/* The numbers that were sent belong to other objects now, or to none. */
static void sent_list_doubt(struct sent_list *list)
{
	for (uint32_t number = 0; number < list->n; number++) {
		if (list->at[number].name)
			bitset_add(&list->pending, number);
	}
}

static void dump_note_changes(struct dump *dump, const struct db *db)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	const json *it;

	if (db_touched(db, &dump->cursor, &nodes, &dump->groups.pending)) {
		sent_list_doubt(&dump->groups);
		sent_list_doubt(&dump->nodes);
	} else if (bitset_empty(&nodes)) {
		return;
	}
	bitset_unite(&dump->nodes.pending, &nodes);
	bitset_reset(&dump->chosen);
	json_foreach (it, dump->options.nodes) {
		uint32_t node;

		if (json_text(it) && db_node_find(db, json_text(it), &node))
			bitset_add(&dump->chosen, node);
	}
}

/* Call it after the last group and after the last node. True: the client has the database as it is now. */
static bool dump_pass_ended(struct dump *dump)
{
	if (bitset_empty(&dump->groups.pending) && bitset_empty(&dump->nodes.pending))
		return true;
	if (dump->in_nodes && dump->passes++ == 0)
		dump->deadline = loop_now(dump->cmd->env->rt->loop) + TIME_LIMIT;
	dump->in_nodes = !dump->in_nodes;
	dump->at = 0;
	return false;
}

static void dump_step(struct command *cmd);

/* 0: everything was sent. -EAGAIN: it continues later. */
static int dump_slice(struct dump *dump, const struct db *db, struct err *err)
{
	struct loop *loop = dump->cmd->env->rt->loop;
	const char *members[ROSTER_MAX];
	CLEANUP(standalone_freep)
	struct standalone *standalone = dump_standalone_new(dump, db, members);

	dump_note_changes(dump, db);
	for (usec_t until = loop_now(loop) + COMMAND_SLICE; loop_now(loop) < until;) {
		struct bitset *pending = &dump_list(dump)->pending;
		uint32_t number;
		int rc;

		if (command_congested(dump->cmd, dump_step))
			return -EAGAIN;
		if (dump->large) {
			dump_send_part(dump);
			continue;
		}
		if (!bitset_next(pending, dump->at, &number)) {
			if (dump_pass_ended(dump))
				return 0;
			continue;
		}
		rc = dump_object(dump, db, standalone, number, err);
		if (rc < 0)
			return rc;
		bitset_remove(pending, number);
		dump->at = number + 1;
	}
	command_later(dump->cmd, dump_step);
	return -EAGAIN;
}

static void dump_step(struct command *cmd)
{
	struct dump *dump = cmd->work;
	struct err err = {""};
	const struct db *db = dump_db(dump, &err);
	int rc = -EIO;

	if (!dump->old && command_awaits_current(cmd, dump_step))
		return;
	if (db && dump_check_key(dump, &err)) {
		rc = dump_slice(dump, db, &err);
		if (rc == -EAGAIN && dump->passes > PASSES_LEAST &&
			loop_now(cmd->env->rt->loop) > dump->deadline)
			rc = err_set(&err, -ETIMEDOUT,
				"the database changes faster than it can be read: try again when "
				"it is less busy");
	}
	if (rc == 0)
		dump_finish(dump, db);
	else if (rc != -EAGAIN)
		command_fail(cmd, err.text);
}

/* ---- the beginning ---- */

/* cryptkey NULL: the backup has no keys. */
static void dump_begin(struct dump *dump, const char *cryptkey)
{
	const struct command_env *env = dump->cmd->env;
	struct err err = {""};
	const struct db *db = dump_db(dump, &err);
	json *head, *keys;

	if (!db || !dump_check_key(dump, &err)) {
		command_fail(dump->cmd, err.text);
		return;
	}
	head = json_new_object();
	json_set_i64(head, "revision", db_revision(db));
	json_set(head, "members",
		dump_entry_members(member_replica(env->parts->member), env->rt->identity->bundle));
	if (cryptkey) {
		keys = json_set(head, "keys", json_new_object());
		if (!dump->confluent) {
			json_set_str(keys, "collective", env->rt->identity->bundle->id);
			json_add_str(json_set(keys, "key_ids", json_new_array()), dump->key_id);
		}
		json_set_str(keys, "cryptkey", cryptkey);
	} else {
		json_set_null(head, "keys");
	}
	command_send(dump->cmd, "begin", head);
	command_later(dump->cmd, dump_step);
}

static int dump_lock_run(void *data, struct err *err)
{
	struct locking *locking = data;

	return keyset_lock(locking->keys, locking->password, &locking->text, err);
}

static void dump_lock_drop(void *data)
{
	struct locking *locking = data;

	keyset_free(locking->keys);
	secret_free(locking->password);
	secret_free(locking->text);
	free(locking);
}

static void dump_on_locked(int rc, const char *why, void *arg)
{
	struct dump *dump = arg;

	dump->job = NULL;
	if (rc < 0)
		command_fail(dump->cmd, why);
	else
		dump_begin(dump, dump->locking->text);
}

static int dump_lock_keys(struct dump *dump, const char *password, struct err *err)
{
	const struct command_env *env = dump->cmd->env;
	struct keyset *keys;
	int rc = keyset_of_bundle(env->rt->identity->bundle, &keys, err);

	if (rc < 0)
		return rc;
	dump->locking = xcalloc(1, sizeof(*dump->locking));
	*dump->locking = (struct locking){.keys = keys, .password = xstrdup_null(password)};
	dump->job = worker_submit(env->rt->worker, dump_lock_run, dump->locking, dump_lock_drop,
		dump_on_locked, dump);
	return 0;
}

/* ---- the command ---- */

static void dump_on_profiles(struct command *cmd)
{
	struct dump *dump = cmd->work;

	dump_begin(dump, dump->confluent_key);
}

static void dump_go(struct command *cmd)
{
	const struct command_env *env = cmd->env;
	struct dump *dump = cmd->work;
	const struct dump_options *options = &dump->options;
	struct err err = {""};
	usec_t age;
	int rc;

	dump->old = options->without_quorum && env->parts->member &&
		    !command_current_db(env, &age, NULL);
	if (!dump_db(dump, &err)) {
		command_fail(cmd, err.text);
		return;
	}
	if (!options->redact && member_removed(env->parts->member) &&
		!member_erased(env->parts->member)) {
		command_failf(cmd,
			"secrets are not available on this member (--redact omits them): %s",
			member_removed(env->parts->member));
		return;
	}
	rc = seal_key_id(env->rt->identity->bundle->key, dump->key_id, &err);
	if (rc == 0 && text_eq(options->keys, "confluent"))
		rc = dump_confluent_keys(dump, &err);
	else if (rc == 0 && !text_eq(options->keys, "none"))
		rc = dump_lock_keys(dump, options->password, &err);
	if (rc < 0)
		command_fail(cmd, err.text);
	else if (options->standalone)
		profiles_await(cmd, dump_on_profiles);
	else if (!dump->job)
		dump_begin(dump, dump->confluent_key);
}

/* Other operations answer from an old copy and say so; a backup waits for a current one. */
static void dump_readable(struct command *cmd)
{
	const struct member *member = cmd->env->parts->member;

	/* the cache of a removed member follows etcd no more */
	if (member && member_removed(member))
		dump_go(cmd);
	else
		command_when_current(cmd, dump_go);
}

void command_dump(struct command *cmd, const json *message)
{
	struct dump *dump = command_work(cmd, sizeof(*dump), dump_done);
	struct err err = {""};

	dump->cmd = cmd;
	cmd->ends_with_client = true;
	if (dump_options_parse(message, &dump->options, &err) < 0)
		command_fail(cmd, err.text);
	else
		command_when_readable(cmd, dump_readable);
}

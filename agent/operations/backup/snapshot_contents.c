/*
 * The file is read three times: for its checksum, for the prefixes of the collectives in it, and for the keys below one of
 * them.
 */
#include "config.h"
#include "backup/snapshot_contents.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "copy/other_keys.h"
#include "etcd/dbfile.h"
#include "io/clock.h"
#include "model/db.h"
#include "model/keys.h"
#include "peers/snapshot_list.h"

#define COLLECTIVES_MAX 64

/* ---- the file ---- */

static int source_advance(struct snapshot_source *source, size_t bytes, struct err *err)
{
	atomic_fetch_add(&source->bytes, bytes);
	return atomic_load(&source->stop) ? err_set(err, -ECANCELED, "it was cancelled") : 0;
}

static bool source_on_verified(size_t bytes, void *source)
{
	return source_advance(source, bytes, NULL) == 0;
}

static int source_check(struct snapshot_source *source, bool *ret_checksum, struct err *err)
{
	struct etcd_dbfile_info info;
	struct stat st;
	int rc;

	if (fstat(source->fd, &st) < 0 || !S_ISREG(st.st_mode))
		return err_set(err, -EINVAL, "it is not a regular file");
	rc = etcd_dbfile_info(source->fd, &info, err);
	if (rc < 0)
		return rc;
	*ret_checksum = st.st_size % SNAPSHOT_PAGE == SNAPSHOT_CHECKSUM;
	if (*ret_checksum)
		return snapshot_verify(source->fd, source_on_verified, source, err);
	return st.st_size % SNAPSHOT_PAGE ? err_set(err, -EBADMSG, "it is damaged (truncated)") : 0;
}

/* ---- which collective ---- */

struct found {
	char prefix[BUNDLE_PREFIX_MAX + 1];
	char id[BUNDLE_ID_MAX + 1];
};

struct collectives {
	struct snapshot_source *source;
	struct found at[COLLECTIVES_MAX];
	size_t n;
};

static void collectives_note(struct collectives *all, const struct etcd_kv *change, bool deleted)
{
	static const char end[] = "/" KEY_COLLECTIVE;
	size_t len = change->key_len, i = 0;
	struct found one;

	if (len < strlen(end) || len - strlen(KEY_COLLECTIVE) > BUNDLE_PREFIX_MAX ||
		memcmp(change->key + len - strlen(end), end, strlen(end)) != 0)
		return;
	snprintf(one.prefix, sizeof(one.prefix), "%.*s", (int)(len - strlen(KEY_COLLECTIVE)),
		change->key);
	while (i < all->n && !text_eq(all->at[i].prefix, one.prefix))
		i++;
	if (deleted && i < all->n)
		all->at[i] = all->at[--all->n];
	if (deleted || i == COLLECTIVES_MAX || !snapshot_collective_id(change, one.id))
		return;
	all->at[i] = one;
	all->n = MAX(all->n, i + 1);
}

static int collectives_on_event(const struct etcd_event *event, void *arg, struct err *err)
{
	struct collectives *all = arg;

	collectives_note(all, &event->kv, event->deleted);
	return source_advance(all->source, event->kv.key_len + event->kv.value_len, err);
}

/* NULL: err says why. */
static const struct found *collectives_choose(
	const struct collectives *all, const char *prefix, const char *own, struct err *err)
{
	CLEANUP(buf_done) struct buf list = BUF_INIT(256);
	char shown[TEXT_PRINTABLE_MAX];

	for (size_t i = 0; i < all->n; i++) {
		const struct found *one = &all->at[i];

		if (prefix ? text_eq(one->prefix, prefix) : all->n == 1 || text_eq(one->id, own))
			return one;
		(void)buf_printf(&list, "%s%s", i ? ", " : "",
			text_printable(one->prefix, strlen(one->prefix), shown));
	}
	if (all->n == 0)
		err_set(err, 0, "it is a snapshot of an etcd that holds no collective");
	else
		err_set(err, 0, "it holds %s below %s: select one with --prefix",
			all->n == 1 ? "only the collective" : "collectives", buf_cstr(&list));
	return NULL;
}

/* ---- its keys ---- */

struct loading {
	struct snapshot_source *source;
	struct snapshot_contents *c;
	const char *prefix;
};

static int loading_take(
	struct snapshot_contents *c, const struct store_kv *kv, bool deleted, struct err *err)
{
	bool account = keys_has_flag(kv->key, kv->key_len, KEYS_ACCOUNT);
	bool ours = db_is_ours(kv->key, kv->key_len);

	/* A sum does not depend on the order of the keys. */
	if (ours || account)
		c->identity += hash_bytes(
			&(struct hash_key){.k0 = (uint64_t)kv->mod_revision}, kv->key, kv->key_len);
	if (ours && deleted)
		db_delete(c->db, kv->key, kv->key_len);
	else if (ours) /* the db counts the invalid ones */
		(void)db_put(c->db, kv->key, kv->key_len, kv->value, kv->value_len,
			kv->mod_revision, NULL);
	else if (account && deleted)
		other_keys_delete(c->accounts, kv->key, kv->key_len);
	else if (account && !other_keys_put(c->accounts, kv))
		return err_set(err, -E2BIG, "it has more users than a collective can have");
	return 0;
}

static int loading_on_event(const struct etcd_event *event, void *arg, struct err *err)
{
	const struct loading *l = arg;
	const char *key = text_after(event->kv.key, l->prefix);
	int rc = source_advance(l->source, event->kv.key_len + event->kv.value_len, err);
	struct store_kv kv = {.key = key,
		.value = event->kv.value,
		.value_len = event->kv.value_len,
		.mod_revision = event->kv.mod_revision};

	if (rc < 0 || !key)
		return rc;
	kv.key_len = event->kv.key_len - strlen(l->prefix);
	return loading_take(l->c, &kv, event->deleted, err);
}

static void contents_note_key(struct snapshot_contents *c, const char *text, size_t len)
{
	char id[SEAL_KEY_ID_LEN + 1];

	if (!seal_key_of(text, len, id) || c->n_key_ids == SNAPSHOT_KEY_IDS_MAX)
		return;
	for (size_t i = 0; i < c->n_key_ids; i++) {
		if (text_eq(c->key_ids[i], id))
			return;
	}
	memcpy(c->key_ids[c->n_key_ids++], id, sizeof(id));
}

static bool contents_on_value(const char *name UNUSED, const struct db_value *value, void *arg)
{
	if (value->kind == DB_HIDDEN)
		contents_note_key(arg, value->text, value->len);
	return true;
}

static void contents_on_account(const struct store_kv *kv, void *arg)
{
	contents_note_key(arg, kv->value, kv->value_len);
}

static int object_compare(const void *a, const void *b)
{
	const struct snapshot_object *x = a, *y = b;

	return strcmp(x->name, y->name);
}

static void contents_index(struct snapshot_contents *c)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	uint32_t node;

	c->n_groups = db_groups_sorted(c->db, &groups);
	c->objects = xcalloc(c->n_groups + db_node_count(c->db) + 1, sizeof(*c->objects));
	for (size_t i = 0; i < c->n_groups; i++) {
		c->objects[c->n++] =
			(struct snapshot_object){db_group_name(c->db, groups[i]), groups[i]};
		db_group_each(c->db, groups[i], contents_on_value, c);
	}
	bitset_foreach (node, db_nodes(c->db)) {
		c->objects[c->n++] = (struct snapshot_object){db_node_name(c->db, node), node};
		db_node_each(c->db, node, contents_on_value, c);
	}
	other_keys_each(c->accounts, "", contents_on_account, c);
	qsort(c->objects, c->n_groups, sizeof(*c->objects), object_compare);
	qsort(c->objects + c->n_groups, c->n - c->n_groups, sizeof(*c->objects), object_compare);
}

static int cache_on_key(const struct store_kv *kv, void *arg)
{
	const struct loading *l = arg;
	CLEANUP(freep) char *key = xstrndup(kv->key, kv->key_len);
	struct store_kv copy = *kv;
	int rc = source_advance(l->source, kv->key_len + kv->value_len, NULL);

	copy.key = key;
	fork_facts_add(&l->c->fork, kv);
	if (kv->create_revision != kv->mod_revision && db_is_ours(kv->key, kv->key_len))
		(void)db_put(l->c->created, kv->key, kv->key_len, kv->value, kv->value_len,
			kv->create_revision, NULL);
	return rc < 0 || strlen(key) != kv->key_len ? rc : loading_take(l->c, &copy, false, NULL);
}

/* A cache that a member has saved (copy/saved_cache.h) has one collective, and a checksum of its own. */
static int contents_read_cache(struct loading *l, struct err *err)
{
	int rc;

	l->c->created = db_new(random_u64());
	rc = store_load_saved(l->source->fd, cache_on_key, l, &l->c->mark, err);
	if (rc < 0)
		return rc;
	snprintf(l->c->collective, sizeof(l->c->collective), "%.*s", BUNDLE_ID_MAX,
		l->c->mark.collective_id);
	l->c->has_checksum = true;
	contents_index(l->c);
	return 0;
}

int snapshot_contents_read(
	struct snapshot_contents *ret, struct snapshot_source *source, struct err *err)
{
	CLEANUP(freep) struct collectives *all = NULL;
	struct loading loading = {.source = source, .c = ret};
	const struct found *chosen;
	int rc;

	*ret = (struct snapshot_contents){.db = db_new(random_u64()), .accounts = other_keys_new()};
	if (store_is_file(source->fd))
		return contents_read_cache(&loading, err);
	all = xcalloc(1, sizeof(*all));
	all->source = source;
	rc = source_check(source, &ret->has_checksum, err);
	if (rc == 0)
		rc = etcd_dbfile_each(source->fd, collectives_on_event, all, err);
	if (rc < 0)
		return rc;
	chosen = collectives_choose(all, source->prefix, source->own, err);
	if (!chosen)
		return -ENOENT;
	memcpy(ret->collective, chosen->id, sizeof(ret->collective));
	loading.prefix = chosen->prefix;
	rc = etcd_dbfile_each(source->fd, loading_on_event, &loading, err);
	if (rc == 0)
		contents_index(ret);
	return rc;
}

void snapshot_contents_done(struct snapshot_contents *c)
{
	db_free(c->db);
	db_free(c->created);
	other_keys_free(c->accounts);
	free(c->objects);
	*c = (struct snapshot_contents){.n = 0};
}

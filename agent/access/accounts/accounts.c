#include "config.h"
#include "accounts/accounts.h"

#include <errno.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "copy/replica.h"
#include "identity/identity.h"
#include "model/keys.h"
#include "record/user_secrets.h"
#include "trust/bundle.h"
#include "trust/seal.h"

struct accounts {
	const struct replica *replica;
	const struct identity *identity;
	uint64_t fingerprint; /* at the last accounts_version() */
	uint64_t version;
	json *site_roles;
	accounts_confluent_fn *confluent;
	void *confluent_arg;
};

struct accounts *accounts_new(void)
{
	return xcalloc(1, sizeof(struct accounts));
}

void accounts_free(struct accounts *accounts)
{
	if (accounts)
		json_free(accounts->site_roles);
	free(accounts);
}

void accounts_set_site_roles(struct accounts *accounts, json *names)
{
	json_free(accounts->site_roles);
	accounts->site_roles = names;
}

const json *accounts_site_roles(const struct accounts *accounts)
{
	return accounts->site_roles;
}

void accounts_set_confluent(struct accounts *accounts, accounts_confluent_fn *confluent, void *arg)
{
	accounts->confluent = confluent;
	accounts->confluent_arg = arg;
}

bool accounts_hash_latin1(const struct accounts *accounts)
{
	const char *version =
		accounts->confluent ? accounts->confluent(accounts->confluent_arg) : NULL;

	return version && text_starts(version, "3.");
}

void accounts_attach(
	struct accounts *accounts, const struct replica *replica, const struct identity *identity)
{
	accounts->replica = replica;
	accounts->identity = identity;
	accounts->version++;
}

static const char *accounts_folder(enum account_kind kind)
{
	return kind == ACCOUNT_USER ? KEY_USERS : KEY_USERGROUPS;
}

char *accounts_key(enum account_kind kind, const char *name)
{
	return xasprintf("%s%s", accounts_folder(kind), name);
}

static void accounts_each(const struct accounts *accounts, const char *beginning,
	void (*fn)(const struct store_kv *kv, void *arg), void *arg)
{
	if (accounts->replica)
		replica_each_below(accounts->replica, beginning, fn, arg);
}

/* ---- one key ---- */

/* Its mod_revision is 0 if there is none. */
static struct store_kv accounts_find(const struct accounts *accounts, const char *key)
{
	const struct store_kv *kv = accounts->replica ? replica_get(accounts->replica, key) : NULL;

	return kv ? *kv : (struct store_kv){.value = ""};
}

int accounts_get(const struct accounts *accounts, enum account_kind kind, const char *name,
	json **ret, int64_t *ret_revision, struct err *err)
{
	CLEANUP(freep) char *key = accounts_key(kind, name);
	CLEANUP(secret_freep) char *clear = NULL;
	struct store_kv kv = accounts_find(accounts, key);
	char shown[TEXT_PRINTABLE_MAX];
	size_t len;
	int rc;

	*ret_revision = kv.mod_revision;
	text_printable(name, strlen(name), shown);
	if (!kv.mod_revision)
		return err_set(err, -ENOENT, "Invalid %s %s", account_noun(kind), shown);
	rc = seal_open(accounts->identity->bundle, key, kv.value, kv.value_len, &clear, &len, err);
	if (rc == 0)
		rc = json_parse(clear, len, ret, err);
	if (rc == 0)
		return 0;
	return err_wrap(err, -EIO, "%s %s can't be read (delete it, and create it again)",
		account_noun(kind), shown);
}

int64_t accounts_revoked_at(const struct accounts *accounts, const char *user)
{
	CLEANUP(freep) char *key = user_secrets_revoked_key(user);

	return accounts_find(accounts, key).mod_revision;
}

void accounts_keep_secrets(const struct accounts *accounts, const char *user, json *record)
{
	CLEANUP(json_wipep) json *present = NULL;
	int64_t revision;

	if (accounts_get(accounts, ACCOUNT_USER, user, &present, &revision, NULL) == 0 ||
		accounts_revoked_at(accounts, user))
		user_secrets_keep(record, present);
}

const char *accounts_uuid(const struct accounts *accounts, int64_t *ret_revision)
{
	struct store_kv kv = accounts_find(accounts, KEY_UUID);

	if (ret_revision)
		*ret_revision = kv.mod_revision;
	return account_uuid_valid(kv.value) ? kv.value : NULL;
}

/* ---- all keys ---- */

static void accounts_on_name(const struct store_kv *kv, void *arg)
{
	const char *name = strchr(kv->key, '/') + 1;

	if (strlen(kv->key) == kv->key_len && account_check_name(ACCOUNT_USER, name, NULL) == 0)
		json_add_str(arg, name);
}

json *accounts_names(const struct accounts *accounts, enum account_kind kind)
{
	json *names = json_new_array();

	accounts_each(accounts, accounts_folder(kind), accounts_on_name, names);
	return names;
}

/* Returns the number of records that can't be read. */
static size_t accounts_add_area(const struct accounts *accounts, enum account_kind kind, json *view)
{
	CLEANUP(json_freep) json *names = accounts_names(accounts, kind);
	json *area = json_set(view, account_area(kind), json_new_object());
	size_t unreadable = 0;
	const json *it;

	json_foreach (it, names) {
		json *record;
		int64_t revision;

		if (accounts_get(accounts, kind, json_text(it), &record, &revision, NULL) == 0)
			json_set(area, json_text(it), record);
		else
			unreadable++;
	}
	return unreadable;
}

json *accounts_view(const struct accounts *accounts, size_t *ret_unreadable)
{
	json *view = json_new_object();
	size_t unreadable = accounts_add_area(accounts, ACCOUNT_USER, view);

	unreadable += accounts_add_area(accounts, ACCOUNT_GROUP, view);
	json_set_str(view, "uuid", accounts_uuid(accounts, NULL));
	if (ret_unreadable)
		*ret_unreadable = unreadable;
	return view;
}

static void accounts_mix(uint64_t *fingerprint, const void *bytes, size_t len)
{
	const struct hash_key key = {*fingerprint, 1};

	*fingerprint = hash_bytes(&key, bytes, len);
}

static void accounts_on_revision(const struct store_kv *kv, void *arg)
{
	accounts_mix(arg, kv->key, kv->key_len);
	accounts_mix(arg, &kv->mod_revision, sizeof(kv->mod_revision));
}

uint64_t accounts_version(struct accounts *accounts)
{
	const struct bundle *bundle = accounts->identity ? accounts->identity->bundle : NULL;
	uint64_t fingerprint = 0;

	accounts_each(accounts, KEY_USERS, accounts_on_revision, &fingerprint);
	accounts_each(accounts, KEY_USERGROUPS, accounts_on_revision, &fingerprint);
	accounts_each(accounts, KEY_UUID, accounts_on_revision, &fingerprint);
	/* a collective key that arrives may open more records */
	for (size_t i = 0; bundle && i < bundle_key_count(bundle); i++)
		accounts_mix(&fingerprint, bundle_key_at(bundle, i), KDF_KEY_LEN);
	if (fingerprint != accounts->fingerprint)
		accounts->version++;
	accounts->fingerprint = fingerprint;
	return accounts->version;
}

#include "config.h"
#include "rekey/rekey_begin.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "model/keys.h"
#include "rekey/env.h"
#include "base/mem.h"
#include "base/text.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "io/clock.h"
#include "member/member.h"
#include "record/history.h"
#include "rekey/rekey_steps.h"
#include "trust/seal.h"
#include "write/change.h"
#include "identity/runtime.h"

#define BEGIN_TIMEOUT (8 * USEC_PER_SEC)

struct rekey_begin {
	const struct rekey_env *env;
	struct change *change;
	unsigned char key[KDF_KEY_LEN];
	char id[SEAL_KEY_ID_LEN + 1];
	char actor[HISTORY_WHO_MAX];
	char *state_key;
	int rc; /* of building the transaction */
	struct err why;
	rekey_begin_fn *done;
	void *arg;
};

void rekey_begin_free(struct rekey_begin *b)
{
	if (!b)
		return;
	change_free(b->change);
	mem_wipe(b->key, sizeof(b->key));
	free(b->state_key);
	free(b);
}

/* If the transaction can't be built, returns one that is never applied; rekey_begin_verdict() then
 * reports the error. */
static struct etcd_txn *rekey_begin_build(void *arg)
{
	struct rekey_begin *b = arg;
	struct etcd_txn *txn;

	b->rc = rekey_begin_txn(b->env, b->key, &txn, &b->why);
	if (b->rc < 0) {
		txn = etcd_txn_new();
		etcd_txn_if_mod(txn, b->state_key, ETCD_EQUAL, -1);
	} else {
		rekey_add_history(b->env, txn, HISTORY_REKEY_ORDERED, b->actor, b->id);
	}
	etcd_txn_get(txn, ETCD_ELSE, b->state_key);
	return txn;
}

static int rekey_begin_verdict(const struct etcd_reply *reply, struct err *err, void *arg)
{
	struct rekey_begin *b = arg;
	const struct bundle *bundle = b->env->rt->identity->bundle;
	struct rekey_change there;
	const struct etcd_kv *kv;

	if (reply->n_ops != 1)
		return err_set(err, -EPROTO, "cannot parse etcd's response");
	kv = reply->ops[0].n_kvs ? reply->ops[0].kvs : NULL;
	if (kv && rekey_change_decode(&there, kv->value, kv->value_len, bundle, NULL) == 0 &&
		text_eq(there.key, b->id))
		return 0;
	return b->rc < 0 ? err_set(err, b->rc, "%s", b->why.text) : 1;
}

static void rekey_begin_on_change(int rc, const char *why, int64_t revision UNUSED, void *arg)
{
	struct rekey_begin *b = arg;
	rekey_begin_fn *done = b->done;
	void *done_arg = b->arg;
	char id[SEAL_KEY_ID_LEN + 1];
	struct err text = {""};

	b->change = NULL;
	memcpy(id, b->id, sizeof(id));
	if (rc < 0)
		err_set(&text, rc, "%s", why);
	rekey_begin_free(b);
	done(rc, text.text, id, done_arg);
}

static const struct change_ops ops = {
	.build = rekey_begin_build, .verdict = rekey_begin_verdict, .done = rekey_begin_on_change};

/* Ids are short, so a new key could have the id of an existing one. */
static bool is_taken(const struct keyring *kr, const char *id)
{
	const struct keyitem *item;

	list_foreach (item, &keyring_wrapped_items(kr)->list, link) {
		if (text_eq(item->key, id))
			return true;
	}
	return keyring_has(kr, id);
}

struct rekey_begin *rekey_begin_new(
	const struct rekey_env *env, const char *actor, rekey_begin_fn *done, void *arg)
{
	struct rekey_begin *b = xcalloc(1, sizeof(*b));

	b->env = env;
	snprintf(b->actor, sizeof(b->actor), "%s", actor);
	b->state_key = xasprintf("%s%s", member_prefix(env->member), KEY_REKEY_STATE);
	b->done = done;
	b->arg = arg;
	do {
		random_bytes(b->key, sizeof(b->key));
		if (seal_key_id(b->key, b->id, NULL) < 0)
			break; /* the error occurs again, and is reported, when the key is used */
	} while (is_taken(env->keyring, b->id));
	b->change = change_new(env->rt->loop, member_etcd(env->member), BEGIN_TIMEOUT, &ops, b);
	return b;
}

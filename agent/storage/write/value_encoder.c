#include "config.h"
#include "write/value_encoder.h"

#include <errno.h>
#include <string.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "identity/identity.h"
#include "io/worker.h"
#include "plan/plan.h"
#include "trust/hashed.h"
#include "trust/seal.h"

/* While the job is under way, only the thread uses text. */
struct hash {
	struct list link;
	struct value_encoder *encoder; /* NULL: freed; the hash is freed at the end of the job */
	struct worker_job *job;	       /* NULL: done */
	char *attribute;
	char *value; /* secret */
	char *text;  /* NULL: failed */
	struct err why;
};

struct value_encoder {
	struct worker *worker;
	const struct identity *identity;
	struct list hashes;
	void (*ready)(void *arg);
	void *arg;
};

struct value_encoder *value_encoder_new(
	struct worker *worker, const struct identity *identity, void (*ready)(void *arg), void *arg)
{
	struct value_encoder *encoder = xcalloc(1, sizeof(*encoder));

	encoder->worker = worker;
	encoder->identity = identity;
	list_init(&encoder->hashes);
	encoder->ready = ready;
	encoder->arg = arg;
	return encoder;
}

static void value_encoder_hash_free(struct hash *hash)
{
	free(hash->attribute);
	secret_free(hash->value);
	free(hash->text);
	free(hash);
}

void value_encoder_free(struct value_encoder *encoder)
{
	struct hash *hash;

	if (!encoder)
		return;
	while ((hash = list_first(&encoder->hashes, struct hash, link))) {
		list_del(&hash->link);
		hash->encoder = NULL;
		worker_forget(hash->job);
		if (!hash->job)
			value_encoder_hash_free(hash);
	}
	free(encoder);
}

/* ---- hashes ---- */

static int value_encoder_hash_run(void *data, struct err *err)
{
	struct hash *hash = data;

	return hashed_make(hash->attribute, hash->value, &hash->text, err);
}

static void value_encoder_hash_on_done(int rc, const char *why, void *arg)
{
	struct hash *hash = arg;

	if (rc < 0)
		err_set(&hash->why, rc, "%s", why);
	hash->encoder->ready(hash->encoder->arg);
}

static void value_encoder_hash_drop(void *data)
{
	struct hash *hash = data;

	hash->job = NULL;
	if (!hash->encoder)
		value_encoder_hash_free(hash);
}

static struct hash *value_encoder_hash_find(
	const struct value_encoder *encoder, const char *attribute, const char *value)
{
	struct hash *hash;

	list_foreach (hash, &encoder->hashes, link) {
		if (text_eq(hash->attribute, attribute) && text_eq(hash->value, value))
			return hash;
	}
	return NULL;
}

static struct hash *value_encoder_hash_begin(
	struct value_encoder *encoder, const char *attribute, const char *value)
{
	struct hash *hash = xcalloc(1, sizeof(*hash));

	hash->encoder = encoder;
	hash->attribute = xstrdup(attribute);
	hash->value = xstrdup(value);
	list_add_tail(&encoder->hashes, &hash->link);
	hash->job = worker_submit(encoder->worker, value_encoder_hash_run, hash,
		value_encoder_hash_drop, value_encoder_hash_on_done, hash);
	return hash;
}

/* "nodes/n1/crypted.rootpassword" -> "crypted.rootpassword" */
static const char *value_encoder_attribute(const char *key)
{
	const char *slash = strrchr(key, '/');

	return slash ? slash + 1 : key;
}

static int value_encoder_hash(
	struct value_encoder *encoder, const struct plan_op *op, char **ret, struct err *err)
{
	const char *attribute = value_encoder_attribute(op->key);
	struct hash *hash = value_encoder_hash_find(encoder, attribute, op->value);

	if (!hash)
		hash = value_encoder_hash_begin(encoder, attribute, op->value);
	if (hash->job)
		return -EAGAIN;
	if (!hash->text)
		return err_set(err, -EINVAL, "%s can't be hashed: %s", attribute, hash->why.text);
	*ret = xstrdup(hash->text);
	return 0;
}

/* ---- seals ---- */

static int value_encoder_reseal(
	struct value_encoder *encoder, const struct plan_op *op, char **ret, struct err *err)
{
	const struct bundle *bundle = encoder->identity->bundle;
	char *clear;
	size_t len;
	int rc = seal_open(bundle, op->from, op->value, op->len, &clear, &len, err);

	if (rc < 0)
		return err_wrap(err, rc, "the secret at %s", op->from);
	rc = seal_value(bundle, op->key, clear, len, ret, err);
	explicit_bzero(clear, len);
	free(clear);
	return rc < 0 ? err_wrap(err, rc, "the secret at %s", op->key) : 0;
}

int value_encoder_value(
	struct value_encoder *encoder, const struct plan_op *op, char **ret, struct err *err)
{
	int rc;

	*ret = NULL;
	switch (op->protection) {
	case PLAN_CLEAR_TEXT:
		return 0;
	case PLAN_HASH:
		return value_encoder_hash(encoder, op, ret, err);
	case PLAN_RESEAL:
		return value_encoder_reseal(encoder, op, ret, err);
	case PLAN_SEAL:
		break;
	}
	rc = seal_value(encoder->identity->bundle, op->key, op->value, op->len, ret, err);
	return rc < 0 ? err_wrap(err, rc, "the secret at %s", op->key) : 0;
}

/*
 * Builds units. Their texts are stored in chunks, so that a unit with a few keys needs a few
 * allocations only. Values that belong to the plan's requests are not copied.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "plan/plan_private.h"

#define CHUNK_BYTES 512
/* The size of a condition or an operation without its texts, with room for the prefix of its key. */
#define ENTRY_BYTES 128

struct chunk {
	struct chunk *next;
	size_t used, size;
	char text[];
};

void unit_free(struct unit *unit)
{
	struct chunk *chunk, *next;

	if (!unit)
		return;
	for (chunk = unit->texts; chunk; chunk = next) {
		next = chunk->next;
		/* The unit of an undo has secrets in clear. */
		mem_wipe(chunk, sizeof(*chunk) + chunk->used);
		free(chunk);
	}
	free(unit->view.compares);
	free(unit->view.ops);
	free(unit->fails);
	free(unit);
}

static char *unit_reserve(struct unit *unit, size_t len)
{
	struct chunk *chunk = unit->texts;

	if (!chunk || chunk->size - chunk->used < len) {
		size_t size = MAX(len, CHUNK_BYTES);

		chunk = xmalloc(sizeof(*chunk) + size);
		chunk->next = unit->texts;
		chunk->used = 0;
		chunk->size = size;
		unit->texts = chunk;
	}
	chunk->used += len;
	return chunk->text + chunk->used - len;
}

char *unit_copy(struct unit *unit, const char *text, size_t len)
{
	char *copy = unit_reserve(unit, len + 1);

	if (len)
		memcpy(copy, text, len);
	copy[len] = '\0';
	return copy;
}

const char *unit_key(
	struct unit *unit, const char *folder, const char *object, const char *attribute)
{
	size_t folder_len = strlen(folder), object_len = strlen(object), len = strlen(attribute);
	char *key = unit_reserve(unit, folder_len + object_len + len + 2);

	memcpy(key, folder, folder_len);
	memcpy(key + folder_len, object, object_len);
	key[folder_len + object_len] = '/';
	memcpy(key + folder_len + object_len + 1, attribute, len + 1);
	return key;
}

void unit_compare(struct unit *unit, enum plan_compare_kind kind, const char *key, int64_t revision)
{
	struct plan_unit *view = &unit->view;

	view->compares = xgrow(view->compares, view->n_compares, sizeof(*view->compares));
	view->compares[view->n_compares++] =
		(struct plan_compare){.kind = kind, .key = key, .revision = revision};
	view->bytes += 2 * strlen(key) + ENTRY_BYTES;
}

int64_t plan_compare_key(const struct db *db, struct unit *unit, const char *folder,
	const char *object, const char *attribute)
{
	const char *key = unit_key(unit, folder, object, attribute);
	int64_t revision = 0;

	(void)db_raw(db, key, &revision);
	unit_compare(unit, PLAN_MOD, key, revision);
	return revision;
}

/* The size of a value in etcd: sealing adds a header and base64. */
static size_t unit_op_bytes(const struct plan_op *op)
{
	return strlen(op->key) + op->len + ENTRY_BYTES +
	       (op->protection == PLAN_CLEAR_TEXT ? 0 : op->len / 2 + 256);
}

static void plan_unit_add(struct unit *unit, const struct plan_op *op)
{
	struct plan_unit *view = &unit->view;

	for (size_t i = 0; i < view->n_ops; i++) {
		if (!text_eq(view->ops[i].key, op->key))
			continue;
		view->bytes -= unit_op_bytes(&view->ops[i]);
		view->ops[i] = *op;
		view->bytes += unit_op_bytes(op);
		return;
	}
	view->ops = xgrow(view->ops, view->n_ops, sizeof(*view->ops));
	view->ops[view->n_ops++] = *op;
	view->bytes += unit_op_bytes(op);
}

void unit_put(struct unit *unit, const char *key, const char *value, size_t len,
	enum plan_protection protection, const char *from)
{
	const struct plan_op op = {.kind = PLAN_PUT,
		.key = key,
		.value = value,
		.len = len,
		.protection = protection,
		.from = from};

	plan_unit_add(unit, &op);
}

void unit_put_text(struct unit *unit, const char *key, const char *text)
{
	size_t len = strlen(text);

	unit_put(unit, key, unit_copy(unit, text, len), len, PLAN_CLEAR_TEXT, NULL);
}

void unit_put_value(struct unit *unit, const char *key, const struct plan_value *value)
{
	unit_put(unit, key, value->raw, value->len, value->protection, NULL);
}

void unit_delete(struct unit *unit, const char *key)
{
	const struct plan_op op = {.kind = PLAN_DELETE, .key = key, .value = ""};

	plan_unit_add(unit, &op);
}

void unit_delete_prefix(struct unit *unit, const char *prefix)
{
	const struct plan_op op = {.kind = PLAN_DELETE_PREFIX, .key = prefix, .value = ""};

	plan_unit_add(unit, &op);
}

bool unit_has_room(
	const struct unit *unit, const char *key, size_t len, enum plan_protection protection)
{
	const struct plan_op op = {.key = key, .len = len, .protection = protection};

	return unit->view.n_ops < PLAN_UNIT_OPS_MAX &&
	       unit->view.bytes + unit_op_bytes(&op) <= PLAN_UNIT_BYTES_MAX;
}

int unit_check(const struct unit *unit, struct err *err)
{
	const struct plan_unit *view = &unit->view;

	if (view->n_compares > PLAN_UNIT_COMPARES_MAX || view->n_ops > PLAN_UNIT_OPS_MAX)
		return err_set(err, -E2BIG,
			"%s needs %zu changes in one transaction (at most %d): change fewer "
			"attributes at a time",
			view->object, MAX(view->n_ops, view->n_compares), PLAN_UNIT_OPS_MAX);
	if (view->bytes > PLAN_UNIT_BYTES_MAX)
		return err_set(err, -E2BIG,
			"%s needs %zu bytes in one transaction (at most %zu): change fewer "
			"attributes at a time",
			view->object, view->bytes, PLAN_UNIT_BYTES_MAX);
	return 0;
}

struct leftovers {
	struct unit *unit;
	bool some;
};

static void unit_delete_stray_key(
	const char *key, size_t len, int64_t revision UNUSED, bool usable UNUSED, void *arg)
{
	struct leftovers *leftovers = arg;

	leftovers->some = true;
	/* a key with a NUL can't be deleted by name, and stays */
	if (strlen(key) == len)
		unit_delete(leftovers->unit, unit_copy(leftovers->unit, key, len));
}

void plan_compare_none(const struct db *db, const char *prefix, struct unit *unit)
{
	struct leftovers leftovers = {.unit = unit};

	db_each_key(db, prefix, unit_delete_stray_key, &leftovers);
	if (leftovers.some)
		unit_compare(unit, PLAN_UNCHANGED, prefix, db_revision(db));
	else
		unit_compare(unit, PLAN_NONE, prefix, 0);
}

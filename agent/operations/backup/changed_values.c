#include "config.h"
#include "backup/changed_values.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "expression/attribute.h"
#include "model/keys.h"
#include "noderange/noderange_list.h"
#include "plan/undo.h"
#include "record/change_filter.h"
#include "record/history.h"

/* With these limits an entry fits into a frame. */
#define KEYS_MAX  500
#define SHOWN_MAX 500 /* bytes of a value */

#define HIDDEN "********"

/* The texts are those that are shown; NULL: unset. */
struct change {
	char *from, *to;
	bool hidden; /* equal texts do not mean equal values */
};

struct changed_values {
	struct undo_reader *reader;
	struct change_filter *filter;
	char *group; /* the entry's list of groups; NULL: it has none */
	undo_read_fn *done;
	void *arg;
	struct noderange_list keys; /* gives the changes their numbers */
	struct change *changes;
	bool more;
};

/* A command for one group is shown with its values even if the nodes have left the group since. */
static bool values_wanted(bool node, const char *name, void *arg)
{
	const struct changed_values *v = arg;

	if (change_filter_has(v->filter, name))
		return true;
	return !node && (text_eq(name, v->group) || change_filter_has_group(v->filter, name));
}

/* An invalid name may be a misspelled one of a secret. */
static bool is_hidden(const char *name)
{
	const struct attribute *attribute = attribute_find(name);

	return !attribute || attribute_hidden(attribute);
}

/* Returns NULL for NULL. The caller frees the text. */
static char *value_shown(const char *value, bool hidden)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(SHOWN_MAX);

	if (!value || !*value)
		return xstrdup_null(value);
	if (hidden)
		return xstrdup(HIDDEN);
	for (size_t left = strlen(value), len; left; value += len, left -= len) {
		char shown[TEXT_PRINTABLE_MAX];

		len = text_next_char(value, left, NULL);
		if (buf_str(&text, text_printable(value, len, shown)) < 0)
			return xasprintf("%s...", buf_cstr(&text));
	}
	return buf_take(&text);
}

/* A key that the command has written twice goes from its first value to its last. */
static int values_on_write(const struct undo_write *write, void *arg)
{
	struct changed_values *v = arg;
	const char *slash = strchr(strchr(write->key, '/') + 1, '/');
	const size_t len = strlen(write->key);
	struct change *change;
	uint32_t number;

	if (!slash)
		return 0;
	if (!noderange_list_find(&v->keys, write->key, len, &number)) {
		const bool hidden = is_hidden(slash + 1);

		if (v->keys.n == KEYS_MAX ||
			noderange_list_add(&v->keys, write->key, len, &number) < 0) {
			v->more = true;
			return 0;
		}
		v->changes = xgrow(v->changes, number, sizeof(*v->changes));
		v->changes[number] = (struct change){
			.from = value_shown(write->before, hidden), .hidden = hidden};
	}
	change = &v->changes[number];
	free(change->to);
	change->to = value_shown(write->after, change->hidden);
	return 0;
}

static void values_on_read(int rc, const char *why, void *arg)
{
	const struct changed_values *v = arg;

	v->done(rc, why, v->arg);
}

void changed_values_read(
	struct changed_values *v, struct history_entry *entry, undo_read_fn *done, void *arg)
{
	struct err err = {""};
	int rc;

	v->group = xstrdup_null(entry->restores ? NULL : entry->lists[HISTORY_GROUPS]);
	v->done = done;
	v->arg = arg;
	rc = undo_reader_add(v->reader, entry, &err);
	if (rc < 0)
		done(rc, err.text, arg);
	else
		undo_reader_start(v->reader, values_on_write, values_on_read, v);
}

static json *change_to_json(const char *key, const struct change *change)
{
	const char *name = strchr(key, '/') + 1, *attribute = strchr(name, '/') + 1;
	char shown[TEXT_PRINTABLE_MAX];
	json *row = json_new_object();

	json_set_str(row, "kind", text_starts(key, KEY_NODES) ? "node" : "group");
	json_set_str(row, "name", text_printable(name, (size_t)(attribute - 1 - name), shown));
	json_set_str(row, "attribute", text_printable(attribute, strlen(attribute), shown));
	json_set_str(row, "from", change->from);
	json_set_str(row, "to", change->to);
	return row;
}

/* A text that was cut may differ further on. */
static bool change_is_void(const struct change *change)
{
	return text_eq(change->from, change->to) &&
	       (!change->to || (!change->hidden && strlen(change->to) < SHOWN_MAX));
}

void changed_values_answer(const struct changed_values *v, json *object)
{
	CLEANUP(json_freep) json *rows = json_new_array();

	for (size_t i = 0; i < v->keys.n; i++) {
		if (!change_is_void(&v->changes[i]))
			json_add(rows,
				change_to_json(noderange_list_name(&v->keys, i), &v->changes[i]));
	}
	if (json_first(rows))
		json_set(object, "values", TAKE(rows));
	if (v->more)
		json_set_bool(object, "more_values", true);
}

struct changed_values *changed_values_new(
	struct etcd *etcd, const char *prefix, struct change_filter *filter)
{
	struct changed_values *v = xcalloc(1, sizeof(*v));

	v->filter = filter;
	v->reader = undo_reader_new(etcd, prefix);
	undo_reader_select(v->reader, values_wanted, v);
	return v;
}

void changed_values_free(struct changed_values *v)
{
	if (!v)
		return;
	undo_reader_free(v->reader);
	for (size_t i = 0; i < v->keys.n; i++) {
		free(v->changes[i].from);
		free(v->changes[i].to);
	}
	noderange_list_done(&v->keys);
	free(v->changes);
	free(v->group);
	free(v);
}

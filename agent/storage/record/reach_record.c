#include "config.h"
#include "record/reach_record.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "wire/fields.h"

/* What a record needs beside its entries, and more. */
#define OVERHEAD 64

static const char *const state_names[] = {[REACH_HELD] = "held",
	[REACH_DOUBTED] = "doubted",
	[REACH_LOST] = "lost",
	[REACH_DUE] = "due"};

static int state_read(const json *object, const char *name, void *value, struct err *err)
{
	for (enum reach_state state = REACH_HELD; state <= REACH_DUE; state++) {
		if (text_eq(json_text(json_get(object, name)), state_names[state])) {
			*(enum reach_state *)value = state;
			return 0;
		}
	}
	return err_set(err, -EINVAL, "'%s' is not known", name);
}

static void state_write(json *object, const char *name, const void *value)
{
	const enum reach_state state = *(const enum reach_state *)value;

	assert(state >= REACH_HELD);
	json_set_str(object, name, state_names[state]);
}

static const struct field network_fields[] = {
	FIELD(struct reach_network, network, "network", FIELD_POINTER, FIELD_REQUIRED),
	FIELD(struct reach_network, state, "state", FIELD_CUSTOM, FIELD_REQUIRED, state_read,
		state_write),
	FIELD(struct reach_network, since, "since", FIELD_SECONDS, FIELD_REQUIRED),
	FIELD(struct reach_network, nodes, "nodes", FIELD_POINTER, FIELD_REQUIRED),
	FIELD(struct reach_network, count, "count", FIELD_COUNT, FIELD_REQUIRED),
	FIELD(struct reach_network, node, "node", FIELD_POINTER, FIELD_REQUIRED),
	FIELD(struct reach_network, host, "host", FIELD_POINTER, FIELD_REQUIRED),
	FIELD(struct reach_network, port, "port", FIELD_PORT, FIELD_REQUIRED),
	FIELD(struct reach_network, ipmi, "ipmi", FIELD_BOOL, FIELD_SPARSE),
	FIELD(struct reach_network, witness, "witness", FIELD_POINTER, FIELD_REQUIRED),
	{NULL},
};

void reach_record_done(struct reach_record *record)
{
	free(record->networks);
	json_free(record->texts);
	*record = (struct reach_record){};
}

char *reach_record_encode(const struct reach_record *record)
{
	json *value = json_new_object(), *list;
	size_t room = REACH_RECORD_MAX - OVERHEAD;

	if (record->probing)
		json_set_bool(value, "probing", true);
	list = json_set(value, "networks", json_new_array());
	for (size_t i = 0; i < record->n; i++) {
		CLEANUP(json_freep)
		json *entry = fields_write(json_new_object(), network_fields, &record->networks[i]);
		CLEANUP(buf_done) struct buf text = BUF_INIT(room);

		if (json_print(entry, &text) < 0 || text.len == room)
			continue;
		room -= text.len + strlen(",");
		json_add(list, TAKE(entry));
	}
	return fields_print(value, REACH_RECORD_MAX);
}

static bool is_printable(const char *text)
{
	const size_t len = strlen(text);

	for (size_t at = 0, step; at < len; at += step) {
		step = text_char_len(text + at, len - at);
		if (!step || !text_char_printable(text + at, step))
			return false;
	}
	return true;
}

/* Findings quote these texts. */
static bool network_is_printable(const struct reach_network *network)
{
	return is_printable(network->network) && is_printable(network->node) &&
	       is_printable(network->host) && is_printable(network->witness);
}

bool reach_record_decode(struct reach_record *ret, const char *value, size_t len)
{
	const json *list, *entry;

	*ret = (struct reach_record){};
	if (fields_parse(value, len, REACH_RECORD_MAX, &ret->texts, NULL) < 0 ||
		json_bool_or(ret->texts, "probing", false, &ret->probing, NULL) < 0 ||
		json_array(ret->texts, "networks", &list, NULL) < 0) {
		reach_record_done(ret);
		return false;
	}
	json_foreach (entry, list) {
		struct reach_network network = {};

		if (fields_read(entry, network_fields, &network, NULL) < 0 ||
			!network_is_printable(&network))
			continue;
		ret->networks = xgrow(ret->networks, ret->n, sizeof(*ret->networks));
		ret->networks[ret->n++] = network;
	}
	return true;
}

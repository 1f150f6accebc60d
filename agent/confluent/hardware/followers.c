#include "config.h"
#include "hardware/followers.h"

#include "base/mem.h"
#include "base/text.h"
#include "findings/findings.h"
#include "store/store.h"
#include "wire/json.h"

enum evidence { EVIDENCE_FED, EVIDENCE_FOLLOWED, EVIDENCE_NONE };

struct followers_row {
	char *key;
	int64_t revision;
	enum evidence evidence;
};

static enum evidence evidence_of(const struct store_kv *status)
{
	CLEANUP(json_freep) json *record = NULL;
	const json *finding;

	if (json_parse(status->value, status->value_len, &record, NULL) < 0 ||
		json_get(record, "behind"))
		return EVIDENCE_NONE;
	if (json_get(record, "site"))
		return EVIDENCE_FOLLOWED;
	json_foreach (finding, json_get(record, "findings")) {
		if (text_eq(json_text(json_get(finding, "id")),
			    finding_rows[FINDING_FILES_UNREADABLE].id))
			return EVIDENCE_NONE;
	}
	return EVIDENCE_FED;
}

static struct followers_row *followers_row(struct followers *followers, const char *key)
{
	for (size_t i = 0; i < followers->n; i++) {
		if (text_eq(followers->rows[i].key, key))
			return &followers->rows[i];
	}
	followers->rows = xgrow(followers->rows, followers->n, sizeof(*followers->rows));
	followers->rows[followers->n] = (struct followers_row){.key = xstrdup(key)};
	return &followers->rows[followers->n++];
}

bool followers_include(
	struct followers *followers, const struct store_kv *status, bool has_master_key)
{
	struct followers_row *row;

	if (!status)
		return false;
	row = followers_row(followers, status->key);
	if (row->revision != status->mod_revision) {
		row->revision = status->mod_revision;
		row->evidence = evidence_of(status);
	}
	return row->evidence == EVIDENCE_NONE ? has_master_key : row->evidence == EVIDENCE_FOLLOWED;
}

void followers_done(struct followers *followers)
{
	for (size_t i = 0; i < followers->n; i++)
		free(followers->rows[i].key);
	free(followers->rows);
}

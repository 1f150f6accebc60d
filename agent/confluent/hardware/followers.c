#include "config.h"
#include "hardware/followers.h"

#include "base/mem.h"
#include "base/text.h"
#include "findings/facts.h"
#include "store/store.h"
#include "wire/json.h"

struct followers_row {
	char *key;
	int64_t revision;
	bool followed, deploys;
};

static void row_read(struct followers_row *row, const struct store_kv *status)
{
	CLEANUP(json_freep) json *record = NULL;

	row->revision = status->mod_revision;
	row->followed = json_parse(status->value, status->value_len, &record, NULL) == 0 &&
			json_get(record, "site");
	row->deploys = facts_site_deploys(json_text(json_get(record, "site")));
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

bool followers_include(struct followers *followers, const struct store_kv *status)
{
	struct followers_row *row;

	if (!status)
		return false;
	row = followers_row(followers, status->key);
	if (row->revision != status->mod_revision)
		row_read(row, status);
	return row->followed;
}

bool followers_can_deploy(struct followers *followers, const struct store_kv *status)
{
	return followers_include(followers, status) &&
	       followers_row(followers, status->key)->deploys;
}

void followers_done(struct followers *followers)
{
	for (size_t i = 0; i < followers->n; i++)
		free(followers->rows[i].key);
	free(followers->rows);
}

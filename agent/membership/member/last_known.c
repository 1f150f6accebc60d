#include "config.h"
#include "member/last_known.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "copy/replica.h"
#include "model/keys.h"
#include "record/records.h"

struct walk {
	const struct bundle *bundle;
	const char *name;
	last_known_fn *fn;
	void *arg;
};

static void walk_on_key(const struct store_kv *kv, void *arg)
{
	static const char folder[] = KEY_MEMBERS;
	const size_t skip = sizeof(folder) - 1;
	const struct walk *walk = arg;
	struct member_record record;
	char name[NAME_MAX_LEN + 1];

	if (kv->key_len <= skip || kv->key_len - skip >= sizeof(name) ||
		memcmp(kv->key, folder, skip) != 0)
		return;
	snprintf(name, sizeof(name), "%.*s", (int)(kv->key_len - skip), kv->key + skip);
	if (walk->name && !text_eq(name, walk->name))
		return;
	if (member_record_decode(&record, name, kv->value, kv->value_len, walk->bundle, NULL) >= 0)
		walk->fn(&record, walk->arg);
}

void last_known_members(const struct replica *replica, const struct bundle *bundle,
	const char *name, last_known_fn *fn, void *arg)
{
	struct walk walk = {bundle, name, fn, arg};

	replica_each_other(replica, walk_on_key, &walk);
}

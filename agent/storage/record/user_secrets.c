#include "config.h"
#include "record/user_secrets.h"

#include <string.h>

#include "base/mem.h"
#include "model/account_rules.h"
#include "model/keys.h"
#include "trust/seal.h"

char *user_secrets_revoked_key(const char *user)
{
	return xasprintf(KEY_REVOKED "%s", user);
}

json *user_secrets_revoked(const json *former, const json *present)
{
	json *names = json_new_array();
	const json *it;

	json_foreach (it, former) {
		if (account_attribute_is_secret(json_name(it)) &&
			!json_equal(it, json_get(present, json_name(it))))
			json_add_str(names, json_name(it));
	}
	return names;
}

void user_secrets_keep(json *record, const json *present)
{
	CLEANUP(json_freep) json *revoked = user_secrets_revoked(record, present);
	const json *it;

	json_foreach (it, revoked)
		json_remove(record, json_text(it));
	json_foreach (it, present) {
		if (account_attribute_is_secret(json_name(it)) && !json_get(record, json_name(it)))
			json_set(record, json_name(it), json_clone(it));
	}
}

static json *user_open(const struct bundle *bundle, const char *key, const char *sealed)
{
	CLEANUP(secret_freep) char *clear = NULL;
	CLEANUP(json_wipep) json *record = NULL;
	size_t len;

	if (seal_open(bundle, key, sealed, strlen(sealed), &clear, &len, NULL) < 0 ||
		json_parse(clear, len, &record, NULL) < 0 || !json_is_object(record))
		return NULL;
	return TAKE(record);
}

char *user_secrets_keep_sealed(const struct bundle *bundle, const char *key, const char *former,
	const char *present, bool *ret_revoked)
{
	CLEANUP(json_wipep) json *record = user_open(bundle, key, former);
	CLEANUP(json_wipep) json *source = present ? user_open(bundle, key, present) : NULL;
	CLEANUP(json_freep) json *revoked = user_secrets_revoked(record, source);
	CLEANUP(json_freep) json *added = user_secrets_revoked(source, record);
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(SEAL_VALUE_MAX);
	char *sealed;

	*ret_revoked = false;
	if (!record || (present && !source) || (!json_first(revoked) && !json_first(added)))
		return NULL;
	user_secrets_keep(record, source);
	if (json_print(record, &text) < 0 ||
		seal_value(bundle, key, text.data, text.len, &sealed, NULL) < 0)
		return NULL;
	*ret_revoked = json_first(revoked) != NULL;
	return sealed;
}

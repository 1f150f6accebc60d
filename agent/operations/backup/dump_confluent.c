#include "config.h"
#include "backup/dump_confluent.h"

#include <errno.h>
#include <string.h>

#include "base/b64.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/enabled.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/clock.h"
#include "model/keys.h"
#include "trust/confluent_keys.h"
#include "trust/hashed.h"
#include "trust/seal.h"

#define KEY_FILE_MAX 256

struct dump_confluent {
	const struct runtime *rt;
	char *text;
	struct confluent_keys *keys;
};

/* In base64; new. */
static int master_key(const struct conf *conf, char **ret, struct err *err)
{
	CLEANUP(freep) char *path = file_join(conf->paths.config_dir, BRIDGE_MASTER_KEY_FILE);
	CLEANUP(buf_wipe) struct buf file = BUF_INIT(KEY_FILE_MAX);
	unsigned char key[KDF_KEY_LEN];
	int rc = file_read(path, &file, err);
	size_t len = file.len;
	const char *line = text_trim(buf_cstr(&file), &len);

	if (rc == 0)
		*ret = xstrndup(line, len);
	if (rc != -ENOENT)
		return rc;
	random_bytes(key, sizeof(key));
	*ret = b64_encode(key, sizeof(key));
	mem_wipe(key, sizeof(key));
	return 0;
}

int dump_confluent_new(struct dump_confluent **ret, const struct runtime *rt, struct err *err)
{
	CLEANUP(secret_freep) char *key = NULL;
	struct dump_confluent *d;
	int rc = master_key(rt->conf, &key, err);

	if (rc < 0)
		return rc;
	d = xcalloc(1, sizeof(*d));
	d->rt = rt;
	d->text = xasprintf("*unencrypted:%s", key);
	rc = confluent_keys_unlock(d->text, NULL, NULL, &d->keys, NULL);
	if (rc < 0) {
		dump_confluent_free(d);
		return err_set(err, rc, "%s/" BRIDGE_MASTER_KEY_FILE " holds no key in base64",
			rt->conf->paths.config_dir);
	}
	*ret = d;
	return 0;
}

void dump_confluent_free(struct dump_confluent *d)
{
	if (!d)
		return;
	secret_free(d->text);
	confluent_keys_free(d->keys);
	free(d);
}

const char *dump_confluent_key(const struct dump_confluent *d)
{
	return d->text;
}

static int convert_secret(
	const struct dump_confluent *d, const char *key, json *item, struct err *err)
{
	const char *sealed = json_text(json_get(item, "cryptvalue"));
	CLEANUP(secret_freep) char *clear = NULL;
	CLEANUP(freep) char *text = NULL;
	size_t len = 0;
	int rc = *sealed ? seal_open(d->rt->identity->bundle, key, sealed, strlen(sealed), &clear,
				   &len, err)
			 : 0;

	if (rc == 0)
		rc = confluent_keys_seal(d->keys, clear ? clear : "", len, &text, err);
	if (rc < 0)
		return err_wrap(err, rc, "%s (set it again, or clear it)", key);
	json_replace_str(item, "cryptvalue", text);
	return 0;
}

int dump_confluent_convert(
	const struct dump_confluent *d, bool node, const char *name, json **entry, struct err *err)
{
	CLEANUP(json_freep) json *converted = json_new_object();
	const json *it;

	json_foreach(it, *entry)
	{
		const char *attribute = json_name(it), *hash = json_text(json_get(it, "hashvalue"));
		bool empty = hash && !*hash;
		json *item =
			json_set(converted, attribute, empty ? json_new_object() : json_clone(it));

		if (hash && !empty && hashed_for_grub(attribute))
			json_set_str(item, "grubhashvalue", hash);
		if (json_get(it, "cryptvalue")) {
			CLEANUP(freep)
			char *key = xasprintf(
				"%s%s/%s", node ? KEY_NODES : KEY_GROUPS, name, attribute);
			int rc = convert_secret(d, key, item, err);

			if (rc < 0)
				return rc;
		}
	}
	json_free(*entry);
	*entry = TAKE(converted);
	return 0;
}

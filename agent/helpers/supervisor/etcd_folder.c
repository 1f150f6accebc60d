#include "config.h"
#include "supervisor/etcd_folder.h"

#include <string.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "supervisor/data_version.h"
#include "wire/json.h"

#define ETCD_JSON_MAX ((size_t)64 << 10)
#define SETUP_MAX     1000

/* NULL: it can't be read. */
static json *etcd_folder_read_config(const char *path)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ETCD_JSON_MAX);
	json *config = NULL;

	if (file_read(path, &text, NULL) < 0 ||
		json_parse(buf_cstr(&text), text.len, &config, NULL) < 0)
		return NULL;
	return config;
}

char *etcd_folder_setup(const char *etcd_json)
{
	CLEANUP(json_freep) json *config = etcd_folder_read_config(etcd_json);
	const char *setup = json_text(json_get(config, "collective-setup"));

	return setup && strlen(setup) <= SETUP_MAX ? xstrdup(setup) : NULL;
}

void etcd_folder_versions(const char *folder, bool running, struct etcd_versions *versions)
{
	CLEANUP(freep) char *etcd_json = file_join(folder, "etcd.json");
	CLEANUP(freep) char *database = file_join(folder, "data/member/snap/db");
	CLEANUP(freep) char *wal = file_join(folder, "data/member/wal");
	CLEANUP(json_freep) json *config = etcd_folder_read_config(etcd_json);
	const struct etcd_versions before = *versions;
	const json *one;

	*versions = (struct etcd_versions){.old_log = false};
	json_foreach(one, json_get(config, "collective-versions"))
	{
		if (json_text(one))
			etcd_versions_add(versions, json_text(one));
	}
	/* a running etcd may have reused a page while it was read */
	if (file_exists(wal) && !data_version_read(database, versions->data) && running)
		memcpy(versions->data, before.data, sizeof(versions->data));
	if (!text_starts(versions->data, ETCD_VERSION_NEW_LOG "."))
		return;
	/* a cluster of this version adds no old entries, so the log is not read again and again */
	if (!running || before.old_log || !text_eq(before.data, versions->data))
		versions->old_log = data_version_has_old_log(wal);
}

/*
 * struct dump_files: writes the files of a backup. main.json has the nodes, groups and users; keys.json the keys of the
 * secrets, and their ids; collective.json the members, for information; globals.json the UUID of the site,
 * if it has one. Members of JSON objects are
 * sorted and indented by four blanks, as in backups of confluentdbutil.
 *
 * `dump --config` writes only DUMP_CONFIG, in the format of main.json. Its name is the mark: releases before 0.4.0 find
 * no main.json and refuse the folder, where they would otherwise delete all secrets. It has the attributes for which
 * attribute_is_config() holds, id.index only where an expression may use it, no "nodes" in groups, and of users and user
 * groups only "role". A restore keeps everything else.
 *
 * A backup replaces an earlier one as a whole, also if the power fails. All files are first written as NAME.part, main.json
 * before the others. Its rename commits the backup: from then on each remaining part stands for its file, and an empty part
 * for none. The next dump into the folder puts such parts in place. Only the owner can read the files.
 */
#ifndef CLI_DUMP_FILES_H
#define CLI_DUMP_FILES_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/macros.h"
#include "wire/json.h"

#define DUMP_MAIN	"main.json"
#define DUMP_CONFIG	"collective-config.json"
#define DUMP_PARTIAL	"some-nodes.json"
#define DUMP_KEYS	"keys.json"
#define DUMP_COLLECTIVE "collective.json"
#define DUMP_GLOBALS	"globals.json"
#define DUMP_UUID	"confluent_uuid" /* in it */
#define DUMP_EXACT	"before_restore" /* in it: the dump is the copy that undoes a restore */
/* The largest main.json that is written or read: twice what etcd can hold. */
#define DUMP_MAIN_MAX ((size_t)MIN(SIZE_MAX / 4, UINT64_C(16) << 30))

/* All files of dumps. The first DUMP_DATABASES have nodes and groups, and a folder has only one of these. */
#define DUMP_FILES     6
#define DUMP_DATABASES 3
extern const char *const dump_files_names[DUMP_FILES];
/* Returns the path that confluentdbutil gives such a file in YAML. The caller frees it. */
char *dump_files_yaml_path(const char *path);
/* Returns the path at which a reader finds that file of the backup, if it exists. The caller frees it. NULL: the file of that
 * name is left from an earlier backup. */
char *dump_files_path(const char *folder, const char *name);

struct dump_files;

/* config: DUMP_CONFIG is written in place of a backup; the caller reduces the entries. */
struct dump_files *dump_files_new(bool config);
void dump_files_free(struct dump_files *f);
/* The dump lacks secrets and hashes, so it must not replace one that has keys. */
void dump_files_set_redacted(struct dump_files *f);
/* The dump lacks nodes. DUMP_PARTIAL takes the place of main.json, so that no release replaces the database with it. */
void dump_files_set_partial(struct dump_files *f);

/* Add a node or group; entry is copied. A later entry replaces an earlier one of the same name; NULL deletes it. */
void dump_files_node(struct dump_files *f, const char *name, const json *entry);
void dump_files_group(struct dump_files *f, const char *name, const json *entry);
/* Adds a user, or a user group; entry is copied. */
void dump_files_account(struct dump_files *f, bool user, const char *name, const json *entry);
/* Returns the object of globals.json, for the caller to fill. Without a call there is no such file. */
json *dump_files_globals(struct dump_files *f);

/* Call it when everything was added. */
void dump_files_count(struct dump_files *f, size_t *ret_nodes, size_t *ret_groups);
/* members: the content of collective.json; NULL: that file of an earlier backup is deleted. keys: the content of keys.json;
 * NULL: that of an earlier backup stays. Creates the folder if it does not exist. Writes nothing if the keys that stay do not
 * open the secrets, or if the folder has another kind of dump. */
[[nodiscard]] int dump_files_write(struct dump_files *f, const char *folder, const json *members,
	const json *keys, struct err *err);

#endif

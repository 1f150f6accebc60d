/*
 * struct hardware_folder: confluent's folder, as `collective hardware` changes it for a confluent that follows the agent.
 *
 * The first load replaces confluent's database, so cfg/ is archived before. `disable` makes a new one, or puts the archive
 * back. All changes are made as confluent's user: confluent refuses to start with files of root's, and root must not follow links that this
 * user has made. Confluent must not use the folder meanwhile. Each function completes an interrupted call of itself.
 */
#ifndef CLI_HARDWARE_FOLDER_H
#define CLI_HARDWARE_FOLDER_H

#include "base/err.h"
#include "base/macros.h"
#include "cli/enable/hardware_server.h"
#include "wire/confluent_folder.h"
#include "wire/json.h"

/* Has the list of members that the archive had, if confluent was in its own collective mode. */
#define HARDWARE_FORMER_MEMBERS "cfg.former-members"
/* A complete database that is to take the place of cfg/. */
#define HARDWARE_NEXT "cfg.next"

struct restore_files;

struct hardware_folder {
	char *path;
	struct server_user user;
	int port; /* at which confluent is to listen */
};

/* True: a name in cfg/ begins with the prefix. Python's dbm adds an ending, or makes several files. */
bool hardware_folder_has(const struct hardware_folder *f, const char *prefix);
bool hardware_folder_archived(const struct hardware_folder *f);
bool hardware_folder_has_certificate(const struct hardware_folder *f);
/* True: service.cfg has lines of hardware_folder_prepare(). */
bool hardware_folder_edited(const struct hardware_folder *f);
/* True: hardware_folder_prepare() has nothing to do, apart from the name. */
bool hardware_folder_prepared(const struct hardware_folder *f);
/* An error: confluent would not start with these owners and modes. The text has the commands that correct them. */
[[nodiscard]] int hardware_folder_check_access(const struct hardware_folder *f, struct err *err);

/* Runs confluentdbutil. `to` is replaced by a folder that only confluent's user can enter. */
[[nodiscard]] int hardware_folder_dump(
	const struct hardware_folder *f, const char *tool, const char *to, struct err *err);
/* Both act as confluent's user, who may have put links there. f NULL: it is a backup of root's choice, and root reads it. */
[[nodiscard]] int hardware_folder_read_dump(const struct hardware_folder *f, const char *path,
	struct restore_files *ret, struct err *err);
[[nodiscard]] int hardware_folder_remove_dump(const char *path, struct err *err);
/* Makes confluent's key and certificate, unless it has both. */
[[nodiscard]] int hardware_folder_certificate(const struct hardware_folder *f, struct err *err);
/* Changes nothing. An error: hardware_folder_prepare() would fail. */
[[nodiscard]] int hardware_folder_check(const struct hardware_folder *f, struct err *err);
/* Archives cfg/, of which only the master key and the UUID stay; writes the name, the certificate and service.cfg. */
[[nodiscard]] int hardware_folder_prepare(
	const struct hardware_folder *f, const char *name, struct err *err);
/* Puts the archive back, for a confluent outside any collective, and undoes the changes of service.cfg. */
[[nodiscard]] int hardware_folder_restore(const struct hardware_folder *f, struct err *err);

/* Has confluentdbutil restore a dump of root's into HARDWARE_NEXT, for a confluent of this name. Confluent may be running:
 * nothing else in its folder changes. The dump is given to confluent's user. A warning is added to the array `notes`. */
[[nodiscard]] int hardware_folder_build(const struct hardware_folder *f, const char *tool,
	const char *dump, const char *name, json *notes, struct err *err);
bool hardware_folder_has_next(const struct hardware_folder *f);
/* As hardware_folder_dump(), for HARDWARE_NEXT. */
[[nodiscard]] int hardware_folder_dump_next(
	const struct hardware_folder *f, const char *tool, const char *to, struct err *err);
[[nodiscard]] int hardware_folder_forget_next(const struct hardware_folder *f, struct err *err);
/* Puts HARDWARE_NEXT in place, and undoes the changes of service.cfg. The database from before `enable` is kept as
 * CONFLUENT_ARCHIVE.N, because the name without a number says that cfg/ is only a cache. */
[[nodiscard]] int hardware_folder_switch(const struct hardware_folder *f, struct err *err);

#endif

/*
 * Finds confluent's folder of logs: hardware.logs if that is set, and else `logdirectory` of confluent's service.cfg.
 * The options are copied on the loop, and the file is read on a thread.
 *
 * Beside `logdirectory`, the default folder counts too. It has the logs from before that setting.
 */
#ifndef CONSOLELOG_LOG_FOLDER_H
#define CONSOLELOG_LOG_FOLDER_H

#include "base/err.h"

struct conf;

struct log_folder {
	char *path;
	char *former;	/* the default folder, if it has other logs than `path`; else NULL */
	char *settings; /* the folder of service.cfg; NULL: `path` is final */
};

struct log_folder log_folder_of(const struct conf *conf);
/* Makes `path` final. It may block. */
[[nodiscard]] int log_folder_resolve(struct log_folder *folder, struct err *err);
void log_folder_done(struct log_folder *folder);

#endif

#include "config.h"
#include "consolelog/log_folder.h"

#include <sys/stat.h>

#include "base/file.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "wire/service_cfg.h"

struct log_folder log_folder_of(const struct conf *conf)
{
	return (struct log_folder){
		.path = xstrdup(conf->hardware.logs),
		.settings = conf_given(conf, CONF_HARDWARE_LOGS) ? NULL
								 : xstrdup(conf->hardware.folder),
	};
}

static bool has_other_consoles(const char *former, const char *current)
{
	CLEANUP(freep) char *former_consoles = file_join(former, "consoles");
	CLEANUP(freep) char *consoles = file_join(current, "consoles");
	struct stat a, b;

	if (stat(former_consoles, &a) < 0)
		return false;
	return stat(consoles, &b) < 0 || a.st_dev != b.st_dev || a.st_ino != b.st_ino;
}

int log_folder_resolve(struct log_folder *folder, struct err *err)
{
	CLEANUP(freep) char *path = NULL;
	int rc;

	if (!folder->settings)
		return 0;
	rc = service_cfg_read_logs(folder->settings, &path, err);
	if (rc < 0 || !path)
		return rc;
	if (has_other_consoles(folder->path, path))
		folder->former = TAKE(folder->path);
	free(folder->path);
	folder->path = TAKE(path);
	return 0;
}

void log_folder_done(struct log_folder *folder)
{
	free(folder->path);
	free(folder->former);
	free(folder->settings);
}

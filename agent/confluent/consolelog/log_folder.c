#include "config.h"
#include "consolelog/log_folder.h"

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

int log_folder_resolve(struct log_folder *folder, struct err *err)
{
	CLEANUP(freep) char *path = NULL;
	int rc;

	if (!folder->settings)
		return 0;
	rc = service_cfg_read_logs(folder->settings, &path, err);
	if (rc < 0 || !path)
		return rc;
	free(folder->path);
	folder->path = TAKE(path);
	return 0;
}

void log_folder_done(struct log_folder *folder)
{
	free(folder->path);
	free(folder->settings);
}

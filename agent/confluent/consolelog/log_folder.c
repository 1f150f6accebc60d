#include "config.h"
#include "consolelog/log_folder.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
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
	char shown[TEXT_PRINTABLE_MAX];
	int rc;

	if (!folder->settings)
		return 0;
	rc = service_cfg_read(folder->settings, "[globals]", "logdirectory", &path, err);
	if (rc < 0 || !path)
		return rc;
	/* Confluent would interpolate a percent sign. */
	if (*path != '/' || strchr(path, '%'))
		return err_set(err, -EINVAL,
			"logdirectory '%s' in %s/" SERVICE_CFG
			" is not a plain absolute path: set hardware.logs",
			text_printable(path, strlen(path), shown), folder->settings);
	free(folder->path);
	folder->path = TAKE(path);
	return 0;
}

void log_folder_done(struct log_folder *folder)
{
	free(folder->path);
	free(folder->settings);
}

#include "config.h"
#include "bridge/enabled.h"

#include <unistd.h>

#include "base/mem.h"
#include "conf/conf.h"

bool bridge_enabled(const struct conf *conf)
{
	CLEANUP(freep) char *path = xasprintf("%s/" BRIDGE_MASTER_KEY_FILE, conf->paths.config_dir);

	return access(path, F_OK) == 0;
}

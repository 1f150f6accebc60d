#include "config.h"
#include "cluster/host_trouble.h"

#include <stdio.h>

#include "supervisor/status.h"

void host_trouble_update(
	struct host_trouble *trouble, const struct supervisor_status *process, usec_t now)
{
	bool runs =
		process->state == SUPERVISOR_RUNNING && now - process->since >= HOST_TROUBLE_STABLE;

	if (runs || process->state == SUPERVISOR_STOPPED)
		*trouble = (struct host_trouble){.since = 0};
	else if (!*process->why)
		return;
	else if (!trouble->since)
		trouble->since = now;
	else if (now - trouble->since >= HOST_TROUBLE_PATIENCE)
		snprintf(trouble->text, sizeof(trouble->text), "%s", process->why);
}

#include "config.h"
#include "check/resolver.h"

#include <netdb.h>

#include "base/mem.h"
#include "probe/resolver.h"

json *resolver_run(const json *wanted, usec_t until)
{
	CLEANUP(freep) const char **names = xcalloc(json_count(wanted) + 1, sizeof(*names));
	CLEANUP(freep) struct host *hosts = xcalloc(json_count(wanted) + 1, sizeof(*hosts));
	const struct host *host = hosts;
	json *result = json_new_object();
	const json *it;
	size_t n = 0;

	json_foreach (it, wanted)
		names[n++] = json_text(it) ? json_text(it) : "";
	resolver_resolve(names, n, until, hosts);
	json_foreach (it, wanted) {
		char address[NI_MAXHOST] = "";

		if (host->n && getnameinfo(&host->at[0].any, sizeof(host->at[0]), address,
				       sizeof(address), NULL, 0, NI_NUMERICHOST) != 0)
			*address = '\0';
		json_set_str(result, json_name(it), host->late ? NULL : address);
		host++;
	}
	return result;
}

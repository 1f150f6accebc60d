/*
 * The facts about a server that is no member yet. It has no lease that reading a file could delay.
 */
#include "config.h"
#include "status/gather.h"

#include "base/mem.h"
#include "identity/identity.h"
#include "member/etcdconf.h"
#include "status/boot_units.h"
#include "status/first_access.h"

static const char *gather_copy(struct gather *g, const char *text)
{
	return gather_nonempty(gather_keep(g, xstrdup(text)));
}
#include "wire/phase_file.h"

void gather_standalone(struct gather *g, const struct first_access *access)
{
	const struct runtime *rt = g->env->rt;
	struct dependencies *d = &g->facts.depends;
	struct etcd_facts *etcd = &g->facts.etcd;
	CLEANUP(conf_freep) struct conf *present = NULL;
	struct conf_problems problems;
	struct boot_units units;
	struct phase_file phase;
	struct err err = {""};

	d->restored =
		gather_keep(g, identity_find_restored(rt->identity, rt->conf->paths.config_dir));
	etcd->external = !conf_own_etcd(rt->conf);
	boot_units_check(rt->conf->paths.config_dir, !etcd->external, &units);
	phase_file_unfinished(rt->conf->paths.config_dir, &phase);
	d->unfinished = gather_copy(g, phase.command);
	d->units_disabled = gather_copy(g, units.disabled);
	d->units_masked = gather_copy(g, units.masked);
	if (conf_load(&present, rt->config_path, false, &problems) < 0)
		d->reload_error = gather_copy(g, problems.at[0].text);
	else if (conf_own_etcd(present) != conf_own_etcd(rt->conf))
		d->needs_restart = "etcd.endpoints";
	if (!etcd->external)
		return;
	first_access_facts(access, etcd);
	/* Only a founder passes its endpoints on to other servers. */
	if (!etcd->untested && !etcd->access_error && !etcd->has_collective &&
		etcdconf_check_reachable(rt->conf, &err) < 0)
		etcd->access_error = gather_copy(g, err.text);
}

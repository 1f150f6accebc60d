#include "config.h"
#include "status/boot_units.h"

#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/unit.h"
#include "bridge/enabled.h"

#define CGROUPS_MAX ((size_t)64 << 10)

static bool runs_as_unit(void)
{
	CLEANUP(buf_done) struct buf groups = BUF_INIT(CGROUPS_MAX);

	return file_read("/proc/self/cgroup", &groups, NULL) == 0 &&
	       strstr(buf_cstr(&groups), "/collectived.service\n");
}

static void add_name(char list[BOOT_UNITS_MAX], const char *name)
{
	size_t len = strlen(list);

	snprintf(list + len, BOOT_UNITS_MAX - len, "%s%s", len ? " " : "", name);
}

static void check_units(bool builtin_etcd, bool confluent, bool follows, struct boot_units *ret)
{
	const struct {
		const char *name;
		bool needed;
		bool if_running; /* only that shows that the site uses it */
		bool on_demand;	 /* another unit starts it */
	} units[] = {
		{"collectived.service", .needed = true},
		{"collectived-hook.socket", true, .on_demand = true},
		{"collectived-etcd.socket", builtin_etcd, .on_demand = true},
		{"collectived-etcd.service", builtin_etcd, .on_demand = true},
		{"etcd.service", !builtin_etcd, .if_running = true},
		{"collectived-guard.service", true, .if_running = !confluent},
		{"collectived-bridge.service", .needed = follows},
		{"confluent.service", .needed = confluent},
		{"httpd.service", follows, .if_running = true},
		{"apache2.service", follows, .if_running = true},
		{"nginx.service", follows, .if_running = true},
		{"keepalived.service", follows, .if_running = true},
	};

	for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
		const char *name = units[i].name;

		if (!units[i].needed || (units[i].if_running && !unit_is_running("", name)))
			continue;
		if (unit_is_masked("", name))
			add_name(ret->masked, name);
		else if (!units[i].on_demand && !unit_is_enabled("", name))
			add_name(ret->disabled, name);
	}
}

void boot_units_check(const char *config_dir, bool builtin_etcd, struct boot_units *ret)
{
	CLEANUP(freep) char *key = file_join(config_dir, BRIDGE_MASTER_KEY_FILE);
	bool follows;

	*ret = (struct boot_units){"", ""};
	if (!runs_as_unit())
		return;
	follows = file_exists(key);
	check_units(builtin_etcd,
		follows || file_exists(UNIT_LOCAL_FOLDER "/confluent.service.d/collective.conf"),
		follows, ret);
}

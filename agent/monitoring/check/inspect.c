#include "config.h"
#include "check/inspect.h"

#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "check/inspection.h"
#include "check/resolver.h"
#include "conf/conf.h"
#include "io/clock.h"
#include "status/boot_units.h"

#define ORDER_MAX  ((size_t)16 << 20)
#define REPORT_MAX ((size_t)16 << 20)

/* Confluent 4 brings its own pyghmi, so its version stands for both. The folders are in Python's order. */
static void inspect_pyghmi(struct inspection *in)
{
	static const char pattern[] = "{/opt/confluent/lib/python,{/usr/local,/usr}/lib/python3*/"
				      "{site,dist}-packages}/pyghmi-[0-9]*-info";
	glob_t found = {0};

	if (glob(pattern, GLOB_BRACE, NULL, &found) == 0) {
		const char *version = strrchr(found.gl_pathv[0], '/') + strlen("/pyghmi-");
		char shown[TEXT_PRINTABLE_MAX];
		size_t len = strcspn(version, "-");

		/* pyghmi-1.5.34.egg-info, pyghmi-1.6.2.dist-info, pyghmi-1.5.70-py3.9.egg-info */
		if (text_eq(version + len, "-info") && memrchr(version, '.', len))
			len = (size_t)((const char *)memrchr(version, '.', len) - version);
		json_set_str(in->report, "pyghmi", text_printable(version, len, shown));
	}
	globfree(&found);
}

/* A login shell is not started to find that out: it would run whatever the profiles contain. */
static void inspect_path(struct inspection *in)
{
	if (file_exists("/opt/confluent/bin/collective") &&
		file_exists("/etc/profile.d/confluent_env.sh") &&
		!file_exists("/etc/profile.d/zz-collective.sh"))
		inspect_problem(in, "path", "%s", SYSCONFDIR "/profile.d/zz-collective.sh");
}

static bool order_has(const struct inspection *in, const char *flag)
{
	bool value = false;

	return json_as_bool(json_get(in->order, flag), &value) && value;
}

static void inspect_units(struct inspection *in)
{
	const char *keys = json_text(json_get(in->order, "keys"));
	struct boot_units units;

	if (!keys)
		return;
	boot_units_check(keys, order_has(in, "builtin"), &units);
	if (*units.disabled)
		inspect_problem(in, "disabled", "%s", units.disabled);
	if (*units.masked)
		inspect_problem(in, "masked", "%s", units.masked);
}

static void inspect_all(struct inspection *in)
{
	bool full = order_has(in, "full"), lists = json_at(in->order, "folders");

	if (full || !lists) {
		CLEANUP(freep) char *ssh = file_join(in->etc, "ssh");
		bool serves = order_has(in, "serves") || file_exists(ssh);

		json_set_bool(in->report, "serves", serves);
		inspect_site(in);
		if (serves) {
			inspect_pyghmi(in);
			inspect_path(in);
			inspect_keys(in);
			inspect_boot_files(in);
			inspect_floating(in);
		}
		if (serves && json_at(in->report, "uuid"))
			inspect_ports(in, full);
	}
	if (full)
		inspect_units(in);
	if (lists)
		inspect_tree(in);
}

int inspect_run(void)
{
	CLEANUP(buf_done) struct buf input = BUF_INIT(ORDER_MAX);
	CLEANUP(buf_done) struct buf output = BUF_INIT(REPORT_MAX);
	CLEANUP(json_freep) json *order = NULL;
	CLEANUP(json_freep) json *report = json_new_object();
	CLEANUP(json_freep) json *full = json_new_object();
	struct inspection in = {.report = report, .full = full};
	struct err err = {""};
	double seconds, reserve;

	/* it reads the master key; and nobody would end it after a crash of the agent */
	prctl(PR_SET_DUMPABLE, 0);
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (file_read_fd(STDIN_FILENO, "the order", &input, NULL) < 0 ||
		json_parse(buf_cstr(&input), input.len, &order, NULL) < 0 ||
		json_str(order, "name", &in.name, NULL) < 0 ||
		json_str(order, "files", &in.files, NULL) < 0 ||
		json_str(order, "etc", &in.etc, NULL) < 0 ||
		json_number(order, "seconds", &seconds, NULL) < 0 || seconds < 0 || seconds > 1e6) {
		fputs("collectived: --inspect is for internal use; use collective check\n", stderr);
		return EXIT_FAILURE;
	}
	in.order = order;
	/* The reserve is for starting this process and for the report, also on a busy server. */
	reserve = MAX(0.15 * seconds, MIN(0.5 * seconds, 2.5));
	in.until = clock_boot() + (usec_t)((seconds - reserve) * USEC_PER_SEC);
	in.problems = json_set(report, "problems", json_new_object());
	if (json_is_object(json_at(order, "names")))
		json_set(report, "addresses", resolver_run(json_at(order, "names"), in.until));
	else if (order_has(&in, "start"))
		inspect_start(&in);
	else if (conf_check_owner(CONF_HARDWARE_FILES, in.files, &err) == 0)
		inspect_all(&in);
	else
		inspect_problem(
			&in, "unreadable", "hardware.files is not safe for root: %s", err.text);
	if (json_print(report, &output) < 0 || puts(buf_cstr(&output)) < 0)
		return EXIT_FAILURE;
	if (json_at(report, "addresses"))
		_exit(fflush(stdout) == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
	return EXIT_SUCCESS;
}

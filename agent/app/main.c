/*
 * collectived: reads its options and runs the agent, or prints what was asked for.
 */
#include "config.h"

#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <openssl/crypto.h>

#include "app/agent.h"
#include "app/folder.h"
#include "app/trial.h"
#include "base/buf.h"
#include "base/log.h"
#include "base/macros.h"
#include "base/text.h"
#include "bridge/bridge.h"
#include "check/inspect.h"
#include "conf/conf.h"
#include "core/coord.h"
#include "core/failover.h"
#include "core/rekey.h"
#include "core/switchover.h"
#include "findings/findings.h"
#include "follow/permit.h"
#include "hookrun/hooks_runner.h"
#include "guard/guard.h"
#include "local/builtin_etcd.h"
#include "member/etcd_access.h"
#include "supervisor/supervisor.h"

enum {
	OPT_HELP_CONFIG = 256,
	OPT_SAMPLE_CONFIG,
	OPT_MDOC_CONFIG,
	OPT_DUMP_STATES,
	OPT_DUMP_FINDINGS,
	OPT_ETCD,
	OPT_GUARD,
	OPT_MOVE_FILES,
	OPT_PRINT_SETUP,
	OPT_TRY_RESTORE,
	OPT_TRY_SERVER,
	OPT_PRINT_ETCD_ACCESS,
	OPT_BRIDGE,
	OPT_INSPECT,
	OPT_RELAY_HOOK,
	OPT_RUN_HOOK
};

/* Both getopt's table and the help are made from these rows. Options without a help text are internal: the agent
 * starts itself with them to run hooks (hookrun/hooks_runner.h) and to read confluent's files (check/inspect.h), and
 * `collective hardware` (app/folder.h, app/trial.h) and `collective etcdctl` (member/etcd_access.h) use them, as does `make regen-docs`. */
static const struct {
	const char *name;
	int value;
	const char *argument;
	const char *help;
	int (*beside)(const struct conf *conf); /* runs in place of the agent */
} options[] = {
	{"config", 'c', "FILE", "read this configuration file instead of the default"},
	{"test", 't', NULL, "check the configuration, report all problems, and exit"},
	{"debug", 'd', NULL, "log at debug level"},
	{"help-config", OPT_HELP_CONFIG, NULL, "print all configuration options, and exit"},
	{"sample-config", OPT_SAMPLE_CONFIG, NULL, "print a sample configuration, and exit"},
	{"mdoc-config", OPT_MDOC_CONFIG, NULL, "print the options part of collective.conf(5)"},
	{"dump-states", OPT_DUMP_STATES, "FORMAT",
		"print the state machines (markdown, mdoc or graphviz), and exit"},
	{"dump-findings", OPT_DUMP_FINDINGS, NULL, NULL},
	{"etcd", OPT_ETCD, NULL, "run the supervisor of the built-in etcd, instead of the agent",
		supervisor_run},
	{"guard", OPT_GUARD, NULL, "run the guard, which closes consoles, instead of the agent",
		guard_run},
	{"move-files", OPT_MOVE_FILES, NULL, NULL, folder_move},
	{"print-setup", OPT_PRINT_SETUP, NULL, NULL, folder_print_setup},
	{"try-restore", OPT_TRY_RESTORE, NULL, NULL, trial_restore},
	{"try-server", OPT_TRY_SERVER, NULL, NULL, trial_server},
	{"print-etcd-access", OPT_PRINT_ETCD_ACCESS, NULL, NULL, etcd_access_print},
	{"bridge", OPT_BRIDGE, NULL,
		"run the bridge, which gives confluent the database, instead of the agent",
		bridge_run},
	{"inspect", OPT_INSPECT, NULL, NULL},
	{"relay-hook", OPT_RELAY_HOOK, "PROGRAM", NULL},
	{"run-hook", OPT_RUN_HOOK, NULL, NULL},
	{"version", 'V', NULL, "print the version, and exit"},
	{"help", 'h', NULL, "print this help, and exit"},
};

static void print_help(void)
{
	printf("Usage: collectived [OPTION]...\n"
	       "Coordination agent of a collective of management servers; runs in the foreground.\n"
	       "\n");
	for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
		char name[48];

		if (!options[i].help)
			continue;
		snprintf(name, sizeof(name), "--%s%s%s", options[i].name,
			options[i].argument ? "=" : "",
			options[i].argument ? options[i].argument : "");
		if (options[i].value < OPT_HELP_CONFIG)
			printf("  -%c, %-22s %s\n", options[i].value, name, options[i].help);
		else
			printf("      %-22s %s\n", name, options[i].help);
	}
	printf("\nThe default configuration is %s. See collectived(8).\n", conf_default_path);
}

/* Prints the state machines from the tables that they run by, for docs/reference/states.md and collectived(8). */
static int print_states(const char *format)
{
	static const struct sm_machine *const others[] = {&rekey_machine, &failover_machine,
		&builtin_etcd_machine, &bridge_machine, &permit_machine, &switchover_machine};
	CLEANUP(buf_done) struct buf text = BUF_INIT((size_t)1 << 20);
	int (*print)(const struct sm_machine *machine, struct buf *b) = NULL;
	int rc;

	if (text_eq(format, "markdown"))
		print = sm_print_markdown;
	else if (text_eq(format, "mdoc"))
		print = sm_print_mdoc;
	else if (text_eq(format, "graphviz"))
		print = sm_print_graphviz;
	rc = print ? 0 : -EINVAL;
	for (unsigned i = 0; rc == 0 && coord_machine(i); i++)
		rc = print(coord_machine(i), &text);
	for (size_t i = 0; rc == 0 && i < ARRAY_SIZE(others); i++)
		rc = print(others[i], &text);
	if (rc == 0 && print == sm_print_markdown)
		rc = permit_print_kills(&text);
	if (rc < 0) {
		fprintf(stderr,
			"collectived: unknown format '%s' (expected markdown, mdoc or graphviz)\n",
			format);
		return EXIT_FAILURE;
	}
	fputs(buf_cstr(&text), stdout);
	return EXIT_SUCCESS;
}

static int print_findings(void)
{
	CLEANUP(buf_done) struct buf table = BUF_INIT((size_t)1 << 20);

	if (findings_print_markdown(&table) < 0)
		return EXIT_FAILURE;
	fputs(buf_cstr(&table), stdout);
	return EXIT_SUCCESS;
}

static int check_configuration(const char *path)
{
	struct conf_problems problems;

	if (conf_check(path ? path : conf_default_path, path != NULL, &problems) < 0) {
		conf_problems_print(&problems, stderr);
		return EXIT_FAILURE;
	}
	if (*problems.unsafe.text)
		fprintf(stderr, "collectived: warning: %s\n", problems.unsafe.text);
	printf("%s: no problems\n", path ? path : conf_default_path);
	return EXIT_SUCCESS;
}

/* Runs what needs nothing but the configuration. */
static int run_beside_agent(int (*run)(const struct conf *), const char *path, bool debug)
{
	struct conf_problems problems;
	CLEANUP(conf_freep) struct conf *conf = NULL;

	if (conf_load(&conf, path ? path : conf_default_path, path != NULL, &problems) < 0) {
		conf_problems_print(&problems, stderr);
		return EXIT_FAILURE;
	}
	log_set_level(NULL, debug ? "debug" : conf->log.level);
	return run(conf);
}

static int print_and_exit(int value, const char *argument)
{
	switch (value) {
	case OPT_HELP_CONFIG:
		conf_help(stdout);
		return EXIT_SUCCESS;
	case OPT_SAMPLE_CONFIG:
		conf_sample(stdout);
		return EXIT_SUCCESS;
	case OPT_MDOC_CONFIG:
		conf_mdoc(stdout);
		return EXIT_SUCCESS;
	case OPT_DUMP_STATES:
		return print_states(argument);
	case OPT_DUMP_FINDINGS:
		return print_findings();
	case OPT_INSPECT:
		return inspect_run();
	case OPT_RELAY_HOOK:
		return hooks_relay(argument);
	case OPT_RUN_HOOK:
		return hooks_runner(STDIN_FILENO);
	case 'V':
		printf("collectived %s\n", PACKAGE_VERSION);
		return EXIT_SUCCESS;
	default:
		print_help();
		return EXIT_SUCCESS;
	}
}

int main(int argc, char **argv)
{
	struct option longs[ARRAY_SIZE(options) + 1] = {{0}};
	struct agent_options agent = {.config_path = NULL};
	int (*beside)(const struct conf *) = NULL;
	bool test = false;
	int value, row = 0;

	/* An abandoned worker may still use OpenSSL while the process exits. */
	OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
	conf_set_silence_check(findings_check_silence);
	for (size_t i = 0; i < ARRAY_SIZE(options); i++)
		longs[i] = (struct option){.name = options[i].name,
			.has_arg = options[i].argument ? required_argument : no_argument,
			.val = options[i].value};
	while ((value = getopt_long(argc, argv, "c:tdVh", longs, &row)) != -1) {
		switch (value) {
		case 'c':
			agent.config_path = optarg;
			break;
		case 't':
			test = true;
			break;
		case 'd':
			agent.debug = true;
			break;
		case '?':
			fprintf(stderr, "Try collectived --help\n");
			return EXIT_FAILURE;
		default:
			/* getopt sets the row only for long options */
			if (value < OPT_HELP_CONFIG || !options[row].beside)
				return print_and_exit(value, optarg);
			beside = options[row].beside;
		}
	}
	if (optind < argc) {
		fprintf(stderr, "collectived: unexpected argument '%s'\n", argv[optind]);
		return EXIT_FAILURE;
	}
	if (test)
		return check_configuration(agent.config_path);
	if (beside)
		return run_beside_agent(beside, agent.config_path, agent.debug);
	return agent_run(&agent);
}

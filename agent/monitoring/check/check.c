#include "config.h"
#include "check/check.h"

#include "accounts/accounts.h"
#include "base/mem.h"
#include "base/text.h"
#include "check/check_private.h"
#include "check/inspector.h"
#include "conf/conf.h"
#include "database/database.h"
#include "hardware/hardware.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "status/status.h"

/* The problems of a report (check/inspect.h). Rows of the scope OWN are also reported without a survey. */
static const struct {
	const char *problem;
	enum finding_id id;
	bool always; /* else only where the site deploys */
} problems[] = {
	{"problems/unreadable", FINDING_FILES_UNREADABLE, true},
	{"problems/path", FINDING_COMMAND_PATH, true},
	{"problems/denied", FINDING_FILES_DENIED},
	{"problems/initialize", FINDING_NOT_INITIALIZED},
	{"problems/published", FINDING_FOREIGN_KEYS},
	{"problems/ssh_key", FINDING_SSH_KEY},
	{"problems/ssh_mode", FINDING_SSH_KEY_MODE},
	{"problems/archive", FINDING_SITE_ARCHIVE},
	{"problems/images", FINDING_BOOT_IMAGE},
	{"problems/web", FINDING_WEB_SERVER},
	{"problems/certificate", FINDING_WEB_CERTIFICATE},
	{"problems/tftp", FINDING_TFTP},
	{"problems/ports", FINDING_BOOT_PORTS},
};

bool report_flag(const json *report, const char *name)
{
	bool value = false;

	return json_as_bool(json_get(report, name), &value) && value;
}

const char *report_text(const json *report, const char *path)
{
	return json_text(json_at(report, path));
}

void check_judge(
	const struct check *check, const json *report, bool deploys, const char *ret[FINDING_ROWS])
{
	const char *ours = accounts_uuid(database_accounts(check->env.database), NULL);
	const char *theirs = report_text(report, "uuid");

	for (size_t i = 0; i < ARRAY_SIZE(problems); i++)
		ret[problems[i].id] = deploys || problems[i].always
					      ? report_text(report, problems[i].problem)
					      : NULL;
	ret[FINDING_SITE_UUID] =
		deploys && report_flag(report, "serves") && ours && !text_eq(ours, theirs) ? theirs
											   : NULL;
}

static bool check_is_followed(const struct check *check)
{
	return check->env.parts->hardware && hardware_is_followed(check->env.parts->hardware);
}

static bool check_has_confluent(const struct check *check)
{
	return check_is_followed(check) ||
	       (check->env.parts->hardware && hardware_is_set_up(check->env.parts->hardware));
}

json *check_order(const struct check *check)
{
	const struct conf *conf = check->env.rt->conf;
	json *order = json_new_object();

	json_set_str(order, "name", check->env.rt->identity->name);
	json_set_str(order, "files", conf->hardware.files);
	json_set_str(order, "etc", conf->hardware.folder);
	json_set_str(order, "keys", conf->paths.config_dir);
	json_set_bool(order, "serves", check_has_confluent(check));
	if (check->opened)
		json_set(order, "opened", json_clone(check->opened));
	return order;
}

/* ---- the cheap tests ---- */

/* report NULL: there is nothing to test. A confluent that is fed installs no nodes, whatever files there are. */
static void check_publish(struct check *check, const json *report)
{
	const char *details[FINDING_ROWS] = {NULL};
	const char *site = report_text(report, "site");
	bool followed = check_is_followed(check);

	check_judge(check, report, followed && report_flag(report, "deploys"), details);
	for (size_t i = 0; i < ARRAY_SIZE(problems); i++) {
		if (finding_rows[problems[i].id].scope == SCOPE_OWN)
			status_report(check->env.status, problems[i].id, details[problems[i].id]);
	}
	status_report(check->env.status, FINDING_SITE_UUID, details[FINDING_SITE_UUID]);
	if (!report || !followed || details[FINDING_FILES_UNREADABLE])
		site = NULL;
	else if (!site)
		site = SITE_NONE;
	status_set_installation(check->env.status, report_text(report, "pyghmi"), site);
}

static void check_on_report(const json *report, void *arg)
{
	struct check *check = arg;

	check->request = NULL;
	if (json_at(report, "opened")) {
		json_free(check->opened);
		check->opened = json_clone(json_at(report, "opened"));
	}
	check_publish(check, report);
}

static void check_on_timer(void *arg)
{
	struct check *check = arg;

	loop_timer_after(check->timer, CHECK_PERIOD);
	if (!check_has_confluent(check))
		check_publish(check, NULL);
	else if (!check->request)
		check->request = inspector_ask(check->periodic, check_order(check),
			CHECK_SECONDS * USEC_PER_SEC, check_on_report, check);
}

/* ---- life ---- */

void check_attach(struct check *check)
{
	loop_timer_after(check->timer, USEC_PER_SEC);
}

struct check *check_new(const struct check_env *env)
{
	static const char *const argv[] = {"/proc/self/exe", "--inspect", NULL};
	struct check *check = xcalloc(1, sizeof(*check));

	check->env = *env;
	check->questions = inspector_new(env->rt->loop, argv);
	check->periodic = inspector_new(env->rt->loop, argv);
	check->timer = loop_timer_new(env->rt->loop, "check", check_on_timer, check);
	list_init(&check->answers);
	return check;
}

void check_free(struct check *check)
{
	if (!check)
		return;
	inspector_cancel(check->request);
	inspector_free(check->periodic);
	inspector_free(check->questions);
	loop_timer_free(check->timer);
	json_free(check->opened);
	free(check);
}

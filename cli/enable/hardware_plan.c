#include "config.h"
#include "cli/enable/hardware_plan.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#define OLDEST_FOLLOWER "3.9"

/* True: confluent uses its folder as a server of its own, or will at its next start. */
static bool plan_is_first(const struct hardware_facts *f)
{
	return f->dropin == DROPIN_NONE || f->dropin == DROPIN_LEAVING;
}

static bool plan_has_followed(const struct hardware_facts *f)
{
	return f->key || f->archived || f->edited || f->bridge;
}

bool hardware_plan_is_unfinished(const struct hardware_facts *f)
{
	return f->phase == PHASE_IMPORTING || f->phase == PHASE_RETURNING;
}

enum switchover_phase hardware_plan_former_phase(
	const struct hardware_facts *f, const struct hardware_markers *markers)
{
	const bool imported = markers->imported || f->key || f->archived ||
			      (markers->kept && f->member && f->withdrawn);

	if (!imported && (markers->enabling || markers->importing))
		return PHASE_IMPORTING;
	if (markers->enabling && !f->loaded)
		return f->key ? PHASE_CONNECTING : PHASE_RETURNING;
	if (f->withdrawn && f->dropin != DROPIN_NONE)
		return PHASE_LEAVING;
	if (imported)
		return f->withdrawn ? PHASE_DISABLED : PHASE_ENABLED;
	if (plan_is_first(f))
		return PHASE_OWN;
	if (f->saved || (f->moved && !f->member))
		return PHASE_IMPORTING;
	return f->database ? PHASE_WITHOUT_USERS : PHASE_ENABLED;
}

enum switchover_phase hardware_plan_first_phase(const struct hardware_facts *f)
{
	switch (f->phase) {
	case PHASE_OWN:
		return PHASE_IMPORTING;
	case PHASE_LEAVING:
	case PHASE_DISABLED:
	case PHASE_RETURNING:
		return f->member || !f->moved ? PHASE_RETURNING : PHASE_IMPORTING;
	default:
		return f->phase;
	}
}

enum switchover_phase hardware_plan_last_phase(const struct hardware_facts *f)
{
	switch (f->phase) {
	case PHASE_OWN:
	case PHASE_IMPORTING:
		return PHASE_OWN;
	case PHASE_LEAVING:
	case PHASE_DISABLED:
	case PHASE_RETURNING:
		return PHASE_DISABLED;
	default:
		return f->ran || f->at_home ? PHASE_DISABLED : PHASE_OWN;
	}
}

/* True: confluent has a database that `enable` takes in this phase. Beside an archive, cfg/ has only what the collective has
 * given to confluent. */
static bool plan_takes(const struct hardware_facts *f, enum switchover_phase phase)
{
	return hardware_plan_first_phase(f) == phase && !f->archived &&
	       (f->database || f->at_home || f->saved);
}

static int plan_check_server(const struct hardware_facts *f, struct err *err)
{
	if (!f->root)
		return err_set(err, -EPERM, "only root may change how confluent runs");
	if (!f->systemd)
		return err_set(err, -ENOSYS,
			"this server does not run systemd: start confluent with folders of its own "
			"in place of /run/confluent and /etc/confluent, and set hardware.socket in "
			"collective.conf");
	if (f->shared)
		return err_set(err, -EINVAL,
			"paths.config_dir in collective.conf names confluent's folder: remove that "
			"option, and the agent moves its files to a folder of its own");
	return 0;
}

static int plan_check_confluent(const struct hardware_facts *f, struct err *err)
{
	if (f->unit == UNIT_MISSING)
		return err_set(err, -ENOENT,
			"confluent is not installed here (systemd has no confluent.service): "
			"install it, or set hardware.socket in collective.conf for another program "
			"that speaks its protocol");
	if (f->unit == UNIT_MASKED)
		return err_set(
			err, -EACCES, "confluent.service is masked: systemctl unmask confluent");
	if (f->elsewhere)
		return err_set(err, -EINVAL,
			"hardware.socket in collective.conf names another program: remove that "
			"option and restart collectived first");
	/* A fed confluent does not read that file. One that follows already loses nothing more. */
	if (f->hidden && !f->loaded && !hardware_plan_why_fed(f))
		return err_set(err, -EINVAL,
			"confluent would get a private /run/confluent, but its service.cfg has a "
			"path there. %s. Then restart confluent, and repeat this command",
			f->hidden);
	if (f->phase == PHASE_LEAVING && (f->next || f->archived))
		return err_set(err, -EBUSY,
			"'collective hardware disable' has not finished: repeat it first");
	if (f->no_tool && plan_takes(f, PHASE_RETURNING) && f->side != SIDE_COLLECTIVE)
		return err_set(err, -ENOENT,
			"what confluent has changed since 'hardware disable' can't be read, "
			"because "
			"there is no confluentdbutil in /opt/confluent/bin or in PATH: reinstall "
			"confluent");
	if (f->no_tool && plan_takes(f, PHASE_IMPORTING) && plan_is_first(f) && !f->at_home &&
		!f->dump && !f->saved)
		return err_set(err, -ESRCH,
			"confluent has a database here but does not answer, so its nodes can't be "
			"read: systemctl start confluent, or specify the folder of a dump "
			"(confluentdbutil dump)");
	return 0;
}

bool hardware_plan_is_too_old(const char *version)
{
	return version && isdigit((unsigned char)*version) &&
	       strverscmp(version, OLDEST_FOLLOWER) < 0;
}

const char *hardware_plan_why_fed(const struct hardware_facts *f)
{
	if (f->feed)
		return "confluent runs in fed mode, as requested by --feed";
	/* One that an earlier release has made a follower stays one. */
	if (f->too_old && !f->loaded)
		return "confluent runs in fed mode, because it is too old to follow the agent: "
		       "upgrade it to " OLDEST_FOLLOWER " or later";
	if (f->other_version)
		return "confluent runs in fed mode, because its protocol version is not v4";
	if (f->other_port)
		return "confluent runs in fed mode, because it can follow only an agent whose "
		       "member.port is 13001";
	if (f->no_tool && !f->key)
		return "confluent runs in fed mode, because there is no confluentdbutil to read "
		       "its master key";
	return NULL;
}

bool hardware_plan_imports_nodes(const struct hardware_facts *f)
{
	return !f->dump && plan_takes(f, PHASE_IMPORTING) &&
	       (!f->no_tool || f->at_home || f->saved);
}

bool hardware_plan_imports_users(const struct hardware_facts *f)
{
	return !hardware_plan_why_fed(f) && f->database &&
	       (plan_takes(f, PHASE_IMPORTING) || plan_takes(f, PHASE_WITHOUT_USERS));
}

static bool plan_compares(const struct hardware_facts *f)
{
	return plan_takes(f, PHASE_RETURNING) && !f->no_tool;
}

static bool plan_reads(const struct hardware_facts *f)
{
	if (!plan_is_first(f) || (f->no_tool && !f->at_home))
		return false;
	return hardware_plan_imports_nodes(f) || plan_compares(f);
}

unsigned hardware_plan_rest(const struct hardware_facts *f)
{
	unsigned steps = 0;

	if (f->dump || hardware_plan_imports_nodes(f) || hardware_plan_imports_users(f))
		steps = f->waits && !f->member ? STEP_LATER : STEP_IMPORT;
	if (plan_compares(f))
		steps |= STEP_RETURN;
	if (steps == STEP_LATER || hardware_plan_why_fed(f))
		return steps;
	if (!f->key)
		steps |= STEP_KEY;
	if (!f->key || !f->prepared || f->dropin != DROPIN_FOLLOWER || !f->behind)
		steps |= STEP_FOLLOW | STEP_LOAD;
	if (!f->bridge)
		steps |= STEP_BRIDGE;
	if (f->member && (!f->leads || !f->loaded))
		steps |= STEP_LOAD;
	return steps;
}

int hardware_plan_enable(const struct hardware_facts *f, unsigned *ret_steps, struct err *err)
{
	bool fed = hardware_plan_why_fed(f) != NULL;
	bool imported = !fed && f->key && !hardware_plan_is_unfinished(f) && !plan_is_first(f);
	unsigned steps = f->guard ? 0 : STEP_GUARD;
	int rc = plan_check_server(f, err);

	if (rc == 0)
		rc = plan_check_confluent(f, err);
	if (rc < 0)
		return rc;
	if (plan_reads(f))
		steps |= STEP_READ;
	if (!f->moved || f->withdrawn)
		steps |= STEP_STOP_AGENT | STEP_FILES;
	if (fed && plan_has_followed(f))
		steps |= STEP_STOP_AGENT | STEP_UNFOLLOW;
	if (steps & STEP_UNFOLLOW ||
		(!imported &&
			(!f->behind || (f->dropin != DROPIN_FED && f->dropin != DROPIN_FED_ONLY))))
		steps |= STEP_DROPIN | STEP_STOP | STEP_START;
	if (steps & STEP_STOP_AGENT || !f->agent)
		steps |= STEP_START_AGENT;
	*ret_steps = steps | hardware_plan_rest(f);
	return 0;
}

bool hardware_plan_returns(const struct hardware_facts *f)
{
	return (f->ran || f->at_home) && f->unit != UNIT_MISSING && f->unit != UNIT_MASKED;
}

/* Adds the steps that give confluent the present database, if it is to get that. */
static int plan_present(const struct hardware_facts *f, unsigned *steps, struct err *err)
{
	if (hardware_plan_is_unfinished(f) || f->phase == PHASE_OWN || f->phase == PHASE_DISABLED)
		return 0;
	/* The database of an interrupted command is used only if the member has not gone on since. */
	if (f->phase == PHASE_LEAVING && f->withdrawn && !f->serves) {
		*steps |= f->next ? STEP_SWITCH : 0;
		return 0;
	}
	if (!(f->ran || f->at_home) || f->unit == UNIT_MISSING)
		return 0;
	if (f->unit == UNIT_MASKED)
		return err_set(
			err, -EACCES, "confluent.service is masked: systemctl unmask confluent");
	if (f->no_tool)
		return err_set(err, -ENOENT,
			"confluent can't get the present database, because there is no "
			"confluentdbutil in /opt/confluent/bin or in PATH: reinstall confluent");
	if (!f->agent)
		return err_set(err, -ESRCH,
			"confluent can't get the present database, because the agent does not "
			"answer: %s",
			f->at_home ? "run 'collective hardware enable' first"
				   : "systemctl start collectived");
	*steps |= STEP_EXPORT | STEP_SWITCH;
	return 0;
}

int hardware_plan_disable(const struct hardware_facts *f, unsigned *ret_steps, struct err *err)
{
	bool returns = hardware_plan_returns(f);
	unsigned steps = STEP_UNGUARD | STEP_DROPIN;
	int rc = plan_check_server(f, err);

	*ret_steps = 0;
	if (rc < 0 || (f->dropin == DROPIN_NONE && !plan_has_followed(f) &&
			      f->phase != PHASE_LEAVING && !hardware_plan_is_unfinished(f)))
		return rc;
	rc = plan_present(f, &steps, err);
	if (rc < 0)
		return rc;
	if (plan_has_followed(f))
		steps |= STEP_STOP_AGENT;
	if (plan_has_followed(f) && !(steps & STEP_SWITCH))
		steps |= STEP_UNFOLLOW;
	if (f->unit == UNIT_RUNNING && (!f->at_home || steps & (STEP_UNFOLLOW | STEP_SWITCH)))
		steps |= STEP_STOP;
	/* confluent on its own needs the member's port, and opens the consoles of its nodes */
	if (!f->moved || (returns && (!f->withdrawn || f->serves)))
		steps |= STEP_STOP_AGENT | STEP_FILES;
	if (returns && (!f->at_home || steps & STEP_STOP))
		steps |= STEP_START;
	if (steps & STEP_STOP_AGENT || !f->agent)
		steps |= STEP_START_AGENT;
	*ret_steps = steps;
	return 0;
}

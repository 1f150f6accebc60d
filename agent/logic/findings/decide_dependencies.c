/*
 * The rows about what a member depends on, from struct dependencies.
 */
#include "config.h"
#include "findings/decide.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"

#define MIB ((uint64_t)1 << 20)
#define DAY (86400 * USEC_PER_SEC)

/* In seconds. The pulse comes every 15 s. */
#define PULSE_AGE_MAX  24
#define HOOK_DELAY_MAX 20
#define DISK_WAIT_MAX  15
#define CLOCK_SKEW_MAX 5
/* Each start has errors that pass by themselves. */
#define ERROR_AGE_MIN 12

#define DISK_FREE_MIN	 (2048 * MIB)
#define CERTIFICATE_NEAR (30 * DAY)

static bool longer(usec_t duration, int seconds)
{
	return duration > seconds * USEC_PER_SEC;
}

static void decide_append(char **text, const char *separator, const char *more)
{
	CLEANUP(freep) char *before = *text;

	*text = xasprintf("%s%s%s", before, separator, more);
}

/* ---- etcd ---- */

void decide_writes(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (longer(f->depends.pulse_age, PULSE_AGE_MAX) && !f->depends.write_error)
		findings_add(
			list, id, f->name, (size_t)(f->depends.pulse_age / USEC_PER_SEC), NULL);
}

void decide_etcd_quota(const struct facts *f, enum finding_id id, struct findings *list)
{
	uint64_t quota = f->depends.etcd_quota;

	if (quota && f->depends.etcd_size > quota / 5 * 4)
		findings_add(list, id, f->name, (size_t)(quota / MIB), NULL);
}

void decide_etcd_behind(const struct facts *f, enum finding_id id, struct findings *list)
{
	for (size_t i = 0; i < f->n_members && f->quorum; i++) {
		const struct member_facts *m = &f->members[i];

		if (m->etcd_role == ETCD_ROLE_VOTER && m->etcd_state == ETCD_STATE_BEHIND)
			findings_add(list, id, m->name, 0, NULL);
	}
}

void decide_etcd_start(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (longer(f->depends.etcd_error_age, ERROR_AGE_MIN))
		findings_add_own(f, id, list, f->depends.etcd_error);
}

void decide_invalid_keys(const struct facts *f, enum finding_id id, struct findings *list)
{
	const struct dependencies *d = &f->depends;
	CLEANUP(freep) char *detail = NULL;
	struct finding *finding;

	if (!d->invalid_keys)
		return;
	if (d->invalid_key && d->invalid_keys > 1)
		detail = xasprintf(", such as %s", d->invalid_key);
	finding = findings_add_named(list, id, NULL, d->invalid_keys, detail, d->invalid_key);
	if (detail)
		finding_set_quote(finding, ": %s", d->invalid_why);
	else if (d->invalid_key)
		finding_set_quote(finding, ": %s: %s", d->invalid_key, d->invalid_why);
	else
		finding_set_remedy(
			finding, "Correct or delete the keys that journalctl -u collectived names");
}

/* ---- other members ---- */

static void decide_port(const struct facts *f, const struct port_facts *port, enum finding_id id,
	struct findings *list)
{
	CLEANUP(freep) char *detail = NULL;
	CLEANUP(freep) char *where = NULL;
	struct finding *finding;

	if (!port->member)
		return;
	detail = xasprintf("%s: %s", port->member, port->error);
	finding = findings_add(list, id, f->name, (size_t)port->port, detail);
	finding->peer = xstrdup(port->member);
	if (port->unrouted) {
		finding_set_local_remedy(finding,
			"On %s, add a route to %s; or on %s, set member.address to an address that "
			"all members reach, and restart collectived",
			f->name, port->unrouted, port->member);
		return;
	}
	if (!port->command) {
		finding_set_remedy(finding,
			"On %s, check that etcd is running and listening: journalctl -u "
			"collectived-etcd; ss -ltn",
			port->member);
		return;
	}
	where = xasprintf("; for example, on %s: ", port->member);
	decide_append(&finding->remedy, where, port->command);
}

void decide_etcd_port(const struct facts *f, enum finding_id id, struct findings *list)
{
	decide_port(f, &f->depends.ports[PORT_ETCD], id, list);
}

void decide_member_port(const struct facts *f, enum finding_id id, struct findings *list)
{
	const struct port_facts *ports = f->depends.ports;

	decide_port(f, &ports[PORT_NEXT], id, list);
	if (!text_eq(ports[PORT_OTHER].member, ports[PORT_NEXT].member))
		decide_port(f, &ports[PORT_OTHER], id, list);
}

/* The measurement is too small by up to the duration of the probe, and the text truncates it. From an hour on, the text has
 * no seconds, so the skew is rounded to minutes. */
static usec_t round_skew(usec_t skew)
{
	usec_t to_minutes = skew + 30 * USEC_PER_SEC;

	return to_minutes >= 3600 * USEC_PER_SEC ? to_minutes : skew + USEC_PER_SEC / 2;
}

void findings_add_clock(struct findings *list, const char *member, const char *other, usec_t ahead,
	const char *consequence)
{
	char duration[NUM_DURATION_MAX];
	CLEANUP(freep)
	char *detail = xasprintf("%s %s that of %s%s",
		num_format_duration(round_skew(llabs(ahead)), duration),
		ahead < 0 ? "behind" : "ahead of", other, consequence);

	findings_add(list, FINDING_CLOCK, member, 0, detail)->minor =
		llabs(ahead) < CLOCK_SKEW_FATAL;
}

void decide_clock(const struct facts *f, enum finding_id id UNUSED, struct findings *list)
{
	const struct dependencies *d = &f->depends;

	if (!f->quorum && !f->removed && llabs(d->absent.ahead) >= CLOCK_SKEW_FATAL)
		findings_add_clock(list, f->name, d->absent.member, -d->absent.ahead,
			", so etcd's certificates are refused and it has no quorum");
	else if (longer(llabs(d->neighbour.ahead), CLOCK_SKEW_MAX))
		findings_add_clock(list, f->name, d->neighbour.member, -d->neighbour.ahead, "");
}

/* ---- disks and files ---- */

/* The rows exclude each other. */
static enum finding_id decide_disk_row(const struct disk_facts *disk)
{
	if (!disk->size)
		return FINDING_ROWS;
	if (disk->read_only)
		return FINDING_DISK_READ_ONLY;
	if (disk->free < MIB || disk->no_inodes)
		return FINDING_DISK_FULL;
	return disk->free < MIN(disk->size / 10, DISK_FREE_MIN) ? FINDING_DISK_SPACE : FINDING_ROWS;
}

void decide_disks(const struct facts *f, enum finding_id id, struct findings *list)
{
	for (size_t i = 0; i < DISKS; i++) {
		if (decide_disk_row(&f->depends.disks[i]) == id)
			findings_add_own(f, id, list, f->depends.disks[i].folder);
	}
}

void decide_log_disk(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (decide_disk_row(&f->depends.log_disk) != FINDING_ROWS)
		findings_add_own(f, id, list, f->depends.log_disk.folder);
}

void decide_disk_hangs(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (longer(f->depends.disk_wait, DISK_WAIT_MAX))
		findings_add_own(f, id, list, "");
}

void decide_files(const struct facts *f, enum finding_id id, struct findings *list)
{
	const struct err *error = f->depends.file_error;
	CLEANUP(freep) char *cause = NULL;
	struct finding *finding;

	if (!error)
		return;
	cause = xstrndup(error->text, error->cause_len ? error->cause_len : strlen(error->text));
	finding = findings_add(list, id, f->name, 0, cause);
	if (err_command(error))
		finding_set_command(finding, err_command(error));
	else if (f->depends.file_remedy)
		finding_set_local_remedy(finding, "On %s, %s", f->name, f->depends.file_remedy);
}

void decide_next_start(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (f->depends.start_error)
		finding_set_local_remedy(findings_add(list, id, f->name, 0, f->depends.start_error),
			"On %s, %s", f->name, f->depends.start_remedy);
}

void decide_key_missing(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (f->depends.key_missing)
		findings_add_own(f, id, list, f->depends.prefix);
}

/* ---- certificates ---- */

/* Continues a sentence about the certificate; new. NULL: its end is not near. A site that issues certificates for a few days
 * has no standing warning. */
static char *decide_expiry(const struct facts *f, const struct certificate_facts *c)
{
	usec_t left = c->not_after - f->depends.wall;
	char date[NUM_UTC_MAX];

	if (!c->not_after || left > usec_min(CERTIFICATE_NEAR, (c->not_after - c->not_before) / 5))
		return NULL;
	return xasprintf("%s %s", left > 0 ? "expires on" : "expired on",
		num_format_local(c->not_after, date));
}

void decide_certificate(const struct facts *f, enum finding_id id, struct findings *list)
{
	const char *error = f->depends.renewal_error;
	CLEANUP(freep)
	char *detail = decide_expiry(f, &f->depends.certificates[CERTIFICATE_MEMBER]);

	if (error && detail)
		decide_append(&detail, ", and can't be renewed: ", error);
	else if (error)
		detail = xasprintf("can't be renewed: %s", error);
	findings_add_own(f, id, list, detail);
}

void decide_authority(const struct facts *f, enum finding_id id, struct findings *list)
{
	CLEANUP(freep) char *detail = decide_expiry(f, &f->depends.certificates[CERTIFICATE_CA]);

	findings_add_own(f, id, list, detail);
}

static void decide_server_certificate(const struct facts *f, const struct endpoint_facts *endpoint,
	enum finding_id id, struct findings *list)
{
	CLEANUP(freep) char *expiry = decide_expiry(f, &endpoint->certificate);
	CLEANUP(freep) char *detail = NULL;

	if (!expiry)
		return;
	detail = xasprintf("the server certificate of etcd at %s %s", endpoint->url, expiry);
	finding_set_remedy(findings_add(list, id, f->name, 0, detail),
		"Renew the certificate on that server (etcd's --cert-file), and restart etcd "
		"there");
}

void decide_etcd_certificate(const struct facts *f, enum finding_id id, struct findings *list)
{
	for (size_t i = CERTIFICATE_ETCD; i <= CERTIFICATE_ETCD_CA; i++) {
		CLEANUP(freep) char *expiry = decide_expiry(f, &f->depends.certificates[i]);
		CLEANUP(freep) char *detail = NULL;

		if (expiry)
			detail = xasprintf("%s %s",
				i == CERTIFICATE_ETCD
					? "its certificate for etcd (etcd.certificate)"
					: "the certificate authority of etcd (etcd.ca)",
				expiry);
		findings_add_own(f, id, list, detail);
	}
	for (size_t i = 0; i < ENDPOINT_FACTS_MAX; i++)
		decide_server_certificate(f, &f->depends.endpoints[i], id, list);
}

/* ---- hooks ---- */

void decide_hook_failed(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (f->depends.hooks_failed)
		findings_add_named(list, id, f->name, f->depends.hooks_failed,
			f->depends.hook_error, f->depends.hook_program);
}

void decide_hook_refused(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (f->depends.hooks_refused)
		findings_add(list, id, f->name, f->depends.hooks_refused, f->depends.hook_refused);
}

void decide_hook_missing(const struct facts *f, enum finding_id id, struct findings *list)
{
	const struct dependencies *d = &f->depends;

	if (d->hooks_missing)
		findings_add_named(
			list, id, f->name, d->hooks_missing, d->hook_missing, d->hook_owner);
}

void decide_hook_backlog(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (longer(f->depends.hook_delay, HOOK_DELAY_MAX))
		findings_add(list, id, f->name, HOOK_DELAY_MAX, NULL);
}

/* ---- confluent ---- */

void decide_nodes_failing(const struct facts *f, enum finding_id id, struct findings *list)
{
	const struct dependencies *d = &f->depends;
	struct finding *finding;

	if (!d->failing_node)
		return;
	finding = findings_add_named(list, id, f->name, 0, NULL, d->failing_node);
	finding_set_quote(finding, ": %s", d->failing_error ? d->failing_error : "");
}

void decide_hardware(const struct facts *f, enum finding_id id, struct findings *list)
{
	const char *error = f->depends.hardware_error;

	if (error && longer(f->depends.hardware_error_age, ERROR_AGE_MIN))
		finding_set_quote(findings_add(list, id, f->name, 0, NULL), ": %s", error);
}

void decide_confluent_setup(const struct facts *f, enum finding_id id, struct findings *list)
{
	const struct dependencies *d = &f->depends;
	bool works = !d->confluent_down && !d->closed_port;
	CLEANUP(freep) char *detail = NULL;

	if (!d->setup_error)
		return;
	detail = xasprintf("%s: %s", works ? "would not work after a restart" : "does not work",
		d->setup_error);
	finding_set_local_remedy(
		findings_add(list, id, f->name, 0, detail), "On %s: %s", f->name, d->setup_remedy);
}

void decide_confluent_port(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (f->depends.closed_port)
		findings_add(list, id, f->name, (size_t)f->depends.closed_port, NULL);
}

void decide_confluent_unused(const struct facts *f, enum finding_id id, struct findings *list)
{
	struct finding *finding;

	if (!f->depends.confluent_unused)
		return;
	if (!f->depends.managed) {
		findings_add_own(f, id, list, "");
		return;
	}
	finding = findings_add(
		list, id, f->name, 0, ", so no member drives the hardware of its nodes");
	finding->parts.plural = xstrdup(", so no member drives the hardware of their nodes");
	finding->level = LEVEL_WARNING;
}

void decide_bridge_outdated(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (f->depends.bridge_outdated)
		findings_add_own(f, id, list, "");
}

/* ---- the configuration ---- */

void decide_config_differs(const struct facts *f, enum finding_id id, struct findings *list)
{
	const struct neighbour_facts *other = &f->depends.neighbour;
	bool restart = text_eq(other->option, "member.ttl") || text_eq(other->option, "etcd.quota");
	CLEANUP(freep) char *detail = NULL;

	if (!other->option)
		return;
	detail = xasprintf("%s = %lld, but %s has %lld", other->option, (long long)other->here,
		other->member, (long long)other->there);
	findings_add_named(list, id, f->name, 0, detail, restart ? "restart" : "reload");
}

#include "config.h"
#include "findings/stop_answers.h"

#include "base/mem.h"

void stop_answers_judge_links(struct stopping_etcd *etcd, struct stop_readiness *members, size_t n)
{
	for (size_t i = 0; i < n; i++)
		stopping_set_unreached(etcd, members[i].name, members[i].unreached);
	for (size_t i = 0; i < n; i++) {
		if (stopping_is_cut_off(etcd, members[i].unreached))
			err_set(&members[i].not_ready, 0, "it cannot reach etcd on %.200s",
				etcd->external ? "any working server" : members[i].unreached);
	}
}

/* ---- one server ---- */

/* Each includes the one before. The web server suffices for an identity image; a boot from the network needs an offer, too. */
enum service { BOOT_BY_WEB, BOOT_BY_OFFER, BOOT_BY_PXE, SERVICES };

/* The findings that end a service. Causes come before their consequences. */
static const struct {
	enum finding_id id;
	enum service service;
} faults[] = {
	{FINDING_FILES_UNREADABLE, BOOT_BY_WEB},
	{FINDING_NOT_INITIALIZED, BOOT_BY_WEB},
	{FINDING_FOREIGN_KEYS, BOOT_BY_WEB},
	{FINDING_SITE_UUID, BOOT_BY_WEB},
	{FINDING_WEB_SERVER, BOOT_BY_WEB},
	{FINDING_WEB_CERTIFICATE, BOOT_BY_WEB},
	{FINDING_BOOT_PORTS, BOOT_BY_OFFER},
	{FINDING_TFTP, BOOT_BY_PXE},
};

static bool is_silenced(
	const struct stop_site *site, const struct stop_server *s, enum finding_id id)
{
	return findings_is_silenced(s->silence, finding_rows[id].id) ||
	       findings_is_silenced(site->silence, finding_rows[id].id);
}

/* Returns the first service that is not known to work, and sets s->fault. */
static enum service server_judge(const struct stop_site *site, struct stop_server *s)
{
	CLEANUP(findings_done) struct findings list = {};
	const char *name = s->member->name;

	if (s->offline)
		s->fault = xasprintf("%s is offline", name);
	else if (s->error)
		s->fault = xasprintf("it is not known whether %s serves nodes: %s", name, s->error);
	else if (s->asked && !s->followed)
		s->fault = xasprintf("%s has no confluent that deploys nodes", name);
	if (s->fault || !s->asked)
		return BOOT_BY_WEB;
	for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
		const enum finding_id id = faults[i].id;

		/* The certificate need not fit at an address that no node uses. */
		if (!s->details[id] || (id == FINDING_WEB_CERTIFICATE && !s->rejected))
			continue;
		/* The later faults may be its consequences. */
		if (is_silenced(site, s, id))
			break;
		s->fault = xstrdup(findings_add(&list, id, name, 0, s->details[id])->text);
		return faults[i].service;
	}
	return SERVICES;
}

/* ---- all servers ---- */

/* True: the last keepalived that can take the floating addresses stops. */
static bool site_loses_addresses(const struct stop_site *site)
{
	bool lost = false;

	for (const struct stop_server *s = site->servers; s < site->servers + site->n_servers;
		s++) {
		if (!s->member || !s->followed || !s->floats || s->unheld)
			continue;
		if (stopping_stays(s->member))
			return false;
		lost |= s->member->stops;
	}
	return lost;
}

/* For each service, finds the members that would cease to provide it, and those that would go on. */
static void site_judge_servers(
	const struct stop_site *site, struct bitset lost[SERVICES], struct bitset left[SERVICES])
{
	const bool no_addresses = site_loses_addresses(site);

	for (uint32_t i = 0; i < site->n_servers; i++) {
		struct stop_server *s = &site->servers[i];
		const struct stopping_member *m = s->member;
		enum service lacks;

		if (!m)
			continue;
		lacks = server_judge(site, s);
		if (no_addresses && s->unheld && !m->stops && lacks != BOOT_BY_WEB &&
			!is_silenced(site, s, FINDING_KEEPALIVED_MISSING)) {
			free(s->fault);
			s->fault =
				xasprintf("keepalived does not run on %s, so nobody would hold the "
					  "address that its web server names",
					m->name);
			lacks = BOOT_BY_WEB;
		}
		if (m->error && !s->fault)
			s->fault = xasprintf("%s can't drive hardware: %s", m->name, m->error);
		for (enum service k = 0; k < SERVICES; k++) {
			if (m->stops && (k < lacks || s->error || s->timed_out))
				bitset_add(&lost[k], i);
			if (stopping_stays(m) && k < lacks && !m->error)
				bitset_add(&left[k], i);
		}
	}
}

/* ---- the nodes ---- */

/* It goes through the first set, which should be the smaller one. */
static bool have_common_member(const struct bitset *a, const struct bitset *b)
{
	uint32_t i;

	bitset_foreach (i, a) {
		if (bitset_has(b, i))
			return true;
	}
	return false;
}

void stop_answers_needed(
	const struct stop_node *nodes, size_t n, const struct bitset *stopping, struct bitset *ret)
{
	for (size_t i = 0; i < n; i++) {
		if (have_common_member(stopping, nodes[i].candidates))
			bitset_unite(ret, nodes[i].candidates);
	}
}

size_t stop_answers_judge_service(const struct stop_site *site, const char **ret)
{
	struct bitset lost[SERVICES] = {}, left[SERVICES] = {};
	CLEANUP(bitset_done) struct bitset missed = {};
	size_t n = 0;
	uint32_t i;

	site_judge_servers(site, lost, left);
	for (size_t at = 0; at < site->n_nodes; at++) {
		const struct stop_node *node = &site->nodes[at];
		const enum service needs = node->pxe ? BOOT_BY_PXE : BOOT_BY_OFFER;
		bool unserved = false;

		for (enum service k = 0; k <= needs; k++)
			unserved |= have_common_member(&lost[k], node->candidates) &&
				    !have_common_member(node->candidates, &left[k]);
		if (!unserved)
			continue;
		ret[n++] = node->name;
		bitset_unite(&missed, node->candidates);
	}
	bitset_foreach (i, &missed) {
		const struct stop_server *s = &site->servers[i];

		if (s->member && !s->member->stops)
			s->member->no_service = s->fault;
	}
	for (enum service k = 0; k < SERVICES; k++) {
		bitset_done(&lost[k]);
		bitset_done(&left[k]);
	}
	return n;
}

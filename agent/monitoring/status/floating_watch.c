#include "config.h"
#include "status/floating_watch.h"

#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "findings/holders.h"
#include "identity/address.h"
#include "identity/floating.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "model/keys.h"
#include "status/gather.h"

/* For two members to notice a move and to share it. A dead member's record stays for member.ttl more. */
#define SETTLE (15 * USEC_PER_SEC)
/* The comparison is quadratic. A site has about three addresses for each of three servers in a rack. */
#define HOLDINGS_MAX 2048
#define MARK	     "floating"

struct floating_watch {
	json *named;
	struct holders holders;
	bool expected; /* this server has had addresses at the last evaluation */
	bool marked;   /* the file was written since keepalived has started */
};

/* ---- this server ---- */

void floating_watch_set_named(struct floating_watch *w, const json *named)
{
	json_free(w->named);
	w->named = named ? json_clone(named) : NULL;
}

static void watch_keep_mark(struct floating_watch *w, struct gather *g)
{
	const struct runtime *rt = g->env->rt;
	const struct own_facts *own = &g->facts.own;
	const char *path = gather_keep(g, file_join(rt->conf->paths.config_dir, MARK));
	struct writes *writes = NULL;

	if (own->keepalived && !w->marked) {
		writes = writes_new();
		writes_replace(writes, path, own->floating, strlen(own->floating), 0600);
	} else if (w->expected && !own->floating) {
		writes = writes_new();
		writes_remove(writes, path);
	} else if (!own->keepalived && facts_site_deploys(own->site) && file_exists(path)) {
		g->facts.depends.keepalived_mark = path;
	}
	if (writes)
		worker_write(rt->worker, writes, NULL, NULL);
	w->marked = own->keepalived;
	w->expected = own->floating != NULL;
}

static void watch_gather_addresses(const struct floating_watch *w, struct gather *g)
{
	struct own_facts *own = &g->facts.own;
	CLEANUP(address_survey_freep) struct address_survey *kernel = NULL;
	char *expected = NULL, *held = NULL;
	struct floating floating;
	const json *it;

	floating_read_active(&floating);
	if (!floating.for_nodes)
		floating.n = 0;
	own->keepalived = floating.n && floating_keepalived_runs();
	json_foreach (it, w->named) {
		if (json_text(it))
			floating_add(&floating, json_text(it));
	}
	if (!floating.n)
		return;
	kernel = address_survey_new();
	for (size_t i = 0; i < floating.n; i++) {
		stopping_add_name(&expected, floating.at[i]);
		if (address_survey_place(kernel, floating.at[i]))
			stopping_add_name(&held, floating.at[i]);
	}
	own->floating = gather_keep(g, expected);
	own->floating_held = gather_keep(g, held);
}

void floating_watch_gather_own(struct floating_watch *w, struct gather *g)
{
	watch_gather_addresses(w, g);
	watch_keep_mark(w, g);
}

/* ---- all members ---- */

struct reading {
	struct gather *g;
	struct holding *all;
	size_t n;
	bool complete;
};

static void reading_on_record(const struct store_kv *kv, void *arg)
{
	struct reading *r = arg;
	const struct roster_member *m =
		roster_find(member_roster(r->g->member), kv->key + strlen(KEY_STATUS));
	CLEANUP(json_freep) json *record = NULL;
	const char *expected, *held;
	char *rest, *address;
	bool behind = false;

	if (!m || !m->is_active)
		return;
	if (json_parse(kv->value, kv->value_len, &record, NULL) < 0)
		return;
	json_as_bool(json_get(record, "behind"), &behind);
	if (behind)
		r->complete = false;
	expected = json_text(json_get(record, "floating"));
	held = json_text(json_get(record, "floating_held"));
	rest = xstrdup(expected ? expected : "");
	gather_keep(r->g, rest);
	while ((address = text_take_word(&rest, ", "))) {
		r->complete &= r->n < HOLDINGS_MAX;
		if (!conf_is_ip(address) || r->n == HOLDINGS_MAX)
			continue;
		r->all = xgrow(r->all, r->n, sizeof(*r->all));
		r->all[r->n++] =
			(struct holding){m->name, address, stopping_has_name(held, address)};
	}
}

void floating_watch_update(struct floating_watch *w, struct gather *g)
{
	struct reading r = {.g = g, .complete = true};

	if (g->facts.quorum)
		replica_each_below(member_replica(g->member), KEY_STATUS, reading_on_record, &r);
	holders_update(&w->holders, r.all, r.n, r.complete && r.n > 0, loop_now(g->env->rt->loop));
	free(r.all);
}

static struct floating_facts fault_facts(const struct holders_fault *fault, usec_t before)
{
	if (fault->since > before)
		return (struct floating_facts){0};
	return (struct floating_facts){fault->address, fault->members};
}

void floating_watch_gather(const struct floating_watch *w, struct gather *g)
{
	const struct runtime *rt = g->env->rt;
	usec_t before = loop_now(rt->loop) - rt->conf->member.ttl - SETTLE;

	g->facts.shared = fault_facts(&w->holders.shared, before);
	/* A server whose agent has stopped reports nothing, but rightly keeps its address while its confluent serves. */
	if (roster_list(member_roster(g->member), ROSTER_OFFLINE, NULL, NULL, 0))
		before -= rt->conf->hardware.grace;
	g->facts.unheld = fault_facts(&w->holders.unheld, before);
}

struct floating_watch *floating_watch_new(void)
{
	return xcalloc(1, sizeof(struct floating_watch));
}

void floating_watch_free(struct floating_watch *w)
{
	if (!w)
		return;
	holders_done(&w->holders);
	json_free(w->named);
	free(w);
}

#include "config.h"
#include "status/peer_setups.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "member/member.h"
#include "model/keys.h"
#include "status/gather.h"

#define HOOKS_MAX 256

struct peer_setups {
	json *hooks;	  /* {NAME:MEMBER,…}, with one of the members that have each hook */
	char *keepalived; /* a member that runs it; NULL: none does */
	bool any;	  /* another member is active */
	bool roles;	  /* a member has the file */
};

struct reading {
	struct peer_setups *setups;
	const struct gather *g;
};

static bool record_flag(const json *record, const char *name)
{
	bool value = false;

	return json_as_bool(json_get(record, name), &value) && value;
}

static void setups_add_hooks(
	struct peer_setups *s, const char *member, const char *hooks, bool same_role)
{
	CLEANUP(freep) char *copy = xstrdup(hooks);
	const char *name;

	for (char *rest = copy; (name = text_take_word(&rest, ","));) {
		if ((same_role || text_starts(name, "manager-")) && !json_get(s->hooks, name) &&
			json_count(s->hooks) < HOOKS_MAX)
			json_set_str(s->hooks, name, member);
	}
}

static void reading_on_record(const struct store_kv *kv, void *arg)
{
	const struct reading *r = arg;
	const struct facts *f = &r->g->facts;
	const struct roster *roster = member_roster(r->g->member);
	const struct roster_member *m = roster_find(roster, kv->key + strlen(KEY_STATUS));
	CLEANUP(json_freep) json *record = NULL;
	const char *hooks, *roles;
	bool same_role;

	if (!m || !m->is_active || text_eq(m->name, f->name) ||
		json_parse(kv->value, kv->value_len, &record, NULL) < 0)
		return;
	same_role = roster_is_nonvoting(roster, m->name) == roster_is_nonvoting(roster, f->name);
	hooks = json_text(json_get(record, "hooks"));
	roles = json_text(json_get(record, "roles"));
	if (hooks && record_flag(record, "hardware") == f->own.hardware)
		setups_add_hooks(r->setups, m->name, hooks, same_role);
	if (same_role && record_flag(record, "keepalived") && !r->setups->keepalived)
		r->setups->keepalived = xstrdup(m->name);
	r->setups->roles |= roles && !text_eq(roles, SITE_NONE);
}

void peer_setups_update(struct peer_setups *s, const struct gather *g)
{
	json_free(s->hooks);
	free(s->keepalived);
	*s = (struct peer_setups){.hooks = json_new_object(),
		.any = roster_list(member_roster(g->member), ROSTER_ACTIVE, NULL, NULL, 0) > 1};
	replica_each_below(
		member_replica(g->member), KEY_STATUS, reading_on_record, &(struct reading){s, g});
}

static void setups_gather_hooks(const struct peer_setups *s, struct gather *g)
{
	struct dependencies *d = &g->facts.depends;
	const json *it;

	json_foreach (it, s->hooks) {
		if (stopping_has_name(g->facts.own.hooks, json_name(it)) || d->hooks_missing++)
			continue;
		d->hook_missing =
			gather_keep(g, xasprintf("%s/hooks.d/%s",
					       g->env->rt->conf->paths.config_dir, json_name(it)));
		d->hook_owner = json_text(it);
	}
}

void peer_setups_gather(const struct peer_setups *s, struct gather *g)
{
	struct own_facts *own = &g->facts.own;

	if (own->hooks)
		setups_gather_hooks(s, g);
	/* What nobody would compare is not written to etcd. */
	if (!s->any)
		own->hooks = NULL;
	if (!s->any || (!s->roles && text_eq(own->roles, SITE_NONE)))
		own->roles = NULL;
	g->facts.depends.keepalived_peer = s->keepalived;
}

struct peer_setups *peer_setups_new(void)
{
	return xcalloc(1, sizeof(struct peer_setups));
}

void peer_setups_free(struct peer_setups *s)
{
	if (!s)
		return;
	json_free(s->hooks);
	free(s->keepalived);
	free(s);
}

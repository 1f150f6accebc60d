#include "config.h"
#include "core/home.h"

#include <assert.h>

#include "base/macros.h"
#include "base/text.h"
#include "core/copy.h"

/* What the address of a rule is to a server that has a home. Without one, any address that the server has becomes its home
 * when the member is registered there. */
enum standing {
	STANDING_OWN,	     /* it becomes the home when the member is registered there */
	STANDING_RENUMBERED, /* a substitute; likewise, but another member has to reach it, too */
	STANDING_SUBSTITUTE, /* it never becomes the home */
	STANDING_ABSENT,     /* the server does not have it */
};

/* ---- the rules: each returns its address, or NULL if it does not apply ---- */

static const char *rule_configured(const struct home_choice *c UNUSED, const struct home_facts *f)
{
	return f->has_configured ? f->configured : NULL;
}

/* Without quorum the others could not learn of the move. */
static const char *rule_successor(const struct home_choice *c UNUSED, const struct home_facts *f)
{
	return f->registered ? f->successor : NULL;
}

/* A name that still has the home says nothing of a move: its other addresses may be those of the campus. */
static const char *rule_named(const struct home_choice *c UNUSED, const struct home_facts *f)
{
	return f->home_is_named ? NULL : f->named;
}

/* An etcd keeps its address whatever the name says, but a server without one has nothing to move. */
static const char *rule_renamed(const struct home_choice *c, const struct home_facts *f)
{
	return f->registered && !f->listed ? rule_named(c, f) : NULL;
}

static const char *rule_home(const struct home_choice *c UNUSED, const struct home_facts *f)
{
	return f->has_home ? f->home : NULL;
}

/* The administrator has chosen the address, so the server takes no other. */
static const char *rule_pinned(const struct home_choice *c UNUSED, const struct home_facts *f)
{
	return f->configured;
}

static const char *rule_resolving(const struct home_choice *c UNUSED, const struct home_facts *f)
{
	return f->resolving ? f->in_use : NULL;
}

static const char *rule_unresolved(const struct home_choice *c UNUSED, const struct home_facts *f)
{
	if (!f->resolving)
		return NULL;
	return f->home ? f->home : "";
}

static const char *rule_near(const struct home_choice *c UNUSED, const struct home_facts *f)
{
	return f->near;
}

/* The route depends on where the others are. Two servers that followed each other's moves might never meet. */
static const char *rule_kept(const struct home_choice *c, const struct home_facts *f)
{
	bool substitute = f->home && c->here && *c->missing;

	return substitute && c->kernel == f->kernel ? c->address : NULL;
}

static const char *rule_routed(const struct home_choice *c UNUSED, const struct home_facts *f)
{
	return f->routed;
}

static const char *rule_first(const struct home_choice *c UNUSED, const struct home_facts *f)
{
	return f->first;
}

static const char *rule_offline(const struct home_choice *c UNUSED, const struct home_facts *f)
{
	return f->home ? f->home : "127.0.0.1";
}

static const struct rule {
	const char *name;
	const char *(*address)(const struct home_choice *before, const struct home_facts *f);
	enum standing standing;
} rules[] = {
	{"it is member.address", rule_configured, STANDING_OWN},
	{"its former address expires", rule_successor, STANDING_OWN},
	{"member.address names it for a new etcd", rule_renamed, STANDING_OWN},
	{"it is its home", rule_home, STANDING_OWN},
	{"member.address is missing", rule_pinned, STANDING_ABSENT},
	{"etcd stays there until member.address is resolved", rule_resolving, STANDING_SUBSTITUTE},
	{"member.address is not resolved yet", rule_unresolved, STANDING_ABSENT},
	{"the name in member.address has it", rule_named, STANDING_RENUMBERED},
	{"it has replaced its home", rule_near, STANDING_RENUMBERED},
	{"its addresses are unchanged", rule_kept, STANDING_SUBSTITUTE},
	{"it leads to etcd", rule_routed, STANDING_SUBSTITUTE},
	{"it is the first one", rule_first, STANDING_SUBSTITUTE},
	{"it has no network", rule_offline, STANDING_ABSENT},
};

/* ---- the decision ---- */

static const struct rule *home_find_rule(const struct home_choice *c, const struct home_facts *f)
{
	const struct rule *rule = rules;

	while (!rule->address(c, f))
		rule++;
	assert(rule < rules + ARRAY_SIZE(rules));
	return rule;
}

static bool home_is_confirmed(
	const struct rule *rule, const char *address, const struct home_facts *f)
{
	if (!f->registered || (f->listed && !text_eq(f->listed, address)))
		return false;
	if (rule->standing == STANDING_ABSENT)
		return false;
	if (!f->home || rule->standing == STANDING_OWN)
		return true;
	return rule->standing == STANDING_RENUMBERED && text_eq(f->reached, address);
}

void home_decide(struct home_choice *choice, const struct home_facts *f)
{
	const struct rule *rule = home_find_rule(choice, f);
	const char *address = rule->address(choice, f);
	const char *expected = f->configured ? f->configured : f->home;
	struct home_choice c = {.rule = rule->name, .kernel = f->kernel};
	bool missing = expected && rule->standing != STANDING_OWN;

	copy_text(c.next, sizeof(c.next), address);
	c.here = rule->standing != STANDING_ABSENT;
	c.at_home = text_eq(address, f->home);
	c.online = c.here && (rule->standing != STANDING_SUBSTITUTE || f->routed);
	c.renumbered = missing && rule->standing == STANDING_RENUMBERED;
	if (missing) {
		c.missing_since = choice->missing_since ? choice->missing_since : f->now;
		copy_text(c.missing, sizeof(c.missing), expected);
	}
	/* An etcd that has left the home already shows that the time was over before this agent started. */
	if (missing && c.here && !f->in_use && f->now - c.missing_since < HOME_TIMEOUT) {
		c.rule = "its home may return";
		c.here = false;
		address = f->home;
	} else if (home_is_confirmed(rule, address, f)) {
		copy_text(c.home, sizeof(c.home), address);
		*c.missing = '\0';
		c.missing_since = 0;
	} else if (missing && c.here) {
		/* From now on etcd's files have the substitute, so they no longer tell where the server belongs. */
		copy_text(c.home, sizeof(c.home), f->home);
	}
	copy_text(c.address, sizeof(c.address), address);
	*choice = c;
}

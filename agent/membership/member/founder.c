#include "config.h"
#include "member/founder.h"

#include <errno.h>
#include <stdbool.h>
#include <string.h>
#include <strings.h>

#include "base/log.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/founding.h"
#include "identity/runtime.h"

struct founder {
	struct founder_config config;
	/* struct founder_wait; not empty while `begin` is scheduled or `founding` runs */
	struct list waits;
	struct loop_defer *begin;
	struct founding *founding; /* NULL: none is under way */
	bool by_change;
};

/* Tells everybody who waits now. They may ask again within the call. */
static void founder_answer(struct founder *f, int rc, const char *why, bool made_certificate)
{
	struct founder_wait *wait;
	struct list waits;

	list_init(&waits);
	while ((wait = list_first(&f->waits, struct founder_wait, link))) {
		list_del(&wait->link);
		list_add_tail(&waits, &wait->link);
	}
	while ((wait = list_first(&waits, struct founder_wait, link))) {
		list_del(&wait->link);
		wait->done(wait, rc, why, made_certificate);
	}
}

static void founder_on_done(int rc, const char *why, bool made_certificate, void *arg)
{
	struct founder *f = arg;
	struct err err = {""};

	f->founding = NULL;
	if (rc < 0)
		err_set(&err, rc, "%s", why);
	else
		rc = f->config.founded(&err, f->config.arg);
	if (rc < 0)
		log_warning("collective", "no collective was founded: %s", err.text);
	founder_answer(f, rc, err.text, made_certificate);
}

bool founder_is_localhost(const char *name)
{
	static const char localhost[] = "localhost";
	size_t len = sizeof(localhost) - 1;

	return strncasecmp(name, localhost, len) == 0 && (!name[len] || name[len] == '.');
}

/* An etcd may have been configured since the agent was started: then none of its own is wanted. This server has no lease
 * that reading a file could delay. */
static int founder_check_conf(const struct founder *f, struct err *err)
{
	const char *path = f->config.rt->config_path;
	CLEANUP(conf_freep) struct conf *present = NULL;
	struct conf_problems problems;

	if (!conf_own_etcd(f->config.rt->conf))
		return 0;
	if (conf_load(&present, path, false, &problems) < 0)
		return err_set(err, -EINVAL, "%s", problems.at[0].text);
	if (conf_own_etcd(present))
		return 0;
	return err_set(err, -EINVAL,
		"an external etcd was added to %s since collectived was started: restart "
		"collectived and run this command again",
		path);
}

static int founder_check(const struct founder *f, struct err *err)
{
	const struct identity *id = f->config.rt->identity;

	if (f->config.rt->stopping)
		return err_set(err, -ESHUTDOWN, "collectived is stopping");
	if (founder_is_localhost(id->name))
		return err_set(err, -EINVAL,
			"this server is named localhost, as every other is: give it a name of its "
			"own "
			"(hostnamectl set-hostname NAME, or member.name in collective.conf), "
			"restart "
			"collectived and run this command again");
	/* a member whose agent could not start the membership must not found another collective */
	if (id->bundle)
		return err_set(err, -EEXIST,
			"this server is a member of a collective, but its agent could not start as "
			"one: see journalctl -u collectived, fix the error, and restart "
			"collectived");
	if (f->config.busy(f->config.arg))
		return err_set(err, -EBUSY, FOUNDER_BUSY);
	if (identity_may_replace(id, err) < 0)
		return -EBUSY;
	return founder_check_conf(f, err);
}

static void founder_on_begin(void *arg)
{
	struct founder *f = arg;
	struct founding_config config = {
		.loop = f->config.rt->loop,
		.http = f->config.rt->http,
		.worker = f->config.rt->worker,
		.conf = f->config.rt->conf,
		.identity = f->config.rt->identity,
		.etcd = *f->config.etcd,
		.alone = f->by_change,
	};
	struct err err = {""};
	int rc = founder_check(f, &err);

	if (rc == 0)
		rc = founding_new(&f->founding, &config, founder_on_done, f, &err);
	if (rc < 0)
		founder_answer(f, rc, err.text, false);
}

bool founder_serves_changes(const struct founder *f)
{
	const struct identity *id = f->config.rt->identity;

	return conf_own_etcd(f->config.rt->conf) && !id->bundle &&
	       identity_may_replace(id, NULL) == 0;
}

void founder_ask(struct founder *f, bool by_change, struct founder_wait *wait)
{
	if (list_empty(&f->waits) && !f->founding) {
		f->by_change = by_change;
		loop_defer_schedule(f->begin);
	}
	list_add_tail(&f->waits, &wait->link);
}

void founder_leave(struct founder_wait *wait)
{
	list_del(&wait->link);
}

bool founder_is_busy(const struct founder *f)
{
	return f && f->founding;
}

struct founder *founder_new(const struct founder_config *config)
{
	struct founder *f = xcalloc(1, sizeof(*f));

	f->config = *config;
	list_init(&f->waits);
	f->begin = loop_defer_new(config->rt->loop, founder_on_begin, f);
	return f;
}

void founder_free(struct founder *f)
{
	struct founder_wait *wait;

	if (!f)
		return;
	while ((wait = list_first(&f->waits, struct founder_wait, link)))
		list_del(&wait->link);
	founding_free(f->founding);
	loop_defer_free(f->begin);
	free(f);
}

#include "config.h"
#include "cluster/first.h"

#include <errno.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/files.h"
#include "cluster/local.h"
#include "identity/identity.h"

#define FIRST_TIMEOUT (8 * USEC_PER_SEC)

struct first_etcd {
	struct first_etcd_config config;
};

static void first_etcd_on_running(int rc, const char *why, void *arg)
{
	struct first_etcd *f = arg;

	if (rc < 0 && supervisor_status(local_etcd_supervisor(f->config.local))->port_in_use)
		rc = -EADDRINUSE;
	f->config.done(rc, why, f->config.arg);
}

/* At which the bundle says that it is; new. */
static char *first_etcd_address(const struct bundle *bundle)
{
	const char *rest = text_after(bundle->endpoints[0], "https://");
	char *host = NULL;
	int port;

	return rest && text_host_port(rest, &host, &port) == 0 ? host : xstrdup("");
}

static void first_etcd_run(struct first_etcd *f)
{
	const struct first_etcd_config *c = &f->config;
	CLEANUP(freep) char *address = first_etcd_address(c->bundle);
	const struct local_etcd_setup setup = {
		.from = "",
		.bundle = c->bundle,
		.name = c->rt->identity->name,
		.key_hash = c->rt->identity->key_hash,
		.address = address,
	};
	struct local_etcd_facts facts;
	struct err err = {""};
	int rc;

	local_etcd_facts(c->local, &facts);
	rc = local_etcd_run(c->local, &setup, facts.data ? LOCAL_ETCD_DATA : LOCAL_ETCD_FOUND,
		FIRST_TIMEOUT, first_etcd_on_running, f, &err);
	if (rc < 0)
		c->done(rc, err.text, c->arg);
}

static void first_etcd_on_set_aside(int rc, const char *why, void *arg)
{
	struct first_etcd *f = arg;

	if (rc < 0)
		f->config.done(rc, why, f->config.arg);
	else
		first_etcd_run(f);
}

static void first_etcd_on_begin(void *arg)
{
	struct first_etcd *f = arg;
	const struct first_etcd_config *c = &f->config;
	CLEANUP(freep) char *owner = cluster_files_owner(c->bundle);
	struct local_etcd_facts facts;
	struct err err = {""};
	int rc;

	local_etcd_facts(c->local, &facts);
	if (!facts.data || text_eq(facts.files->owner, owner)) {
		first_etcd_run(f);
		return;
	}
	rc = local_etcd_set_aside(c->local, first_etcd_on_set_aside, f, &err);
	if (rc < 0)
		c->done(rc, err.text, c->arg);
}

struct first_etcd *first_etcd_new(const struct first_etcd_config *config)
{
	struct first_etcd *f = xcalloc(1, sizeof(*f));

	f->config = *config;
	/* a founding that was given up may still be under way */
	local_etcd_wait(config->local, first_etcd_on_begin, f);
	return f;
}

void first_etcd_free(struct first_etcd *f)
{
	if (!f)
		return;
	local_etcd_forget(f->config.local);
	free(f);
}

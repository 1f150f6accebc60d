#include "config.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cluster/address_probe.h"
#include "cluster/aside.h"
#include "cluster/host_record.h"
#include "cluster/host_setup.h"
#include "cluster/versions.h"
#include "copy/replica.h"
#include "identity/own_address.h"
#include "io/clock.h"
#include "member/member.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"
#include "tests/unit/hosting/cluster/fake_kernel.h"
#include "tests/unit/hosting/cluster/host_rig.h"

struct supervisor_status process;
struct local_etcd_facts facts;
struct cluster_files_facts files;
bool quorum, current, has_left, held, loading;
const char *state;
char did[32];
struct local_etcd_setup used;
int result;
uint64_t lost;
char reported[ETCD_RECORD_URL_MAX];
char reported_run[ETCD_RECORD_RUN_MAX];
struct conf *conf;
struct identity identity;
struct etcd_members_record members;
struct loop *loop;
struct runtime rt;
struct cluster_host *host;
struct etcd_seen seen[ETCD_MEMBERS_MAX];
etcd_health_fn *polled;
usec_t polled_at;
unsigned refreshes;
bool poll_lasts;
static struct loop_timer *end;

/* ---- this server's etcd ---- */

static int operate(const char *what, local_etcd_done_fn *done, void *arg)
{
	snprintf(did, sizeof(did), "%s", what);
	done(result, "it has failed", arg);
	return 0;
}

int local_etcd_run(struct local_etcd *l UNUSED, const struct local_etcd_setup *setup,
	enum local_etcd_start start, usec_t timeout UNUSED, local_etcd_done_fn *done, void *arg,
	struct err *err UNUSED)
{
	static const char *const names[] = {[LOCAL_ETCD_FOUND] = "found",
		[LOCAL_ETCD_JOIN] = "join",
		[LOCAL_ETCD_DATA] = "start",
		[LOCAL_ETCD_RESTART] = "restart",
		[LOCAL_ETCD_FILES] = "files"};

	used = *setup;
	return operate(names[start], done, arg);
}

char *local_etcd_aside_name(void)
{
	return xstrdup("set aside");
}

int local_etcd_set_aside(struct local_etcd *l UNUSED, const char *name, local_etcd_done_fn *done,
	void *arg, struct err *err UNUSED)
{
	return operate(name, done, arg);
}

void local_etcd_wait(struct local_etcd *l UNUSED, void (*ready)(void *arg), void *arg)
{
	ready(arg);
}

void local_etcd_forget(struct local_etcd *l UNUSED)
{
}

bool local_etcd_busy(const struct local_etcd *l UNUSED)
{
	return false;
}

void local_etcd_facts(const struct local_etcd *l UNUSED, struct local_etcd_facts *ret)
{
	*ret = facts;
}

struct supervisor_client *local_etcd_supervisor(struct local_etcd *l UNUSED)
{
	return NULL;
}

void supervisor_look(struct supervisor_client *client UNUSED)
{
}

void supervisor_stop(struct supervisor_client *client UNUSED)
{
	snprintf(did, sizeof(did), "stop");
}

const struct supervisor_status *supervisor_status(const struct supervisor_client *client UNUSED)
{
	return &process;
}

void aside_sweep(struct worker *worker UNUSED, const char *etcd_dir UNUSED, usec_t named UNUSED)
{
}

/* ---- the polls of the voters ---- */

const struct etcd_seen *etcd_health_members(const struct etcd_health *health UNUSED, size_t *ret_n)
{
	for (size_t i = 0; i < members.n; i++) {
		seen[i].listed.id = members.at[i].id;
		seen[i].listed.learner = members.at[i].learner;
	}
	*ret_n = members.n;
	return seen;
}

const struct etcd_seen *etcd_health_find(
	const struct etcd_health *health UNUSED, uint64_t id UNUSED)
{
	return &seen[members.n - 1];
}

struct etcd_health_request *etcd_health_request(struct etcd_health *health UNUSED,
	enum etcd_round kind UNUSED, etcd_health_fn *done, void *arg UNUSED)
{
	polled = done;
	return (void *)&polled;
}

usec_t etcd_health_polled_at(const struct etcd_health *health UNUSED)
{
	return polled_at;
}

void etcd_health_refresh(struct etcd_health *health UNUSED)
{
	refreshes++;
	if (!poll_lasts)
		polled_at = loop_now(loop);
}

void etcd_health_cancel(struct etcd_health_request *request UNUSED)
{
}

/* ---- the member ---- */

bool member_quorum(const struct member *m UNUSED)
{
	return quorum;
}

usec_t member_quorum_at(const struct member *m UNUSED)
{
	return text_eq(state, "starting") || text_eq(state, "failing") ? 0 : 1;
}

bool member_held(const struct member *m UNUSED)
{
	return held;
}

bool member_has_left(const struct member *m UNUSED)
{
	return has_left;
}

bool member_starting(const struct member *m UNUSED)
{
	return text_eq(state, "starting");
}

bool member_active(const struct member *m UNUSED)
{
	return text_eq(state, "active");
}

bool member_refused(const struct member *m UNUSED)
{
	return text_eq(state, "refused");
}

const char *member_removed(const struct member *m UNUSED)
{
	return has_left ? "it was deleted" : NULL;
}

struct replica *member_replica(struct member *m UNUSED)
{
	return NULL;
}

struct etcd_versions cluster_versions(
	const struct replica *replica UNUSED, const struct etcd_members_record *list UNUSED)
{
	return (struct etcd_versions){.oldest = "3.4.23", .newest = "3.5.16"};
}

bool replica_loading(const struct replica *replica UNUSED)
{
	return loading;
}

usec_t replica_age(const struct replica *replica UNUSED)
{
	return current ? 0 : USEC_PER_SEC;
}

void revoked_read(struct revoked_list *l UNUSED, const struct replica *replica UNUSED)
{
}

void revoked_done(struct revoked_list *l UNUSED)
{
}

bool member_announce(struct member *m UNUSED, const char *address UNUSED)
{
	return false;
}

struct address_probe *address_probe_new(const struct cluster_host_config *config UNUSED)
{
	return NULL;
}

void address_probe_free(struct address_probe *probe UNUSED)
{
}

void address_probe_ask(struct address_probe *probe UNUSED, const char *address UNUSED)
{
}

void address_probe_evidence(
	const struct address_probe *probe UNUSED, struct own_address_evidence *ret UNUSED)
{
}

struct host_record *host_record_new(const struct cluster_host_config *config UNUSED)
{
	return NULL;
}

void host_record_free(struct host_record *record UNUSED)
{
}

void host_record_update(struct host_record *record UNUSED, const struct host_record_view *view)
{
	lost = view->lost;
	if (!quorum)
		return;
	snprintf(reported, sizeof(reported), "%s", view->address);
	memcpy(reported_run, facts.run, sizeof(facts.run));
}

/* ---- a server ---- */

void on_changed(void *arg UNUSED)
{
}

static void on_end(void *arg)
{
	loop_stop(arg);
}

void pass(usec_t time)
{
	loop_timer_after(end, time);
	ck_assert_int_eq(loop_run(loop, NULL), 0);
}

const char *look(void)
{
	did[0] = '\0';
	cluster_host_update(host, &members);
	return did;
}

void list(uint64_t id, const char *name, const char *peer, bool learner, bool started)
{
	struct etcd_record_member *m = &members.at[members.n++];

	*m = (struct etcd_record_member){.id = id, .learner = learner};
	snprintf(m->host, sizeof(m->host), "%s", name);
	snprintf(m->peer, sizeof(m->peer), "%s", peer);
	snprintf(m->client, sizeof(m->client), "%s", started ? "https://10.0.0.9:13002" : "");
}

void run_etcd(void)
{
	static char setup[256], from[sizeof(((struct host_setup *)0)->from)];
	CLEANUP(freep) char *text = local_etcd_setup_text(conf, identity.bundle, "10.0.0.1");

	snprintf(setup, sizeof(setup), "%s", text);
	process.state = SUPERVISOR_RUNNING;
	process.running = "3.4.23";
	process.setup = facts.setup = setup;
	facts.id = OWN;
	facts.data = true;
	snprintf(facts.run, sizeof(facts.run), "12-34");
	/* the files are written once, and are right then */
	if (text_eq(look(), "files"))
		snprintf(from, sizeof(from), "%s", used.from);
	files.from = from;
	files.made = clock_wall();
}

void start_address(void)
{
	own_address_free(rt.own);
	rt.own = own_address_new();
	own_address_begin(&rt, false);
}

void set_up(void)
{
	static char nothing[] = "";
	const struct cluster_host_config config = {.rt = &rt, .changed = on_changed};

	test_clock_leaps = true;
	process = (struct supervisor_status){.state = SUPERVISOR_STOPPED,
		.why = "",
		.running = "",
		.installed = "3.4.23",
		.setup = ""};
	files = (struct cluster_files_facts){.owner = nothing, .from = nothing, .setup = nothing};
	facts = (struct local_etcd_facts){.files = &files, .setup = "", .process = &process};
	quorum = current = true;
	has_left = held = loading = poll_lasts = false;
	polled_at = 0;
	refreshes = 0;
	memset(seen, 0, sizeof(seen));
	polled = NULL;
	fake_kernel_reset("10.0.0.1");
	state = "active";
	result = 0;
	conf = conf_new();
	free(conf->paths.state_dir);
	conf->paths.state_dir = test_folder_new();
	identity = (struct identity){.name = "mgt1", .bundle = test_bundle_new()};
	members = (struct etcd_members_record){.cluster_id = 0xc1};
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	end = loop_timer_new(loop, "test", on_end, loop);
	rt = (struct runtime){.loop = loop, .conf = conf, .identity = &identity};
	start_address();
	host = cluster_host_new(&config);
	list(0x2f, "mgt2", "https://10.0.0.2:13003", false, true);
}

void tear_down(void)
{
	cluster_host_free(host);
	loop_timer_free(end);
	loop_free(loop);
	own_address_free(rt.own);
	test_folder_remove(TAKE(conf->paths.state_dir));
	conf_free(conf);
	bundle_free(identity.bundle);
}

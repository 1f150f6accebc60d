#include "config.h"
#include "tests/unit/hosting/peers/peers_world.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/worker.h"
#include "tests/lib/fixture.h"
#include "tests/lib/suite.h"

struct node nodes[MEMBERS];
struct ending ending;
int reachable;

struct worker *disk;

static unsigned on_members(bool offline, places_name *ret, unsigned max, void *arg)
{
	const struct node *node = arg;
	unsigned n = 0;

	for (unsigned i = 0; i < MEMBERS && n < max; i++) {
		const char *name = members[i].record.name;

		if (*name && !text_eq(name, node->identity.name) && !node->knows_nobody &&
			(!offline || text_eq(name, node->misses)))
			memcpy(ret[n++], name, sizeof(*ret));
	}
	return n;
}

static int64_t on_revision(void *arg)
{
	const struct node *node = arg;

	return node->revision;
}

static bool on_known(const char *address, int port, void *arg UNUSED)
{
	return text_eq(address, "127.0.0.1") && port == reachable;
}

static void on_own_state(struct peers_state *ret, void *arg)
{
	const struct node *node = arg;

	snprintf(ret->version, sizeof(ret->version), "3.4.23");
	ret->data = ret->moved = true;
	ret->cluster_id = UINT64_MAX;
	ret->cache = node->revision;
}

/* Installs it, as the agent does. */
static void on_bundle(const char *text, const char *from, void *arg)
{
	struct node *node = arg;
	struct bundle *bundle = NULL;

	ck_assert_int_eq(bundle_parse(&bundle, text, strlen(text), NULL), 0);
	snprintf(node->from, sizeof(node->from), "%s", from);
	bundle_free(node->identity.bundle);
	node->identity.bundle = bundle;
	node->taken++;
}

void on_done(int rc, const char *why, void *arg UNUSED)
{
	ending.ended++;
	ending.rc = rc;
	snprintf(ending.why, sizeof(ending.why), "%s", why);
}

void on_state(int rc, const char *why, const struct peers_state *state, void *arg)
{
	ck_assert((rc < 0) == !state);
	if (state)
		ending.state = *state;
	on_done(rc, why, arg);
}

static bool has_ended(void)
{
	return ending.ended > 0;
}

void ends_with(int rc, const char *part)
{
	run_until(has_ended);
	ck_assert_int_eq(ending.ended, 1);
	ck_assert_msg(ending.rc == rc && strstr(ending.why, part), "%d, '%s' instead of %d, '%s'",
		ending.rc, ending.why, rc, part);
	ending = (struct ending){0};
}

static void on_deleted(const char *why, void *arg)
{
	struct node *node = arg;

	snprintf(node->deleted, sizeof(node->deleted), "%s", why);
}

static int on_stream(struct link_stream *stream, const char *member, const json *subject,
	struct err *err, void *arg)
{
	const struct node *node = arg;

	return node->peers ? peers_accept(node->peers, stream, member, subject, err)
			   : err_set(err, -EOPNOTSUPP, "it is too old");
}

void peers_set_up(void)
{
	struct bundle *bundle = test_bundle_new();
	char *text = NULL;

	setup();
	trusts_all = no_registry = present_registry = false;
	ending = (struct ending){0};
	ck_assert_int_eq(worker_new(&disk, loop, NULL), 0);
	bundle->own_etcd = true;
	ck_assert_int_eq(bundle_encode(bundle, &text, NULL), 0);
	for (unsigned i = 0; i < MEMBERS; i++) {
		struct node *node = &nodes[i];

		*node = (struct node){0};
		memcpy(node->identity.name, members[i].record.name, sizeof(node->identity.name));
		ck_assert_int_eq(bundle_parse(&node->identity.bundle, text, strlen(text), NULL), 0);
		node->folder = test_folder_new();
		members[i].open = on_stream;
		members[i].arg = node;
	}
	secret_free(text);
	bundle_free(bundle);
}

void peers_begin(unsigned member)
{
	struct node *node = &nodes[member];
	CLEANUP(freep) char *snapshots = file_join(node->folder, "snapshots");
	const struct peers_config config = {
		.rt = &node->rt,
		.channel = members[member].channel,
		.snapshots = snapshots,
		.members = on_members,
		.revision = on_revision,
		.known = on_known,
		.state = on_own_state,
		.bundle = on_bundle,
		.deleted = on_deleted,
		.arg = node,
	};

	node->rt = (struct runtime){.loop = loop, .disk = disk, .identity = &node->identity};
	node->peers = peers_new(&config);
}

void peers_tear_down(void)
{
	for (unsigned i = 0; i < MEMBERS; i++)
		peers_free(TAKE(nodes[i].peers));
	worker_free(TAKE(disk));
	for (unsigned i = 0; i < MEMBERS; i++) {
		bundle_free(TAKE(nodes[i].identity.bundle));
		test_folder_remove(TAKE(nodes[i].folder));
	}
	teardown();
}

#include "config.h"
#include "probe/networks.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/clock.h"
#include "model/candidates.h"
#include "model/db.h"

#define SLICE	     128 /* nodes; each may have costly expressions */
#define RESOLVE_TIME (4 * USEC_PER_SEC)

static uint64_t mix(uint64_t sum, const void *data, size_t len)
{
	return hash_bytes(&(struct hash_key){sum}, data, len);
}

static uint64_t mix_text(uint64_t sum, const char *text)
{
	return mix(sum, text, strlen(text));
}

struct networks *networks_new(const char *const *members, size_t n, uint32_t self)
{
	struct networks *all = xcalloc(1, sizeof(*all));

	all->members = xcalloc(n + 1, sizeof(*all->members));
	all->n_members = n;
	all->self = self;
	for (size_t i = 0; i < n; i++) {
		all->members[i] = xstrdup(members[i]);
		all->checksum = mix_text(all->checksum, members[i]);
	}
	return all;
}

void networks_free(struct networks *all)
{
	if (!all)
		return;
	for (size_t i = 0; i < all->n_members; i++)
		free(all->members[i]);
	for (size_t i = 0; i < all->nodes.n; i++) {
		free(all->bmcs[i].node);
		free(all->bmcs[i].endpoint.host);
	}
	for (size_t i = 0; i < all->groups.n; i++)
		bitset_done(&all->group_members[i]);
	noderange_list_done(&all->nodes);
	noderange_list_done(&all->groups);
	free(all->members);
	free(all->bmcs);
	free(all->group_members);
	free(all->sorted);
	free(all->at);
	free(all);
}

struct bmc *networks_find(struct networks *all, const char *node)
{
	uint32_t number;

	if (!all || !noderange_list_find(&all->nodes, node, strlen(node), &number))
		return NULL;
	return all->bmcs[number].network ? &all->bmcs[number] : NULL;
}

uint32_t networks_number_in(struct networks *all, const struct network *network, const char *node)
{
	const struct bmc *bmc = networks_find(all, node);

	return bmc && bmc->network == network ? bmc->number : REACH_NO_BMC;
}

uint32_t networks_find_member(const struct networks *all, const char *name)
{
	for (uint32_t i = 0; i < all->n_members; i++) {
		if (text_eq(all->members[i], name))
			return i;
	}
	return UINT32_MAX;
}

/* ---- collecting ---- */

static void node_text(const struct db *db, uint32_t node, const char *attribute, struct buf *ret)
{
	struct db_value value;

	if (!db_node_value(db, node, attribute, &value) ||
		db_node_text(db, node, &value, ret, NULL) < 0)
		buf_reset(ret);
}

/* False: this member has nobody to compare with for the node. */
static bool node_members(const struct networks *all, const struct db *db,
	struct candidates *candidates, uint32_t node, struct bitset *ret)
{
	CLEANUP(buf_done) struct buf name = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	const struct bitset *set = candidates_of(candidates, node, NULL, NULL);
	uint32_t manager;

	if (!set)
		return false;
	bitset_copy(ret, set);
	node_text(db, node, DB_MANAGER, &name);
	manager = networks_find_member(all, buf_cstr(&name));
	if (manager != UINT32_MAX)
		bitset_add(ret, manager);
	return bitset_has(ret, all->self) && bitset_count(ret) > 1;
}

/* Returns a checksum of the members and the rack. */
static uint64_t node_group(const struct db *db, uint32_t node, const struct bitset *members)
{
	CLEANUP(buf_done) struct buf rack = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	size_t words = members->n;

	while (members->words[words - 1] == 0)
		words--;
	node_text(db, node, "location.rack", &rack);
	return mix(mix_text(0, buf_cstr(&rack)), members->words, words * sizeof(*members->words));
}

/* Takes endpoint.host. NULL: the node is there already, or there are too many. */
static struct bmc *networks_add(struct networks *all, const char *node,
	struct bmc_endpoint endpoint, uint64_t group, const struct bitset *members)
{
	const size_t n_nodes = all->nodes.n, n_groups = all->groups.n;
	const int numbers[] = {endpoint.port, endpoint.ipmi, (int)endpoint.prefix};
	struct bmc bmc = {.endpoint = endpoint, .addresses.late = true};
	char key[sizeof("ffffffffffffffff")];
	uint32_t number;
	int rc;

	snprintf(key, sizeof(key), "%" PRIx64, group);
	rc = noderange_list_add(&all->groups, key, strlen(key), &bmc.group);
	if (all->groups.n > n_groups) {
		all->group_members = xgrow(all->group_members, n_groups, sizeof(struct bitset));
		all->group_members[n_groups] = (struct bitset){};
		bitset_copy(&all->group_members[n_groups], members);
	}
	if (rc < 0 || noderange_list_add(&all->nodes, node, strlen(node), &number) < 0 ||
		number < n_nodes) {
		free(endpoint.host);
		return NULL;
	}
	bmc.node = xstrdup(node);
	all->bmcs = xgrow(all->bmcs, n_nodes, sizeof(*all->bmcs));
	all->bmcs[n_nodes] = bmc;
	all->checksum = mix_text(mix_text(all->checksum ^ group, node), endpoint.host);
	all->checksum = mix(all->checksum, numbers, sizeof(numbers));
	return &all->bmcs[n_nodes];
}

bool networks_collect(
	struct networks *all, const struct db *db, struct networks *former, bool refresh)
{
	CLEANUP(candidates_freep)
	struct candidates *candidates =
		candidates_new(db, (const char *const *)all->members, all->n_members);
	CLEANUP(bitset_done) struct bitset members = BITSET_INIT;

	for (unsigned i = 0; i < SLICE; i++) {
		struct bmc_endpoint endpoint;
		const struct bmc *before;
		struct bmc *bmc;
		uint32_t node;

		if (!bitset_next(db_nodes(db), all->next_node, &node))
			return true;
		all->next_node = node + 1;
		if (!node_members(all, db, candidates, node, &members) ||
			!bmc_endpoint_of(db, node, &endpoint))
			continue;
		bmc = networks_add(all, db_node_name(db, node), endpoint,
			node_group(db, node, &members), &members);
		before = bmc ? networks_find(former, bmc->node) : NULL;
		if (before && text_eq(before->endpoint.host, bmc->endpoint.host)) {
			bmc->addresses = before->addresses;
			bmc->addresses.late |= refresh;
		}
	}
	return false;
}

/* ---- dividing ---- */

/* A name that no longer resolves stays in its network. */
static void networks_resolve(struct networks *all)
{
	const size_t total = all->nodes.n;
	CLEANUP(freep) const char **names = xcalloc(total + 1, sizeof(*names));
	CLEANUP(freep) struct bmc **wanted = xcalloc(total + 1, sizeof(*wanted));
	CLEANUP(freep) struct host *hosts = xcalloc(total + 1, sizeof(*hosts));
	/* Names whose look-up hangs must not keep the same others from their turn each time. */
	const size_t first = total ? random_u64() % total : 0;
	size_t n = 0;

	for (size_t i = 0; i < total; i++) {
		struct bmc *bmc = &all->bmcs[(first + i) % total];

		if (!bmc->addresses.late)
			continue;
		wanted[n] = bmc;
		names[n++] = bmc->endpoint.host;
	}
	resolver_resolve(names, n, clock_boot() + RESOLVE_TIME, hosts);
	for (size_t i = 0; i < n; i++) {
		if (hosts[i].n)
			wanted[i]->addresses = hosts[i];
		wanted[i]->addresses.late = hosts[i].late;
		all->is_incomplete |= hosts[i].late;
	}
}

struct place {
	struct bmc *bmc;
	char subnet[BMC_SUBNET_MAX];
	uint64_t rank; /* by chance, so that a sample is not one chassis */
};

static int place_compare_networks(const struct place *a, const struct place *b)
{
	if (a->bmc->group != b->bmc->group)
		return a->bmc->group < b->bmc->group ? -1 : 1;
	if (a->bmc->endpoint.ipmi != b->bmc->endpoint.ipmi)
		return a->bmc->endpoint.ipmi ? -1 : 1;
	return strcmp(a->subnet, b->subnet);
}

static int place_compare(const void *left, const void *right)
{
	const struct place *a = left, *b = right;
	const int order = place_compare_networks(a, b);

	return order ? order : (a->rank > b->rank) - (a->rank < b->rank);
}

void networks_divide(struct networks *all)
{
	const size_t total = all->nodes.n;
	CLEANUP(freep) struct place *places = xcalloc(total + 1, sizeof(*places));
	struct network *network = NULL;

	networks_resolve(all);
	for (size_t i = 0; i < total; i++) {
		struct bmc *bmc = &all->bmcs[i];

		places[i] = (struct place){.bmc = bmc, .rank = mix_text(0, bmc->node)};
		bmc_subnet(&bmc->endpoint, &bmc->addresses, BMC_NARROW, places[i].subnet);
	}
	qsort(places, total, sizeof(*places), place_compare);
	all->sorted = xcalloc(total + 1, sizeof(*all->sorted));
	all->at = xcalloc(MIN(total, (size_t)NETWORKS_MAX) + 1, sizeof(*all->at));
	for (size_t i = 0; i < total; i++) {
		struct bmc *bmc = places[i].bmc;

		if (!network || place_compare_networks(&places[i - 1], &places[i]) != 0) {
			all->is_cut = all->n == NETWORKS_MAX;
			if (all->is_cut)
				return;
			network = &all->at[all->n++];
			network->bmcs = &all->sorted[i];
			network->members = &all->group_members[bmc->group];
			memcpy(network->subnet, places[i].subnet, sizeof(network->subnet));
			bmc_subnet(
				&bmc->endpoint, &bmc->addresses, BMC_USUAL, network->usual_subnet);
		}
		bmc->network = network;
		bmc->number = network->n;
		network->bmcs[network->n++] = bmc;
	}
}

/* ---- inheriting ---- */

static const struct network *network_find_former(
	const struct network *network, struct networks *former)
{
	for (uint32_t i = 0; i < network->n; i++) {
		const struct bmc *before = networks_find(former, network->bmcs[i]->node);

		if (before && before->endpoint.ipmi == network->bmcs[i]->endpoint.ipmi &&
			text_eq(before->network->subnet, network->subnet))
			return before->network;
	}
	return NULL;
}

static uint32_t renumber(struct networks *all, const struct network *network,
	const struct network *before, uint32_t bmc)
{
	return bmc == REACH_NO_BMC ? bmc
				   : networks_number_in(all, network, before->bmcs[bmc]->node);
}

void networks_inherit(
	struct networks *all, struct networks *former, const struct reach_verdict *fresh)
{
	for (struct network *network = all->at; network < all->at + all->n; network++) {
		const struct network *before = network_find_former(network, former);
		uint32_t example, reported;

		network->verdict = before ? before->verdict : *fresh;
		if (!before)
			continue;
		network->returned_at = before->returned_at;
		network->verdict.own = renumber(all, network, before, before->verdict.own);
		network->verdict.witness = renumber(all, network, before, before->verdict.witness);
		reported = renumber(all, network, before, before->reported);
		if (reported != REACH_NO_BMC) {
			network->report = before->report;
			network->reported = reported;
		}
		if (!before->example)
			continue;
		example = renumber(all, network, before, before->example->number);
		network->example = network->bmcs[example == REACH_NO_BMC ? 0 : example];
		memcpy(network->example_member, before->example_member,
			sizeof(network->example_member));
	}
}

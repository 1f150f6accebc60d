/*
 * Requests to all members take turns on one connection to each. An assignment may take minutes, and an import makes
 * hundreds at once, so each of them has connections of its own.
 *
 * Confluent 4 names devices by-id, with colons in a MAC address, or by an IP address if it knows none. Version 3 only has by-mac,
 * with dashes. A member that lacks by-id is asked by-mac, and its listing is converted.
 */
#include "config.h"
#include "cli/members/all_discovery.h"

#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "cli/frame/commands.h"
#include "cli/members/all_link.h"
#include "cli/members/all_merge.h"
#include "cli/members/all_path.h"
#include "noderange/natsort.h"
#include "noderange/noderange.h"
#include "wire/envelope.h"

/* Each takes up to two of the 128 connections that an agent allows a user. */
#define ASSIGNMENTS_MAX 48
/* After a listing of this many devices, their records come from one request for all. */
#define SNAPSHOT_MIN 16
#define SNAPSHOT_AGE (5 * USEC_PER_SEC)
/* How long a member may take to learn of a node that was just defined. */
#define CATCH_UP	 (5 * USEC_PER_SEC)
#define CATCH_UP_POLL_MS 20
/* An agent whose confluent is behind holds each request back for 10 s, and then has it answered. */
#define LATE (9 * USEC_PER_SEC)

struct source {
	char *name, *socket;
	struct all_link link;
	struct all_index *devices; /* in its last complete listing, or NULL */
	bool offline;
	bool lacks_ids; /* its confluent has no by-id */
	bool late;	/* its last answer was */
	bool lost;	/* it is not asked again */
	bool reported;	/* an error in one of its answers was printed */
};

struct snapshot {
	size_t expected; /* reads of devices that the last listing is likely to cause */
	usec_t expires;
	json *table;
	const json *next; /* in the table: the record after the one that was read last */
};

struct discovery {
	const struct call *call;
	int stop;
	json *show; /* NULL or an error: unknown */
	sem_t assignments;
	pthread_mutex_t lock; /* for all that follows */
	struct source *sources;
	size_t n;
	struct snapshot snapshot;
	usec_t devices_expire; /* those of the sources */
	bool ids_probed;
	bool failed;
};

static bool names_have(const json *names, const char *name)
{
	const json *it;

	json_foreach (it, names) {
		if (text_eq(json_text(it), name))
			return true;
	}
	return false;
}

static json *retrieval_new(const char *path)
{
	json *request = command_request("retrieve");

	json_set_str(request, "path", path);
	return request;
}

/* ---- asking all members; the caller holds the lock ---- */

static struct source *source_find(const struct discovery *d, const char *name)
{
	for (size_t i = 0; i < d->n; i++) {
		if (text_eq(d->sources[i].name, name))
			return &d->sources[i];
	}
	return NULL;
}

static void source_lose(const struct discovery *d, struct source *s, const char *why)
{
	struct pollfd ended = {.fd = d->stop, .events = POLLIN};

	if (!s->lost && poll(&ended, 1, 0) == 0)
		output_line(d->call->err, "collective: skipping %s: %s", s->name, why);
	s->lost = true;
	all_link_close(&s->link);
}

/* A member that is always late would delay the command for each device. */
static void source_note_wait(const struct discovery *d, struct source *s, usec_t waited)
{
	if (waited >= LATE && s->late)
		source_lose(d, s, "it answers too slowly (see collective status)");
	s->late = waited >= LATE;
}

static bool source_is_asked(const struct source *s, const char *device)
{
	return !s->lost && (!device || all_index_has(s->devices, device));
}

/* Returns the request as this member's confluent understands it. */
static json *source_adapt(const struct source *s, const json *request)
{
	CLEANUP(all_path_done) struct all_path path = all_path_parse(answer_text(request, "path"));
	json *adapted = json_clone(request);

	if (s->lacks_ids && path.by_id) {
		CLEANUP(freep) char *by_mac = all_path_by_mac(&path);

		json_replace_str(adapted, "path", by_mac);
	}
	return adapted;
}

static int source_send(struct source *s, const json *request, struct err *err)
{
	CLEANUP(json_freep) json *adapted = source_adapt(s, request);
	int rc = all_link_connect(&s->link, s->socket, err);

	return rc < 0 ? rc : all_link_send_json(&s->link, adapted, err);
}

/* Returns the answers by member. Unless device is NULL, members that are known to lack it are left out. */
static json *sources_ask(struct discovery *d, const json *request, const char *device)
{
	/* For neighbors, confluent queries the switches before it answers. */
	bool slow = strstr(answer_text(request, "path"), "/neighbors/");
	usec_t deadline = client_now() + (slow ? CLIENT_WRITE_TIMEOUT : CLIENT_ANSWER_TIMEOUT);
	json *answers = json_new_object();
	struct err err = {""};

	for (size_t i = 0; i < d->n; i++) {
		struct source *s = &d->sources[i];

		if (!source_is_asked(s, device))
			continue;
		if (s->offline)
			source_lose(d, s, "it is offline");
		else if (source_send(s, request, &err) < 0)
			source_lose(d, s, err.text);
	}
	for (size_t i = 0; i < d->n; i++) {
		usec_t began = client_now();
		/* If one member has used up the time, the answers of the others still have to be read. */
		usec_t timeout = usec_max(deadline - began, USEC_PER_SEC);
		CLEANUP(json_freep) json *answer = NULL;
		struct source *s = &d->sources[i];

		if (!source_is_asked(s, device))
			continue;
		if (all_link_answer(&s->link, timeout, &answer, &err) < 0)
			source_lose(d, s, err.text);
		else if (all_error_is(answer, ALL_UNAVAILABLE))
			source_lose(d, s, answer_text(all_error(answer), "error"));
		else
			json_set(answers, s->name, TAKE(answer));
		if (!slow)
			source_note_wait(d, s, client_now() - began);
	}
	return answers;
}

/* Asks once which members have by-id. One that does not tell, as to a role that may not ask, gets the requests as they are. */
static void sources_probe_ids(struct discovery *d)
{
	CLEANUP(json_freep) json *request = retrieval_new("/discovery/");
	CLEANUP(json_freep) json *answers = sources_ask(d, request, NULL);
	const json *answer;

	json_foreach (answer, answers) {
		struct all_index *selectors = all_index_new(answer);

		source_find(d, json_name(answer))->lacks_ids =
			all_index_has(selectors, "by-mac/") && !all_index_has(selectors, "by-id/");
		all_index_free(selectors);
	}
	d->ids_probed = true;
}

/* Merging hides the errors of single members, and nodediscover ignores most others. */
static void sources_report(struct discovery *d, const json *answers)
{
	bool answered = false;
	const json *answer;

	json_foreach (answer, answers) {
		struct source *s = source_find(d, json_name(answer));

		if (!all_error(answer) || all_error_is(answer, ALL_NOT_FOUND)) {
			answered = true;
		} else if (!s->reported) {
			s->reported = true;
			output_line(d->call->err, "collective: %s: %s", s->name,
				answer_text(all_error(answer), "error"));
		}
	}
	if (!answered)
		d->failed = true;
}

static json *sources_merge(struct discovery *d, const json *request)
{
	CLEANUP(json_freep) json *answers = sources_ask(d, request, NULL);

	sources_report(d, answers);
	return all_merge(answers, strstr(answer_text(request, "path"), "/alldata"));
}

/* ---- reading and deleting; the caller holds the lock ---- */

static void snapshot_drop(struct snapshot *snapshot)
{
	json_free(snapshot->table);
	*snapshot = (struct snapshot){0};
}

/* If a member has no table, there is no snapshot, and each device is asked for. */
static void snapshot_load(struct discovery *d)
{
	CLEANUP(json_freep) json *request = retrieval_new("/discovery/alldata");
	CLEANUP(json_freep) json *answers = sources_ask(d, request, NULL);
	size_t expected = d->snapshot.expected;
	const json *answer;

	snapshot_drop(&d->snapshot);
	json_foreach (answer, answers) {
		if (all_error(answer) && !source_find(d, json_name(answer))->reported)
			return;
	}
	d->snapshot.table = all_merge(answers, true);
	d->snapshot.expected = expected;
	d->snapshot.expires = client_now() + SNAPSHOT_AGE;
}

/* name: as in a listing. Returns NULL if the members have to be asked. */
static json *snapshot_read(struct discovery *d, const char *name)
{
	CLEANUP(freep) char *id = all_device_id(name);
	struct snapshot *snapshot = &d->snapshot;
	const json *record;

	if (!snapshot->expected)
		return NULL;
	snapshot->expected--;
	if (client_now() >= snapshot->expires)
		snapshot_load(d);
	record = snapshot->next;
	if (!record || !text_eq(json_name(record), id))
		record = json_get(json_first(snapshot->table), id);
	if (!json_is_object(record))
		return NULL;
	snapshot->next = json_next(record);
	return all_split(record);
}

/* Returns the listings by member, which all have the names that the request asks for. */
static json *devices_ask(struct discovery *d, const json *request, bool by_id)
{
	CLEANUP(json_freep) json *answers = sources_ask(d, request, NULL);
	json *listings = json_new_object();
	const json *answer;

	sources_report(d, answers);
	json_foreach (answer, answers) {
		const char *member = json_name(answer);

		if (by_id && source_find(d, member)->lacks_ids)
			json_set(listings, member, all_listing_by_id(answer));
		else
			json_set(listings, member, json_clone(answer));
	}
	return listings;
}

/* Takes the listing, and returns it without the devices that are in this state on any member. */
static json *devices_without(struct discovery *d, json *listing, const char *state, bool by_id)
{
	CLEANUP(freep)
	char *path = xasprintf("/discovery/by-state/%s/%s/", state, by_id ? "by-id" : "by-mac");
	CLEANUP(json_freep) json *request = retrieval_new(path);
	CLEANUP(json_freep) json *answers = devices_ask(d, request, by_id);
	CLEANUP(json_freep) json *others = all_merge(answers, false);
	json *rest = all_subtract(listing, others);

	json_free(listing);
	return rest;
}

/* Each member that is not lost has an answer. Nothing counts if one of them is an error. */
static void devices_remember(struct discovery *d, const json *answers)
{
	for (size_t i = 0; i < d->n; i++) {
		struct source *s = &d->sources[i];
		const json *listing = json_get(answers, s->name);

		if (all_error(listing))
			return;
		all_index_free(s->devices);
		s->devices = listing ? all_index_new(listing) : NULL;
	}
	d->devices_expire = client_now() + SNAPSHOT_AGE;
}

/* nodediscover clear lists the devices, and then deletes them one by one. */
static json *devices_delete(struct discovery *d, const json *request, const char *device)
{
	CLEANUP(json_freep) json *answers = NULL;

	if (client_now() < d->devices_expire)
		answers = sources_ask(d, request, device);
	if (!json_first(answers))
		return sources_merge(d, request);
	sources_report(d, answers);
	return all_merge(answers, false);
}

/* A device that one member has assigned stays unidentified on the others. The furthest state counts. */
static json *devices_list(struct discovery *d, const json *request, const struct all_path *path)
{
	bool unidentified = strstr(path->filter, "/by-state/unidentified/");
	CLEANUP(json_freep) json *answers = devices_ask(d, request, path->by_id);
	json *listing = all_merge(answers, false);

	/* A member may have a device that does not match a filter there. */
	if (!path->filtered && json_count(listing) >= SNAPSHOT_MIN)
		devices_remember(d, answers);
	if (unidentified)
		listing = devices_without(d, listing, "identified", path->by_id);
	if (unidentified || strstr(path->filter, "/by-state/identified/"))
		listing = devices_without(d, listing, "discovered", path->by_id);
	snapshot_drop(&d->snapshot);
	if (json_count(listing) >= SNAPSHOT_MIN)
		d->snapshot.expected = json_count(listing);
	return listing;
}

static json *discovery_read(struct discovery *d, const json *request, const struct all_path *path)
{
	json *answer = NULL;

	d->devices_expire = 0;
	if (path->filter && !path->device)
		return devices_list(d, request, path);
	if (path->device && !path->filtered)
		answer = snapshot_read(d, path->device);
	return answer ? answer : sources_merge(d, request);
}

/* ---- assigning ---- */

/* A connection to one agent. */
struct peer {
	const char *socket;
	struct all_link link;
};

static void peer_done(struct peer *peer)
{
	all_link_close(&peer->link);
}

/* Takes the request. A failure of the connection is returned as an answer. */
static json *peer_ask(struct peer *peer, json *request, usec_t timeout)
{
	struct err err = {""};
	json *answer = NULL;

	if (all_link_connect(&peer->link, peer->socket, &err) < 0 ||
		all_link_send_json(&peer->link, request, &err) < 0 ||
		all_link_answer(&peer->link, timeout, &answer, &err) < 0) {
		all_link_close(&peer->link);
		answer = all_new_error(ALL_UNAVAILABLE, err.text);
	}
	json_free(request);
	return answer;
}

static json *peer_attributes(struct peer *peer, const char *node)
{
	CLEANUP(freep) char *path = xasprintf("/nodes/%s/attributes/current", node);

	return peer_ask(peer, retrieval_new(path), CLIENT_ANSWER_TIMEOUT);
}

static const char *attribute_text(const json *attributes, const char *name)
{
	return answer_text(json_get(attributes, name), "value");
}

/* A user with a role may not ask the agent for candidates. Their noderange selects nodes, or else it spells out names. */
static json *candidates_expand(struct peer *agent, const char *noderange)
{
	CLEANUP(freep) char *path = xasprintf("/noderange/%s/nodes/", noderange);
	CLEANUP(json_freep)
	json *nodes = peer_ask(agent, retrieval_new(path), CLIENT_ANSWER_TIMEOUT);
	json *candidates = json_new_array();
	struct noderange_names names;

	if (!all_error(nodes)) {
		const json *frame;

		json_foreach (frame, nodes) {
			const char *href = answer_text(json_get(frame, "item"), "href");
			CLEANUP(freep) char *name = xstrndup(href, strcspn(href, "/"));

			json_add_str(candidates, name);
		}
	} else if (noderange_expand(noderange, &names, NULL) == 0) {
		for (size_t i = 0; i < names.n; i++)
			json_add_str(candidates, names.at[i]);
		noderange_names_done(&names);
	}
	return candidates;
}

/* Returns their names. NULL: the node has no candidates, so any member may manage it. */
static json *candidates_ask(struct peer *agent, const char *node, const json *attributes)
{
	const char *noderange = attribute_text(attributes, "collective.managercandidates");
	CLEANUP(json_freep) json *answer = NULL;
	const json *names;
	json *request;

	if (!*noderange)
		return NULL;
	request = command_request("candidates");
	json_set_str(request, "noderange", node);
	answer = peer_ask(agent, envelope_new_collective(request), CLIENT_ANSWER_TIMEOUT);
	names = json_at(
		json_first(json_at(json_first(answer), "collective/candidates")), "candidates");
	return names ? json_clone(names) : candidates_expand(agent, noderange);
}

enum rank { RANK_NONE, RANK_DRAINED, RANK_CANDIDATE, RANK_PREFERRED, RANK_MANAGER };

static enum rank assign_rank(const struct discovery *d, const char *member, const json *attributes,
	const json *candidates)
{
	if (text_eq(member, attribute_text(attributes, "collective.manager")))
		return RANK_MANAGER;
	if (candidates && !names_have(candidates, member))
		return RANK_NONE;
	if (names_have(json_get(d->show, "draining"), member))
		return RANK_DRAINED;
	if (text_eq(member, attribute_text(attributes, "collective.preferredmanager")))
		return RANK_PREFERRED;
	return RANK_CANDIDATE;
}

/* Who assigns a BMC becomes the node's manager. So the node's name decides among equals, which spreads an import. */
static const char *assign_choose(const struct discovery *d, const json *sightings, const char *node,
	const json *attributes, const json *candidates)
{
	static const struct hash_key key = {0, 0};
	CLEANUP(freep) const char **equals = xcalloc(json_count(sightings), sizeof(*equals));
	enum rank best = RANK_DRAINED;
	const json *it;
	size_t n = 0;

	json_foreach (it, sightings) {
		enum rank rank = assign_rank(d, json_name(it), attributes, candidates);

		if (all_error(it) || rank < best)
			continue;
		if (rank > best)
			n = 0;
		best = rank;
		equals[n++] = json_name(it);
	}
	return n ? equals[hash_bytes(&key, node, strlen(node)) % n] : NULL;
}

static json *assign_refuse(const json *sightings, const char *node)
{
	CLEANUP(buf_done) struct buf names = BUF_INIT(ERR_TEXT_MAX / 2);
	struct err err = {""};
	const json *it;

	json_foreach (it, sightings) {
		if (!all_error(it))
			(void)buf_printf(&names, "%s%s", names.len ? ", " : "", json_name(it));
	}
	err_set(&err, 0,
		"neither the manager of %s nor a candidate has seen this device, only %s: rescan, "
		"or "
		"change the node's collective.managercandidates",
		node, buf_cstr(&names));
	return all_new_error(ALL_BAD_REQUEST, err.text);
}

/* An import defines a node on this server and assigns it at once, so this waits until the member's agent has the same
 * attributes. That agent holds the request back until its confluent has them. */
static json *assign_send(
	struct peer *agent, struct peer *member, const json *request, const char *node)
{
	usec_t deadline = client_now() + CATCH_UP;

	while (client_now() < deadline) {
		CLEANUP(json_freep) json *here = peer_attributes(agent, node);
		CLEANUP(json_freep) json *there = peer_attributes(member, node);

		if (all_error_is(there, ALL_UNAVAILABLE))
			return TAKE(there);
		if (json_equal(here, there))
			break;
		poll(NULL, 0, CATCH_UP_POLL_MS);
	}
	return peer_ask(member, json_clone(request), USEC_NEVER);
}

/* Returns what each member knows of the device. */
static json *assign_find(struct discovery *d, const json *request)
{
	CLEANUP(json_freep) json *retrieval = retrieval_new(answer_text(request, "path"));
	json *sightings;

	pthread_mutex_lock(&d->lock);
	sightings = sources_ask(d, retrieval, NULL);
	sources_report(d, sightings);
	pthread_mutex_unlock(&d->lock);
	return sightings;
}

/* An assignment that fails is not sent to another member, because the first may have changed the BMC. */
static json *assign(struct discovery *d, const json *request, const char *node)
{
	CLEANUP(peer_done) struct peer agent = {d->call->socket, all_link_make(-1, d->stop)};
	CLEANUP(peer_done) struct peer member = {NULL, all_link_make(-1, d->stop)};
	CLEANUP(json_freep) json *sightings = assign_find(d, request);
	CLEANUP(json_freep) json *device = all_merge(sightings, false);
	CLEANUP(json_freep) json *frames = peer_attributes(&agent, node);
	CLEANUP(json_freep) json *attributes = all_join(frames);
	CLEANUP(json_freep) json *candidates = candidates_ask(&agent, node, attributes);
	CLEANUP(json_freep) json *adapted = NULL;
	struct source *s;
	json *answer;

	if (all_error(device))
		return TAKE(device);
	/* That a node is not defined is left to confluent, whose error says what to do. */
	if (all_error(frames) && !all_error_is(frames, ALL_NOT_FOUND))
		return TAKE(frames);
	s = source_find(d, assign_choose(d, sightings, node, attributes, candidates));
	if (!s)
		return assign_refuse(sightings, node);
	member.socket = s->socket;
	adapted = source_adapt(s, request);
	answer = assign_send(&agent, &member, adapted, node);
	pthread_mutex_lock(&d->lock);
	snapshot_drop(&d->snapshot);
	if (all_error_is(answer, ALL_UNAVAILABLE))
		source_lose(d, s, answer_text(all_error(answer), "error"));
	pthread_mutex_unlock(&d->lock);
	return answer;
}

static json *discovery_assign(struct discovery *d, const json *request, const char *node)
{
	struct err err = {""};
	json *answer;

	if (name_object_check(node, "node", &err) < 0)
		return all_new_error(ALL_BAD_REQUEST, err.text);
	/* This process has no signal handler that could interrupt the wait. */
	sem_wait(&d->assignments);
	answer = assign(d, request, node);
	sem_post(&d->assignments);
	return answer;
}

/* ---- requests ---- */

json *discovery_answer(struct discovery *d, const json *request)
{
	static const char *const for_all[] = {
		"/discovery/rescan/", "/discovery/autosense/", "/networking/macs/rescan/", NULL};
	CLEANUP(all_path_done) struct all_path path = all_path_parse(answer_text(request, "path"));
	const char *operation = answer_text(request, "operation");
	const char *node = json_text(json_at(request, "parameters/node"));
	bool sets = text_eq(operation, "update") || text_eq(operation, "create");
	json *answer = NULL;

	if (!text_starts(path.whole, "/discovery/") && !text_starts(path.whole, "/networking/"))
		return NULL;
	pthread_mutex_lock(&d->lock);
	if (path.by_id && !d->ids_probed)
		sources_probe_ids(d);
	pthread_mutex_unlock(&d->lock);
	if (sets && node)
		return discovery_assign(d, request, node);
	pthread_mutex_lock(&d->lock);
	if (text_eq(operation, "retrieve")) {
		answer = discovery_read(d, request, &path);
	} else {
		snapshot_drop(&d->snapshot);
		if (text_eq(operation, "delete") && path.device)
			answer = devices_delete(d, request, path.device);
		else if (text_eq(operation, "delete") ||
			 (sets && text_is_among(path.whole, for_all)))
			answer = sources_merge(d, request);
	}
	pthread_mutex_unlock(&d->lock);
	return answer;
}

bool discovery_has_failed(const struct discovery *d)
{
	return d->failed;
}

/* ---- the members ---- */

static void source_add(struct discovery *d, const char *name)
{
	if (!name || !name_valid(name) || source_find(d, name))
		return;
	d->sources = xgrow(d->sources, d->n, sizeof(*d->sources));
	d->sources[d->n++] = (struct source){
		.name = xstrdup(name),
		.socket = on_socket(d->call->socket, name),
		.link = all_link_make(-1, d->stop),
		.offline = answer_is_set(d->show, "quorum") &&
			   names_have(json_get(d->show, "offline"), name),
	};
}

static int compare_sources(const void *a, const void *b)
{
	const struct source *x = a, *y = b;

	return natsort_compare(x->name, y->name);
}

struct discovery *discovery_new(const struct call *call, const json *members, int stop)
{
	struct discovery *d = xcalloc(1, sizeof(*d));
	struct err err = {""};
	const json *it;

	d->call = call;
	d->stop = stop;
	pthread_mutex_init(&d->lock, NULL);
	sem_init(&d->assignments, 0, ASSIGNMENTS_MAX);
	/* A user with a role may not ask who is offline. All members are tried then, as they are without quorum. */
	if (client_ask(call->socket, command_request("show"), CLIENT_ANSWER_TIMEOUT, &d->show,
		    &err) < 0)
		d->show = NULL;
	json_foreach (it, members)
		source_add(d, json_text(it));
	/* A member that lacks its socket must not be left out silently. */
	source_add(d, answer_text(d->show, "leader"));
	json_foreach (it, json_get(d->show, "active"))
		source_add(d, json_text(it));
	if (d->n)
		qsort(d->sources, d->n, sizeof(*d->sources), compare_sources);
	return d;
}

void discovery_free(struct discovery *d)
{
	for (size_t i = 0; i < d->n; i++) {
		all_link_close(&d->sources[i].link);
		all_index_free(d->sources[i].devices);
		free(d->sources[i].name);
		free(d->sources[i].socket);
	}
	snapshot_drop(&d->snapshot);
	sem_destroy(&d->assignments);
	pthread_mutex_destroy(&d->lock);
	json_free(d->show);
	free(d->sources);
	free(d);
}

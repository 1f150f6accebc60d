#include "config.h"
#include "identity/own_address.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "conf/conf.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/worker.h"

#define HOME_FILE     "home"
#define HOME_FILE_MAX 512
#define ANNOUNCED_MAX 256
#define SAVE_RETRY    (30 * USEC_PER_SEC)

struct own_address {
	struct home_choice choice;
	char announced[ANNOUNCED_MAX];
	char home[HOME_ADDRESS_MAX], place[ADDRESS_PLACE_MAX]; /* "": not known */
	usec_t save_at;					       /* 0: the file is up to date */
	bool joined;					       /* since this agent has started */
	bool failed;					       /* the last write has */
};

/* ---- the file ---- */

static void home_load(struct own_address *own, const struct runtime *rt)
{
	CLEANUP(freep) char *path = file_join(rt->conf->paths.state_dir, HOME_FILE);
	CLEANUP(buf_done) struct buf text = BUF_INIT(HOME_FILE_MAX);
	const char *words[4];
	char *rest;

	if (file_read(path, &text, NULL) < 0 || !text.len)
		return;
	rest = text.data;
	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		words[i] = text_take_word(&rest, " \r\n");
	if (!text_eq(words[0], rt->identity->bundle->id) ||
		!text_eq(words[1], rt->identity->name) || !words[2] || !conf_is_ip(words[2]))
		return;
	snprintf(own->home, sizeof(own->home), "%s", words[2]);
	snprintf(own->place, sizeof(own->place), "%s", words[3] ? words[3] : "");
}

static void home_forget(struct own_address *own, const struct runtime *rt)
{
	CLEANUP(freep) char *path = file_join(rt->conf->paths.state_dir, HOME_FILE);

	*own->home = *own->place = '\0';
	own->save_at = 0;
	(void)file_remove_unsynced(path, NULL);
}

static void home_on_saved(int rc, const char *why, void *arg)
{
	struct own_address *own = arg;

	if (rc < 0 && !own->failed)
		log_warning(
			"agent", "cannot save this server's address for the next start: %s", why);
	own->failed = rc < 0;
	if (own->failed)
		own->save_at = clock_boot() + SAVE_RETRY;
}

/* The file is needed after a power failure, so it is synced. */
static void home_save(struct own_address *own, const struct runtime *rt)
{
	CLEANUP(freep) char *path = file_join(rt->conf->paths.state_dir, HOME_FILE);
	CLEANUP(freep)
	char *line = xasprintf("%s %s %s %s\n", rt->identity->bundle->id, rt->identity->name,
		own->home, own->place);
	struct writes *writes = writes_new();

	writes_replace(writes, path, line, strlen(line), 0600);
	own->save_at = 0;
	worker_write(rt->disk, writes, home_on_saved, own);
}

static void home_set(struct own_address *own, const char *home, const struct address_survey *kernel)
{
	const char *place = address_survey_place(kernel, home);

	/* The place of a home that is missing stays as it was. */
	if (text_eq(home, own->home) && (!place || text_eq(place, own->place)))
		return;
	snprintf(own->home, sizeof(own->home), "%s", home);
	snprintf(own->place, sizeof(own->place), "%s", place ? place : "");
	own->save_at = clock_boot();
}

/* ---- the facts ---- */

const char *own_address_configured(const struct conf *conf)
{
	const char *address = conf->member.address;

	return address && conf_is_ip(address) ? address : NULL;
}

static bool name_has(const struct addrinfo *named, const char *address)
{
	char text[NI_MAXHOST];

	for (const struct addrinfo *ai = named; ai; ai = ai->ai_next) {
		if (getnameinfo(ai->ai_addr, ai->ai_addrlen, text, sizeof(text), NULL, 0,
			    NI_NUMERICHOST) == 0 &&
			text_eq(text, address))
			return true;
	}
	return false;
}

/* /etc/hosts often has a loopback address for the host name, which does not count. */
static const char *find_named(const struct address_list *list, const struct addrinfo *named)
{
	for (size_t i = 0; i < list->n; i++) {
		if (name_has(named, list->at[i]) && !conf_host_is_loopback(list->at[i]))
			return list->at[i];
	}
	return NULL;
}

/* The source of a route may be on the loopback interface, which the survey leaves out. */
static bool server_has(
	const struct address_survey *kernel, const struct address_list *list, const char *address)
{
	return address_survey_place(kernel, address) ||
	       (text_eq(list->at[0], address) && !conf_host_is_loopback(address));
}

static const char *find_first(const struct address_list *list, bool loopback)
{
	for (size_t i = 0; i < list->n; i++) {
		if (loopback || !conf_host_is_loopback(list->at[i]))
			return list->at[i];
	}
	return NULL;
}

/* Lists this server's addresses, beginning with the one that leads to etcd. */
static void list_addresses(
	struct address_list *ret, const struct address_survey *kernel, const struct bundle *bundle)
{
	size_t n = bundle ? bundle->endpoint_count : 0;

	/* The route to a private etcd leads to no other server. */
	if (n && bundle->own_etcd && conf_url_is_loopback(bundle->endpoints[0]))
		n = 0;
	address_survey_list(
		kernel, ret, NULL, n ? (const char *const *)bundle->endpoints : NULL, n);
}

static void own_address_decide(const struct own_address *own, const struct runtime *rt,
	const struct own_address_evidence *e, const struct address_survey *kernel,
	struct home_choice *choice)
{
	CLEANUP(address_list_done) struct address_list list = {0};
	struct home_facts f = {
		.now = clock_boot(),
		.configured = own_address_configured(rt->conf),
		.resolving = e->resolving,
		.registered = e->registered && !e->private,
		.listed = e->listed,
		.reached = e->reached,
	};

	list_addresses(&list, kernel, rt->identity->bundle);
	/* After a join, etcd may still list a dead server that had this name. */
	if (!e->private && (!own->joined || server_has(kernel, &list, e->former)))
		f.home = e->former;
	if (!e->private && *own->home)
		f.home = own->home;
	if (e->shared && f.configured && conf_host_is_loopback(f.configured))
		f.configured = NULL;
	f.has_configured = f.configured && !address_is_foreign(f.configured);
	f.has_home = server_has(kernel, &list, f.home);
	f.home_is_named = name_has(e->named, f.home);
	f.successor = address_survey_successor(kernel, f.home);
	f.near = address_survey_near(kernel, f.home, own->place);
	if (server_has(kernel, &list, e->stored))
		f.in_use = e->stored;
	f.named = find_named(&list, e->named);
	f.first = find_first(&list, !f.home && !e->shared);
	if (!list.guessed && f.first == list.at[0])
		f.routed = f.first;
	f.kernel = address_survey_digest(kernel) + list.guessed;
	home_decide(choice, &f);
}

/* ---- the address ---- */

struct home_choice own_address_preview(const struct runtime *rt)
{
	static const struct own_address_evidence none;
	CLEANUP(address_survey_freep) struct address_survey *kernel = address_survey_new();
	struct home_choice choice = rt->own->choice;

	own_address_decide(rt->own, rt, &none, kernel, &choice);
	return choice;
}

static bool is_named(const struct conf *conf)
{
	return conf->member.address && !own_address_configured(conf);
}

void own_address_begin(const struct runtime *rt, bool joined)
{
	const struct bundle *bundle = rt->identity->bundle;
	struct own_address *own = rt->own;

	if (joined || (bundle && !bundle->own_etcd))
		home_forget(own, rt);
	else if (bundle && !*own->home)
		home_load(own, rt);
	own->joined |= joined;
	own->choice = own_address_preview(rt);
	snprintf(own->announced, sizeof(own->announced), "%s",
		is_named(rt->conf) ? rt->conf->member.address : own->choice.next);
}

void own_address_update(const struct runtime *rt, const struct own_address_evidence *evidence)
{
	CLEANUP(address_survey_freep) struct address_survey *kernel = address_survey_new();
	struct own_address *own = rt->own;
	const struct home_choice *choice = &own->choice;

	own_address_decide(own, rt, evidence, kernel, &own->choice);
	/* Nobody misses a server whose etcd is private. */
	if (evidence->private)
		*own->choice.missing = '\0';
	/* A loopback address comes from the configuration or from a private etcd, and never goes missing. */
	if (*choice->home && !conf_host_is_loopback(choice->home))
		home_set(own, choice->home, kernel);
	if (own->save_at && own->save_at <= clock_boot())
		home_save(own, rt);
	if (!choice->here || conf_host_is_loopback(choice->address) || is_named(rt->conf) ||
		text_eq(choice->address, own->announced))
		return;
	log_info("agent", "this server's address changed to %s (was %s): %s", choice->address,
		own->announced, choice->rule);
	snprintf(own->announced, sizeof(own->announced), "%s", choice->address);
}

char *own_address_for_joiner(
	const struct conf *conf, const char *reached, const struct addrinfo *named)
{
	CLEANUP(address_survey_freep) struct address_survey *kernel = address_survey_new();
	const char *lasting = address_survey_lasting(kernel, reached);
	CLEANUP(address_list_done) struct address_list list = {0};
	const char *address = own_address_configured(conf);

	address_survey_list(kernel, &list, lasting, NULL, 0);
	if (!address)
		address = find_named(&list, named);
	return xstrdup(address ? address : lasting);
}

const char *own_address_announced(const struct own_address *own)
{
	return own->announced;
}

const struct home_choice *own_address_choice(const struct own_address *own)
{
	return &own->choice;
}

char *own_address_missing(const struct own_address *own)
{
	const struct home_choice *choice = &own->choice;

	if (!*choice->missing)
		return NULL;
	if (!choice->here)
		return xstrdup(choice->missing);
	return xasprintf("%s, and uses %s instead", choice->missing, choice->address);
}

struct own_address *own_address_new(void)
{
	return xcalloc(1, sizeof(struct own_address));
}

void own_address_free(struct own_address *own)
{
	free(own);
}

#include "config.h"
#include "cluster/silent.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "io/loop.h"
#include "io/net.h"
#include "noderange/natsort.h"
#include "peers/peers.h"

#define SILENT_TIMEOUT USEC_PER_SEC
#define SILENT_PERIOD  (3 * USEC_PER_SEC)

struct silent_voter {
	struct cluster_silent *silent;
	char host[NAME_MAX_LEN + 1];
	char address[ETCD_RECORD_URL_MAX];
	struct net_connect *connect;
	bool answers;
};

struct cluster_silent {
	struct cluster_silent_config config;
	struct silent_voter voters[ETCD_RECORD_MEMBERS_MAX];
	size_t n, running;
	bool moved;
	usec_t due;
	char text[ERR_TEXT_MAX];
};

static void silent_set_text(struct cluster_silent *s, const char *text)
{
	if (text_eq(s->text, text))
		return;
	snprintf(s->text, sizeof(s->text), "%s", text);
	s->config.changed(s->config.arg);
}

/* The voters that do not answer: "mgt1, mgt2 and mgt3", or with another word between the last ones; new. */
static char *silent_names(const struct cluster_silent *s, size_t missing, const char *last)
{
	char *text = xstrdup("");
	size_t n = 0;

	for (size_t i = 0; i < s->n; i++) {
		CLEANUP(freep) char *before = NULL;

		if (s->voters[i].answers)
			continue;
		before = text;
		text = xasprintf("%s%s%s", before,
			n == 0		   ? ""
			: n + 1 == missing ? last
					   : ", ",
			s->voters[i].host);
		n++;
	}
	return text;
}

/* "mgt1 or mgt3": those that have to be started; new. */
static char *silent_remedy(const struct cluster_silent *s, size_t missing, size_t wanted)
{
	CLEANUP(freep) char *all = NULL;

	if (wanted == missing || wanted == 1)
		return silent_names(s, missing, wanted == missing ? " and " : " or ");
	all = silent_names(s, missing, " and ");
	return xasprintf("%zu of %s", wanted, all);
}

/* The voters that this server knows may all have been deleted while it was off. But the server that suggests it may be a
 * deleted one itself, so this is only added to the usual advice. The caller frees it. */
static char *silent_join_advice(const struct cluster_silent *s)
{
	CLEANUP(freep)
	char *server = s->config.peers ? peers_unknown_member(s->config.peers) : NULL;

	if (!server)
		return xstrdup("");
	return xasprintf("If the voters were replaced, and %s is one of the new servers: "
			 "collective join --if-needed %s",
		server, server);
}

static void silent_judge(struct cluster_silent *s)
{
	CLEANUP(freep) char *remedy = NULL;
	CLEANUP(freep) char *cause = NULL;
	CLEANUP(freep) char *join = NULL;
	const struct silent_voter *example = s->voters;
	size_t needed = s->n / 2 + 1, there = 0;
	struct err text = {""};

	for (size_t i = 0; i < s->n; i++)
		there += s->voters[i].answers;
	if (there >= needed) {
		silent_set_text(s, "Enough voters answer, but their etcds have no leader: if that "
				   "lasts, see journalctl -u collectived-etcd on them");
		return;
	}
	join = silent_join_advice(s);
	while (example->answers)
		example++;
	remedy = silent_remedy(s, s->n - there, needed - there);
	if (s->n == 1)
		cause = xasprintf(
			"Only %s can change the database, and it does not answer", remedy);
	else
		cause = xasprintf("Quorum needs %zu of the %zu voters", needed, s->n);
	err_set(&text, 0,
		"%s: start %s, or fix the network (if %s runs, it may lack its address %s); if %s "
		"lost for good%s: collective rescue%s%s",
		cause, remedy, example->host, example->address,
		s->n - there == 1 ? "it is" : "they are",
		s->moved ? ", or changed address as this server did" : "", *join ? ". " : "", join);
	silent_set_text(s, text.text);
}

static void silent_on_connected(int fd, const char *why UNUSED, void *arg)
{
	struct silent_voter *voter = arg;
	struct cluster_silent *s = voter->silent;

	net_connect_free(TAKE(voter->connect));
	voter->answers = fd >= 0;
	if (fd >= 0)
		close(fd);
	if (--s->running == 0)
		silent_judge(s);
}

static void silent_try(struct cluster_silent *s, const struct etcd_record_member *m)
{
	struct silent_voter *voter = &s->voters[s->n];
	struct url url;

	if (m->learner || url_parse(&url, m->peer) < 0 || !url.tls)
		return;
	*voter = (struct silent_voter){.silent = s};
	/* a server that was deleted a moment ago has a vote until it is removed here, too */
	snprintf(voter->host, sizeof(voter->host), "%.*s", (int)sizeof(voter->host) - 1,
		*m->host ? m->host : url.host);
	snprintf(voter->address, sizeof(voter->address), "%s", url.host);
	s->n++;
	/* its etcd runs at the new one */
	voter->answers = s->moved && text_eq(m->host, s->config.name);
	if (!voter->answers && net_connect_new(&voter->connect, s->config.loop, url.host, url.port,
				       SILENT_TIMEOUT, silent_on_connected, voter, NULL) == 0)
		s->running++;
}

static void silent_stop(struct cluster_silent *s)
{
	for (size_t i = 0; i < ARRAY_SIZE(s->voters); i++)
		net_connect_free(TAKE(s->voters[i].connect));
	s->running = 0;
}

static int silent_by_name(const void *a, const void *b)
{
	const struct etcd_record_member *x = a, *y = b;

	return natsort_compare(x->host, y->host);
}

void cluster_silent_look(struct cluster_silent *s, const struct etcd_members_record *members,
	bool quorum, bool moved)
{
	struct etcd_members_record sorted;
	usec_t now = loop_now(s->config.loop);

	if (quorum) {
		silent_stop(s);
		silent_set_text(s, "");
		return;
	}
	if (s->running || now < s->due)
		return;
	s->due = now + SILENT_PERIOD;
	s->moved = moved;
	s->n = 0;
	/* etcd's order is that of random numbers: every server would name them in another one */
	sorted = *members;
	qsort(sorted.at, sorted.n, sizeof(*sorted.at), silent_by_name);
	for (size_t i = 0; i < sorted.n; i++)
		silent_try(s, &sorted.at[i]);
	if (s->n && !s->running)
		silent_judge(s);
	if (!s->n) {
		CLEANUP(freep) char *join = silent_join_advice(s);

		silent_set_text(s, join);
	}
}

const char *cluster_silent_text(const struct cluster_silent *s)
{
	return s->text;
}

struct cluster_silent *cluster_silent_new(const struct cluster_silent_config *config)
{
	struct cluster_silent *s = xcalloc(1, sizeof(*s));

	s->config = *config;
	return s;
}

void cluster_silent_free(struct cluster_silent *s)
{
	if (!s)
		return;
	silent_stop(s);
	free(s);
}

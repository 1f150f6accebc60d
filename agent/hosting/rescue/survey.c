#include "config.h"
#include "rescue/survey.h"

#include <errno.h>
#include <stdio.h>

#include "base/text.h"

#define NAMES_MAX 1024

bool survey_member_is_lost(const struct survey_member *one)
{
	return one->role != ROLE_NONE && !one->answers;
}

static bool is_lost(const struct survey *s, size_t i)
{
	return survey_member_is_lost(&s->at[i]);
}

/* "mgt1, mgt2" */
static void survey_names(
	const struct survey *s, bool (*of)(const struct survey *s, size_t i), char ret[NAMES_MAX])
{
	size_t len = 0;

	ret[0] = '\0';
	for (size_t i = 0; i < s->n && len + NAME_MAX_LEN + 3 < NAMES_MAX; i++) {
		if (of(s, i))
			len += (size_t)snprintf(
				ret + len, NAMES_MAX - len, "%s%s", len ? ", " : "", s->at[i].name);
	}
}

static bool can_vote(const struct survey *s, size_t i)
{
	const struct survey_member *one = &s->at[i];

	return one->answers && one->state.data && one->role == ROLE_VOTER &&
	       one->state.epoch == s->at[0].state.epoch;
}

/* The data of an etcd that was given up are of another history. */
static bool is_present(const struct survey *s, const struct survey_member *one)
{
	return one->answers && one->state.epoch == s->at[0].state.epoch;
}

static void prefer(struct survey_source *best, struct survey_source source)
{
	if (source.revision > best->revision)
		*best = source;
}

struct survey_source survey_newest(const struct survey *s)
{
	struct survey_source best = {NULL}, guessed = {NULL};

	for (const struct survey_member *one = s->at; one < s->at + s->n; one++) {
		if (is_present(s, one) && one->state.from_disk)
			prefer(&best, (struct survey_source){one, NULL, one->state.revision});
	}
	for (const struct survey_member *one = s->at; one < s->at + s->n; one++) {
		const struct peers_state *state = &one->state;

		if (is_present(s, one))
			prefer(state->file_is_present ? &best : &guessed,
				(struct survey_source){one, state->file, state->file_revision});
	}
	return best.on ? best : guessed;
}

int64_t survey_known(const struct survey *s)
{
	const struct survey_source newest = survey_newest(s);
	int64_t known = newest.file && !newest.on->state.file_is_present ? 0 : newest.revision;

	for (const struct survey_member *one = s->at; one < s->at + s->n; one++) {
		if (is_present(s, one))
			known = MAX(known, one->state.cache);
	}
	return known;
}

const struct survey_member *survey_unverified(const struct survey *s)
{
	for (const struct survey_member *one = s->at; one < s->at + s->n; one++) {
		if (is_present(s, one) && !one->state.from_disk)
			return one;
	}
	return NULL;
}

struct tally {
	unsigned voters, there, moved; /* moved: of those that are there */
};

static struct tally survey_count(const struct survey *s)
{
	struct tally tally = {.voters = s->deleted};

	for (size_t i = 0; i < s->n; i++) {
		const struct survey_member *one = &s->at[i];

		tally.voters += one->role == ROLE_VOTER;
		tally.there += can_vote(s, i);
		tally.moved += can_vote(s, i) && one->state.moved;
	}
	return tally;
}

/* A majority is there, but no etcd finds another one. If a single server had kept its address, the others would find it, and
 * tell it theirs. */
static bool survey_has_moved(const struct survey *s)
{
	const struct tally tally = survey_count(s);

	return 2 * tally.there > tally.voters && tally.moved == tally.there;
}

int survey_check(const struct survey *s, struct err *err)
{
	const struct tally tally = survey_count(s);
	char names[NAMES_MAX];

	for (size_t i = 0; i < s->n; i++) {
		const struct survey_member *one = &s->at[i];

		if (one->answers && one->state.epoch > s->at[0].state.epoch)
			return err_set(err, -EPERM,
				"%s already belongs to a newer etcd: this server will join it "
				"automatically",
				one->name);
	}
	if (2 * tally.there <= tally.voters || survey_has_moved(s))
		return 0;
	survey_names(s, can_vote, names);
	return err_set(err, -EPERM,
		"%u of the %u etcd voters are up and have their data (%s), which is enough for "
		"quorum: make sure that etcd is running on them (collective show -v, journalctl -u "
		"collectived-etcd)",
		tally.there, tally.voters, names);
}

int survey_check_lost(const struct survey *s, const json *named, struct err *err)
{
	char names[NAMES_MAX];
	size_t lost = 0, found = 0;
	const json *it;

	for (size_t i = 0; i < s->n; i++) {
		if (!survey_member_is_lost(&s->at[i]))
			continue;
		lost++;
		json_foreach (it, named) {
			if (text_eq(json_text(it), s->at[i].name)) {
				found++;
				break;
			}
		}
	}
	if (lost == found && (size_t)json_count(named) == lost)
		return 0;
	survey_names(s, is_lost, names);
	return err_set(err, -EINVAL,
		*names ? "etcd is not responding on: %s; specify exactly these servers"
		       : "etcd is responding on all servers%s: none is lost",
		names);
}

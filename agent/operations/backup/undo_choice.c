#include "config.h"
#include "backup/undo_choice.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "record/history.h"
#include "wire/history_sentence.h"

#define SEE_HISTORY "see collective history --changes"
/* Nobody means an older command by "my latest", because no undo reaches it. */
#define RECENT	       (86400 * USEC_PER_SEC)
#define CANDIDATES_MAX 8
#define AUTHORS_MAX    100
#define LEFT_OUT_MAX   20

static const char *const instead[HISTORY_KINDS] = {
	[HISTORY_FAILOVER] = "collective rebalance moves nodes back",
	[HISTORY_DRAIN] = "run collective undrain, and then collective rebalance",
	[HISTORY_DRAIN_ORDERED] = "run collective undrain",
	[HISTORY_DRAIN_ENDED] = "run collective drain",
	[HISTORY_REBALANCE] = "set collective.manager with nodeattrib",
	[HISTORY_REBALANCE_ORDERED] = "set collective.manager with nodeattrib",
	[HISTORY_ASSIGNED] = "clear collective.manager with nodeattrib",
	[HISTORY_PAUSED] = "run collective resume",
	[HISTORY_RESUMED] = "run collective pause",
	[HISTORY_INVITED] = "run collective invite --revoke",
	[HISTORY_JOINED] = "run collective delete",
	[HISTORY_DELETED] = "invite the server again",
	[HISTORY_RESTORED] = "a release before 0.9.0 has run it, so restore its copy in "
			     "before-restore, or an earlier backup",
};

static bool is_command(const struct history_entry *entry)
{
	return entry->kind == HISTORY_CHANGED || entry->kind == HISTORY_RESTORED;
}

/* Returns the last rescue or migration; NULL: there was none. */
static const struct history_entry *last_replacement(const struct history *history)
{
	const struct history_entry *entry, *last = NULL;

	list_foreach (entry, history_list(history), link) {
		if (entry->kind == HISTORY_RESCUED || entry->kind == HISTORY_MIGRATED)
			last = entry;
	}
	return last;
}

char *undo_label(const struct history *history, const struct history_entry *entry)
{
	const struct history_entry *other;
	unsigned earlier = 0, later = 0;

	list_foreach (other, history_list(history), link) {
		if (other->revision != entry->revision || !is_command(other))
			continue;
		earlier += strcmp(other->key, entry->key) < 0;
		later += strcmp(other->key, entry->key) > 0;
	}
	if ((!earlier && !later) || !is_command(entry))
		return xasprintf("%" PRId64, entry->revision);
	return xasprintf("%" PRId64 ".%u", entry->revision, earlier + 1);
}

static char *undo_describe(const struct history_entry *entry)
{
	CLEANUP(json_freep) json *object = history_to_json(entry);
	CLEANUP(freep) char *subject = NULL;
	const char *what = entry->lists[HISTORY_WHAT];

	if (entry->kind == HISTORY_RESTORED && entry->reason)
		return xasprintf("restore %s", entry->reason);
	if (entry->kind != HISTORY_CHANGED)
		return history_cause(entry);
	json_remove(object, "actor");
	json_remove(object, "what");
	json_set_str(object, "what", "");
	subject = history_sentence(object);
	return xasprintf("%s %s", subject, what ? what : "changed");
}

json *undo_entry_to_json(const struct history_entry *entry, const char *label, usec_t now)
{
	CLEANUP(freep) char *text = undo_describe(entry);
	json *object = history_to_json(entry);

	json_set_str(object, "label", label);
	json_set_str(object, "text", text);
	json_set_seconds(object, "age", usec_max(now - entry->at, 0));
	return object;
}

static const char *typed_on(const struct history_entry *entry)
{
	return *entry->origin ? entry->origin : entry->by;
}

static bool is_undoable(const struct history_entry *entry)
{
	if (entry->restores)
		return true;
	return entry->kind == HISTORY_CHANGED &&
	       (entry->lists[HISTORY_NODES] || entry->lists[HISTORY_GROUPS]);
}

bool undo_reaches(const struct history *history, const struct history_entry *entry)
{
	const struct history_entry *replacement = last_replacement(history);

	return is_undoable(entry) && (!replacement || entry->created > replacement->revision);
}

static int check_undoable(const struct history_entry *entry, struct err *err)
{
	CLEANUP(freep) char *text = NULL;

	if (is_undoable(entry))
		return 0;
	if (entry->kind != HISTORY_CHANGED)
		return err_set(err, -EOPNOTSUPP,
			"revision %" PRId64 " (%s) is not a command for nodes or groups: %s",
			entry->revision, history_kind_name(entry->kind),
			instead[entry->kind] ? instead[entry->kind] : SEE_HISTORY);
	text = undo_describe(entry);
	return err_set(err, -EOPNOTSUPP,
		"revision %" PRId64 " (%.200s) changed no node or group: change it back "
		"with confetty, or restore a backup",
		entry->revision, text);
}

/* ---- the latest command ---- */

static bool is_of_session(const struct history_entry *entry, const struct undo_caller *caller)
{
	return caller->session && entry->session == caller->session &&
	       text_eq(typed_on(entry), caller->member);
}

/* True: the caller has typed it, and might want it back. No undo reaches behind a rescue or a migration anyway. The session
 * counts, too, because a person is named by a number while the name service hangs. */
static bool is_typed_by(const struct history_entry *entry, const struct undo_caller *caller)
{
	const bool same_session = is_of_session(entry, caller);

	switch (entry->kind) {
	case HISTORY_CHANGED:
		return !entry->undoes && (same_session || text_eq(entry->actor, caller->user));
	case HISTORY_RESTORED:
	case HISTORY_DRAIN_ORDERED:
	case HISTORY_DRAIN_ENDED:
	case HISTORY_PAUSED:
	case HISTORY_RESUMED:
	case HISTORY_REBALANCE_ORDERED:
	case HISTORY_ASSIGNED:
	case HISTORY_RESIGN:
	case HISTORY_INVITED:
	case HISTORY_DELETED:
	case HISTORY_REKEY_ORDERED:
		/* Stored entries of these kinds may have only the beginning of a long name. */
		return same_session ||
		       strncmp(entry->actor, caller->user, HISTORY_ACTOR_MAX - 1) == 0;
	default:
		return false;
	}
}

static const struct history_entry *latest_of(
	const struct history *history, const struct undo_caller *caller)
{
	const struct history_entry *replacement = last_replacement(history);
	const struct history_entry *entry, *latest = NULL;

	list_foreach (entry, history_list(history), link) {
		/* A migration copies one folder after the other, so the revisions before it are in no order. */
		const bool unordered = replacement && entry->revision <= replacement->revision;

		if (is_typed_by(entry, caller) &&
			(!latest || entry->at > latest->at ||
				(!unordered && entry->revision > latest->revision)))
			latest = entry;
	}
	return latest;
}

/* True: several people may share the account, and the caller may well be the one who gave this earlier command. */
static bool is_rival(const struct history_entry *entry, const struct history_entry *latest,
	const struct undo_caller *caller)
{
	if (entry == latest || !is_typed_by(entry, caller) || entry->kind == HISTORY_INVITED ||
		caller->now - entry->at > RECENT)
		return false;
	if (is_of_session(entry, caller) != is_of_session(latest, caller))
		return is_of_session(entry, caller);
	return entry->revision == latest->revision ||
	       (!text_eq(typed_on(latest), caller->member) &&
		       !text_eq(typed_on(entry), typed_on(latest)));
}

/* True: a loop may have pushed a rival out of the history. */
static bool may_lack_rivals(const struct history *history, const struct undo_caller *caller)
{
	const struct history_entry *entry;
	size_t recent = 0;

	list_foreach (entry, history_list(history), link)
		recent += entry->kind == HISTORY_CHANGED && caller->now - entry->at <= RECENT;
	return recent >= HISTORY_MAX;
}

struct shortlist {
	const struct history_entry *at[CANDIDATES_MAX];
	size_t n;
};

/* Of the commands of one place, only the newest is listed. */
static void shortlist_add(
	struct shortlist *c, const struct history_entry *entry, const struct undo_caller *caller)
{
	for (size_t i = 0; i < c->n; i++) {
		const struct history_entry *other = c->at[i];

		if (other->revision != entry->revision &&
			text_eq(typed_on(other), typed_on(entry)) &&
			is_of_session(other, caller) == is_of_session(entry, caller) &&
			is_undoable(other) >= is_undoable(entry))
			return;
	}
	if (c->n < CANDIDATES_MAX)
		c->at[c->n++] = entry;
}

int undo_find_latest(const struct history *history, const struct undo_caller *caller, char **ret,
	json *candidates, struct err *err)
{
	const struct history_entry *latest = latest_of(history, caller);
	const struct list *all = history_list(history);
	struct shortlist c = {{latest}, 1};
	bool foreign, uncertain;

	if (!latest)
		return err_set(err, -ENOENT,
			"the history has no command of %s: name a revision; " SEE_HISTORY,
			caller->user);
	foreign = !is_of_session(latest, caller);
	uncertain = foreign && (caller->unseen || may_lack_rivals(history, caller));
	for (const struct list *at = all->prev; at != all; at = at->prev) {
		const struct history_entry *entry =
			list_entry(at, const struct history_entry, link);
		const bool rival = is_rival(entry, latest, caller);

		uncertain |= rival;
		if (rival ||
			(!is_undoable(latest) && is_undoable(entry) && is_typed_by(entry, caller)))
			shortlist_add(&c, entry, caller);
	}
	if (!uncertain && is_undoable(latest)) {
		*ret = undo_label(history, latest);
		return 0;
	}
	for (size_t i = 0; i < c.n; i++) {
		CLEANUP(freep) char *label = undo_label(history, c.at[i]);

		json_add(candidates, undo_entry_to_json(c.at[i], label, caller->now));
	}
	if (!is_undoable(latest))
		return check_undoable(latest, err);
	if (foreign && caller->unseen)
		return err_set(err, -ENOTUNIQ,
			"the latest command of %s is from another login session, and may not be "
			"yours: name a revision; " SEE_HISTORY,
			caller->user);
	return err_set(err, -ENOTUNIQ,
		"the latest command of %s may not be yours: name a revision; " SEE_HISTORY,
		caller->user);
}

/* ---- the runs of one undo or restore ---- */

/* A migration gives an entry another revision, which may be below the one that it undoes. */
static bool is_other_run(const struct history_entry *a, const struct history_entry *b)
{
	return *a->task && text_eq(a->task, b->task) && a->kind == b->kind &&
	       a->revision > a->undoes && !text_eq(a->key, b->key);
}

/* A restore goes on when its client is interrupted, so the earlier run may have been the last to end. */
bool undo_is_earlier_run(const struct history_entry *entry, const struct history_entry *later)
{
	return later->continues && later->continues <= entry->revision &&
	       entry->created < later->revision && is_other_run(entry, later);
}

/* An undo that is repeated has the same task anyway, but a backup may be restored again on purpose. */
static bool is_continued_by(const struct history_entry *entry, const struct history_entry *run)
{
	if (run->kind != HISTORY_RESTORED)
		return true;
	return (entry->unfinished || entry->revision > run->began) && run->at - entry->at <= RECENT;
}

int64_t undo_first_run(const struct history *history, const struct history_entry *run)
{
	const struct history_entry *replacement = last_replacement(history), *entry;
	int64_t first = 0, last = 0;

	list_foreach (entry, history_list(history), link) {
		if (is_other_run(entry, run)) {
			if (!is_continued_by(entry, run))
				first = 0;
			else if (!first)
				first = entry->continues ? entry->continues : entry->created;
			last = entry->revision;
		} else if (entry->undoes == last || entry == replacement) {
			first = 0;
		}
	}
	return first;
}

bool undo_was_running(const struct undo_choice *c, const struct history *history, int64_t revision)
{
	const struct history_entry *entry;

	list_foreach (entry, history_list(history), link) {
		if (c->first <= entry->undoes && entry->undoes <= c->last &&
			entry->created <= revision && revision <= entry->revision)
			return true;
	}
	return false;
}

/* ---- labels ---- */

int undo_choice_parse(struct undo_choice *ret, const char *label, struct err *err)
{
	const char *dash = strchr(label, '-');
	CLEANUP(freep) char *number = xstrndup(label, strcspn(label, dash ? "-" : "."));
	char shown[TEXT_PRINTABLE_MAX];

	ret->label = xstrdup(text_printable(label, strlen(label), shown));
	ret->range = dash;
	ret->authors = json_new_object();
	ret->left_out = json_new_array();
	if (num_i64_range(number, 1, INT64_MAX, &ret->first) == 0 &&
		num_i64_range(dash ? dash + 1 : number, ret->first, INT64_MAX, &ret->last) == 0)
		return 0;
	return err_set(err, -EINVAL, "'%s' is not a %s; " SEE_HISTORY, shown,
		dash ? "range of whole revisions, the older one first" : "revision");
}

static void choice_note_left_out(struct undo_choice *c, const struct history_entry *entry)
{
	const bool accounts = entry->lists[HISTORY_USERS] || entry->lists[HISTORY_USERGROUPS];
	CLEANUP(freep) char *line = NULL;

	if (entry->restores)
		return;
	if (entry->kind == HISTORY_RESTORED)
		line = xasprintf("the restore of revision %" PRId64 ": %s", entry->revision,
			instead[entry->kind]);
	else if (accounts && c->range)
		line = xasprintf("the users and user groups of revision %" PRId64
				 ": change them back with confetty",
			entry->revision);
	else if (accounts)
		line = xstrdup("users and user groups: change them back with confetty");
	if (line && json_count(c->left_out) <= LEFT_OUT_MAX)
		json_add_str(c->left_out, json_count(c->left_out) < LEFT_OUT_MAX
						  ? line
						  : "further ones; " SEE_HISTORY);
}

static void choice_count(struct undo_choice *c, const struct history_entry *entry)
{
	CLEANUP(freep) char *who = xasprintf("%s on %s", entry->actor, typed_on(entry));
	const char *author =
		json_get(c->authors, who) || json_count(c->authors) < AUTHORS_MAX ? who : "others";
	double n = 0;

	json_as_number(json_get(c->authors, author), &n);
	json_remove(c->authors, author);
	json_set_number(c->authors, author, (int64_t)n + 1);
	c->newest = MAX(c->newest, entry->revision);
	c->commands++;
}

static void choice_hold(struct undo_choice *c, struct history_entry *entry)
{
	history_hold(entry);
	c->entries = xgrow(c->entries, c->n_entries, sizeof(*c->entries));
	c->entries[c->n_entries++] = entry;
}

bool undo_choice_offer(struct undo_choice *c, struct history_entry *entry)
{
	if (entry->revision < c->first || entry->revision > c->last)
		return false;
	if (!c->range) {
		choice_hold(c, entry);
		return false;
	}
	choice_note_left_out(c, entry);
	if (!is_undoable(entry))
		return false;
	choice_count(c, entry);
	if (c->n_entries && entry->revision < c->entries[0]->revision)
		history_release(c->entries[--c->n_entries]);
	if (!c->n_entries)
		choice_hold(c, entry);
	return true;
}

/* Commands come first, in the order of their labels. */
static int entry_compare(const void *a, const void *b)
{
	const struct history_entry *const *x = a, *const *y = b;
	const int order = is_command(*y) - is_command(*x);

	return order ? order : strcmp((*x)->key, (*y)->key);
}

static int choice_pick(struct undo_choice *c, struct err *err)
{
	const bool shared = c->n_entries > 1 && is_command(c->entries[1]);
	CLEANUP(buf_done) struct buf choices = BUF_INIT(sizeof(err->text));

	for (size_t i = 0; i < c->n_entries && is_command(c->entries[i]); i++) {
		CLEANUP(freep)
		char *own = shared ? xasprintf("%" PRId64 ".%zu", c->first, i + 1)
				   : xasprintf("%" PRId64, c->first);
		CLEANUP(freep) char *text = undo_describe(c->entries[i]);

		c->target = c->entries[i];
		if (text_eq(own, c->label)) {
			choice_note_left_out(c, c->target);
			return 0;
		}
		(void)buf_printf(
			&choices, "%s%s (%s: %.60s)", i ? ", " : "", own, c->target->actor, text);
	}
	if (!choices.len)
		return 0;
	return err_set(err, -EINVAL, "%s does not name a single command; choose among %s", c->label,
		choices.data);
}

int undo_choice_finish(struct undo_choice *c, const struct history *history, struct err *err)
{
	const struct history_entry *replacement = last_replacement(history);
	int rc;

	if (!c->n_entries)
		return err_set(err, -ENOENT, "the history has no command %s %s; " SEE_HISTORY,
			c->range ? "for nodes or groups in the revisions" : "at revision",
			c->label);
	qsort(c->entries, c->n_entries, sizeof(*c->entries), entry_compare);
	c->target = c->entries[0];
	rc = c->range ? 0 : choice_pick(c, err);
	if (replacement && is_undoable(c->target) && !undo_reaches(history, c->target))
		return err_set(err, -ESTALE,
			"revision %" PRId64 " can't be undone, because etcd was %s since",
			c->target->revision, history_kind_name(replacement->kind));
	/* The runs of one undo are recognized by their label, however its end was typed. */
	if (c->range) {
		free(c->label);
		c->label = xasprintf("%" PRId64 "-%" PRId64, c->first, c->newest);
	}
	return rc < 0 ? rc : check_undoable(c->target, err);
}

json *undo_choice_to_json(const struct undo_choice *c, usec_t now)
{
	json *object = undo_entry_to_json(c->target, c->label, now);

	if (c->range) {
		json_set_number(object, "commands", (int64_t)c->commands);
		json_set(object, "authors", json_clone(c->authors));
	}
	return object;
}

void undo_choice_done(struct undo_choice *c)
{
	for (size_t i = 0; i < c->n_entries; i++)
		history_release(c->entries[i]);
	json_free(c->authors);
	json_free(c->left_out);
	free(c->entries);
	free(c->label);
}

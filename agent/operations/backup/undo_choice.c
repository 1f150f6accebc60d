#include "config.h"
#include "backup/undo_choice.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "record/history.h"
#include "wire/history_sentence.h"

#define SEE_HISTORY "see collective history --changes"

static const char *const instead[HISTORY_KINDS] = {
	[HISTORY_FAILOVER] = "collective rebalance moves nodes back",
	[HISTORY_DRAIN] = "run collective undrain, and then collective rebalance",
	[HISTORY_DRAIN_ORDERED] = "run collective undrain",
	[HISTORY_DRAIN_ENDED] = "run collective drain",
	[HISTORY_REBALANCE] = "set collective.manager with nodeattrib",
	[HISTORY_ASSIGNED] = "clear collective.manager with nodeattrib",
	[HISTORY_PAUSED] = "run collective resume",
	[HISTORY_RESUMED] = "run collective pause",
	[HISTORY_INVITED] = "run collective invite --revoke",
	[HISTORY_JOINED] = "run collective delete",
	[HISTORY_DELETED] = "invite the server again",
	[HISTORY_RESTORED] = "run the line that it printed after \"To undo this restore\", or "
			     "restore an earlier backup",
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
	if (!earlier && !later)
		return xasprintf("%" PRId64, entry->revision);
	return xasprintf("%" PRId64 ".%u", entry->revision, earlier + 1);
}

char *undo_describe(const struct history_entry *entry)
{
	CLEANUP(json_freep) json *object = history_to_json(entry);
	CLEANUP(freep) char *subject = NULL;
	const char *what = entry->lists[HISTORY_WHAT];

	json_remove(object, "actor");
	json_remove(object, "what");
	json_set_str(object, "what", "");
	subject = history_sentence(object);
	return xasprintf("%s %s", subject, what ? what : "changed");
}

static int choose_latest(const struct history *history, const char *user,
	struct history_entry **ret, struct err *err)
{
	const struct history_entry *replacement = last_replacement(history);
	struct history_entry *entry;

	list_foreach (entry, history_list(history), link) {
		/* A migration copies one folder after the other, so the revisions before it are in no order. */
		const bool unordered = replacement && entry->revision <= replacement->revision;

		if (!is_command(entry) || entry->undoes || !text_eq(entry->actor, user))
			continue;
		if (!*ret || entry->at > (*ret)->at ||
			(!unordered && entry->revision > (*ret)->revision))
			*ret = entry;
	}
	if (*ret)
		return 0;
	return err_set(err, -ENOENT,
		"the history has no command of %s: name a revision; " SEE_HISTORY, user);
}

static int choose_labelled(const struct history *history, const char *label,
	struct history_entry **ret, struct err *err)
{
	const struct history_entry *replacement = last_replacement(history);
	CLEANUP(freep) char *number = xstrndup(label, strcspn(label, "."));
	CLEANUP(buf_done) struct buf choices = BUF_INIT(sizeof(err->text));
	char shown[TEXT_PRINTABLE_MAX];
	struct history_entry *entry;
	int64_t revision;

	text_printable(label, strlen(label), shown);
	if (num_i64_range(number, 1, INT64_MAX, &revision) < 0)
		return err_set(err, -EINVAL, "'%s' is not a revision; " SEE_HISTORY, shown);
	list_foreach (entry, history_list(history), link) {
		CLEANUP(freep) char *own = NULL;
		CLEANUP(freep) char *text = NULL;

		if (entry->revision != revision)
			continue;
		*ret = entry;
		if (!is_command(entry))
			continue;
		own = undo_label(history, entry);
		if (text_eq(own, label) || (replacement && revision <= replacement->revision))
			return 0;
		text = undo_describe(entry);
		(void)!buf_printf(&choices, "%s%s (%s: %.60s)", choices.len ? ", " : "", own,
			entry->actor, text);
	}
	if (choices.len)
		return err_set(err, -EINVAL, "%s does not name a single command; choose among %s",
			shown, choices.data);
	if (*ret)
		return 0;
	return err_set(
		err, -ENOENT, "the history has no command at revision %s; " SEE_HISTORY, shown);
}

int undo_choose(const struct history *history, const char *label, const char *user,
	struct history_entry **ret, struct err *err)
{
	*ret = NULL;
	return label ? choose_labelled(history, label, ret, err)
		     : choose_latest(history, user, ret, err);
}

int undo_check_entry(
	const struct history *history, const struct history_entry *entry, struct err *err)
{
	const struct history_entry *replacement = last_replacement(history);

	if (entry->kind != HISTORY_CHANGED)
		return err_set(err, -EOPNOTSUPP,
			"revision %" PRId64 " (%s) is not a command for nodes or groups: %s",
			entry->revision, history_kind_name(entry->kind),
			instead[entry->kind] ? instead[entry->kind] : SEE_HISTORY);
	if (!entry->lists[HISTORY_NODES] && !entry->lists[HISTORY_GROUPS]) {
		CLEANUP(freep) char *text = undo_describe(entry);

		return err_set(err, -EOPNOTSUPP,
			"revision %" PRId64 " (%.200s) changed no node or group: change it back "
			"with confetty, or restore a backup",
			entry->revision, text);
	}
	if (replacement && entry->created <= replacement->revision)
		return err_set(err, -ESTALE,
			"revision %" PRId64 " can't be undone, because etcd was %s since",
			entry->revision, history_kind_name(replacement->kind));
	return 0;
}

/*
 * A list of reasons. Those of an event that its latest search did not find again are dropped.
 */
#include "config.h"
#include "events/hooks_refused.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/clock.h"

#define REFUSALS_MAX 128
/* Stands for the event of misnamed programs. */
#define NO_EVENT "hooks.d"

struct refusal {
	struct list link;
	const char *event;
	char *text;
	usec_t at; /* when a search last found it */
};

void hooks_refused_init(struct hooks_refused *refused)
{
	list_init(&refused->list);
	refused->n = 0;
}

static void hooks_refused_drop(struct hooks_refused *refused, struct refusal *refusal)
{
	list_del(&refusal->link);
	refused->n--;
	free(refusal->text);
	free(refusal);
}

void hooks_refused_done(struct hooks_refused *refused)
{
	while (!list_empty(&refused->list))
		hooks_refused_drop(refused, list_first(&refused->list, struct refusal, link));
}

static void refusal_add(struct hooks_refused *refused, const char *event, const char *text)
{
	struct refusal *refusal;
	usec_t now = clock_wall();

	list_foreach (refusal, &refused->list, link) {
		if (text_eq(refusal->event, event) && text_eq(refusal->text, text)) {
			refusal->at = now;
			return;
		}
	}
	if (refused->n >= REFUSALS_MAX)
		hooks_refused_drop(refused, list_first(&refused->list, struct refusal, link));
	refusal = xcalloc(1, sizeof(*refusal));
	refusal->event = event;
	refusal->text = xstrdup(text);
	refusal->at = now;
	list_add_tail(&refused->list, &refusal->link);
	refused->n++;
	log_warning("hooks", "%s: not run: %s", event, text);
}

static void update_event(
	struct hooks_refused *refused, const char *event, char *const *texts, size_t n)
{
	struct refusal *refusal, *tmp;

	list_foreach_safe (refusal, tmp, &refused->list, link) {
		size_t i = 0;

		while (i < n && !text_eq(refusal->text, texts[i]))
			i++;
		if (i == n && text_eq(refusal->event, event))
			hooks_refused_drop(refused, refusal);
	}
	for (size_t i = 0; i < n; i++)
		refusal_add(refused, event, texts[i]);
}

void hooks_refused_note(
	struct hooks_refused *refused, const char *event, const struct hooks_programs *programs)
{
	update_event(refused, event, programs->refused, programs->n_refused);
	update_event(refused, NO_EVENT, programs->misnamed, programs->n_misnamed);
}

json *hooks_refused_to_json(const struct hooks_refused *refused)
{
	const struct refusal *refusal;
	json *rows = json_new_array();

	list_foreach (refusal, &refused->list, link) {
		json *row = json_add(rows, json_new_object());

		json_set_str(row, "event", refusal->event);
		json_set_str(row, "error", refusal->text);
		json_set_seconds(row, "at", refusal->at);
	}
	return rows;
}

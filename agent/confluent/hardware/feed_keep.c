#include "config.h"
#include "hardware/feed_keep.h"

#include <stdlib.h>

#include "api/database.h"
#include "base/mem.h"
#include "hardware/feed_exchange.h"
#include "log/report.h"
#include "model/db.h"
#include "plan/plan.h"

#define WRITES_MAX 64 /* under way */

struct feed_write {
	struct list link;
	struct feed_keep *keep;
	struct feed_found *found;
	struct api_write *write;
};

static void feed_write_free(struct feed_write *w)
{
	list_del(&w->link);
	w->keep->n--;
	feed_found_free(w->found);
	free(w);
}

static void feed_keep_note(
	const struct feed_keep *keep, const struct feed_found *found, const char *why)
{
	struct err text = {""};

	err_set(&text, 0, "%s of %s was found by the program for hardware, and is %s%s",
		found->name, found->node, why ? "not in the database yet: " : "in the database now",
		why ? why : "");
	report_change(keep->report, why, text.text);
}

static void feed_on_written(int rc, const char *why, struct plan *plan, void *arg)
{
	struct feed_write *w = arg;

	(void)plan;
	feed_keep_note(w->keep, w->found, rc < 0 ? why : NULL);
	feed_write_free(w);
}

/* Takes `found`. */
static void feed_keep_write(struct feed_keep *keep, const struct db *db, struct feed_found *found)
{
	const struct plan_change change = {
		.name = found->name, .how = PLAN_UNSET, .value = found->text};
	struct feed_write *w;
	struct db_value value;
	struct plan *plan;
	uint32_t node;
	struct err err = {""};
	bool needed = db_node_find(db, found->node, &node) &&
		      !db_node_value(db, node, found->name, &value);
	int rc = needed ? plan_new_node_set(&plan, db, NULL, found->node, &change, 1, &err) : 0;

	if (rc < 0)
		feed_keep_note(keep, found, err.text);
	if (!needed || rc < 0) {
		feed_found_free(found);
		return;
	}
	w = xcalloc(1, sizeof(*w));
	w->keep = keep;
	w->found = found;
	list_add_tail(&keep->writes, &w->link);
	keep->n++;
	w->write = keep->database->write(plan, feed_on_written, w, keep->database->arg);
}

void feed_keep_take(struct feed_keep *keep, struct feed_exchange *x)
{
	struct api_age age;
	const struct db *db = keep->database->read(&age, NULL, keep->database->arg);
	struct feed_found *found;

	while ((found = feed_exchange_found(x))) {
		if (db && age.current && keep->n < WRITES_MAX)
			feed_keep_write(keep, db, found);
		else
			feed_found_free(found);
	}
}

void feed_keep_init(
	struct feed_keep *keep, const struct api_database *database, struct report *report)
{
	*keep = (struct feed_keep){.database = database, .report = report};
	list_init(&keep->writes);
}

void feed_keep_done(struct feed_keep *keep)
{
	struct feed_write *w;

	while ((w = list_first(&keep->writes, struct feed_write, link))) {
		keep->database->forget(w->write, keep->database->arg);
		feed_write_free(w);
	}
}

#include "config.h"
#include "consolelog/log_merge.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "consolelog/log_feed.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "noderange/natsort.h"

/* A reader that works sends a message each second. */
#define SILENCE (15 * USEC_PER_SEC)
#define INVALID "its answer is not a console log"
#define CUT	"its answer was truncated"
/* The lines of further logs count as if no other member had them. */
#define SHARES_MAX 65536

/* So many of the lines that a member has announced are from this log. */
struct share {
	uint64_t log;
	const struct merge_source *source;
	int64_t lines;
};

struct merge_source {
	struct log_merge *merge;
	char name[NAME_MAX_LEN + 1];
	struct log_feed *feed;	    /* of this member */
	struct link_stream *stream; /* of another one */
	struct loop_timer *silence;
	struct buf in;
	size_t parsed;	   /* bytes of `in` */
	const char *line;  /* the next one, within `in`; NULL: it is not parsed yet */
	int64_t at;	   /* its time */
	uint64_t log;	   /* the hashed id of its log; 0: the member sends none */
	int64_t place;	   /* its rank there */
	int64_t announced; /* lines that are still to come */
	char *error;	   /* nothing more arrives; it is reported unless `in` has the end */
	bool answered, waiting, done;
};

struct log_merge {
	struct merge_source *sources;
	size_t n;
	int64_t lines;	      /* of the query */
	struct share *shares; /* until all members have announced theirs */
	size_t n_shares;
	int64_t repeats; /* announced lines that another member sends too */
	bool found;
	void (*wake)(void *arg);
	void *arg;
};

/* ---- receiving ---- */

static void source_close(struct merge_source *s)
{
	log_feed_free(TAKE(s->feed));
	if (s->stream)
		link_stream_free(TAKE(s->stream), "the client disconnected");
	loop_timer_at(s->silence, USEC_NEVER);
	s->waiting = false;
}

static void source_fail(struct merge_source *s, const char *why)
{
	free(s->error);
	s->error = xasprintf("%s: %s",
		s->answered ? "the rest of its log is missing" : "could not be queried", why);
	log_lines_sanitize(s->error, strlen(s->error));
	source_close(s);
	s->merge->wake(s->merge->arg);
}

static void source_on_data(const char *data, size_t len, void *arg)
{
	struct merge_source *s = arg;

	assert(!s->line);
	if (!len || buf_add(&s->in, data, len) < 0) {
		source_fail(s, len ? INVALID : CUT);
		return;
	}
	s->answered = true;
	s->waiting = false;
	loop_timer_at(s->silence, USEC_NEVER);
	s->merge->wake(s->merge->arg);
}

static void source_on_readable(struct buf *received, void *arg)
{
	struct merge_source *s = arg;

	link_stream_pause(s->stream, true);
	source_on_data(received->data, received->len, s);
	if (s->stream)
		buf_reset(received);
}

static void source_on_closed(int rc, const char *why, void *arg)
{
	struct merge_source *s = arg;

	s->stream = NULL;
	source_fail(s, rc == 0 ? CUT : why);
}

static void source_on_silence(void *arg)
{
	source_fail(arg, "timed out; check the disk that holds its logs");
}

static void source_wait(struct merge_source *s)
{
	if (s->parsed)
		buf_consume(&s->in, s->parsed);
	s->parsed = 0;
	s->waiting = true;
	loop_timer_after(s->silence, SILENCE);
	if (s->feed)
		log_feed_resume(s->feed);
	else
		link_stream_pause(s->stream, false);
}

/* ---- shared logs ---- */

static uint64_t log_id(const char *text)
{
	return hash_bytes(&(struct hash_key){0}, text, strlen(text));
}

static void merge_add_share(struct log_merge *merge, struct share share)
{
	if (merge->n_shares == SHARES_MAX)
		return;
	merge->shares = xgrow(merge->shares, merge->n_shares, sizeof(share));
	merge->shares[merge->n_shares++] = share;
}

static int share_compare(const void *left, const void *right)
{
	const struct share *a = left, *b = right;

	if (a->log != b->log)
		return a->log < b->log ? -1 : 1;
	return (int)(a->source - b->source);
}

/* Each member sends the end of a log, so the one that sends most of it has the lines of all others. */
static void merge_count_repeats(struct log_merge *merge)
{
	CLEANUP(freep) struct share *shares = TAKE(merge->shares);
	int64_t own = 0, most = 0;

	qsort(shares, merge->n_shares, sizeof(*shares), share_compare);
	for (size_t i = 0; i < merge->n_shares; i++) {
		const bool last = i + 1 == merge->n_shares || shares[i + 1].log != shares[i].log;

		merge->repeats += shares[i].lines;
		own += shares[i].lines;
		most = MAX(most, own);
		if (last || shares[i + 1].source != shares[i].source)
			own = 0;
		if (last) {
			merge->repeats -= most;
			most = 0;
		}
	}
	merge->n_shares = 0;
}

static bool source_is_before(const struct merge_source *a, const struct merge_source *b)
{
	if (a->log && a->log == b->log && a->at == b->at)
		return a->place < b->place;
	return a->at < b->at;
}

static void source_pop(struct merge_source *s)
{
	s->line = NULL;
	s->place++;
	if (s->announced)
		s->announced--;
}

/* Servers that were cloned from one image have the same ids for logs that have grown apart. */
static void merge_pop_repeats(struct log_merge *merge, const struct merge_source *of)
{
	for (size_t i = 0; i < merge->n && of->log; i++) {
		struct merge_source *s = &merge->sources[i];

		if (s == of || s->log != of->log || s->place != of->place || s->at != of->at ||
			!text_eq(s->line, of->line))
			continue;
		source_pop(s);
		if (merge->repeats)
			merge->repeats--;
	}
}

/* ---- merging ---- */

/* Handles the message from `message` up to its line end. */
static enum log_step source_parse(
	struct merge_source *s, char *message, size_t len, struct log_item *ret)
{
	char *text;
	int64_t number;

	log_lines_sanitize(message, len);
	text = strchr(message, ' ');
	if (text)
		*text++ = '\0';
	if (!text || !*message || len > LOG_MESSAGE_BYTES ||
		num_i64_range(message + 1, 0, UINT32_MAX, &number) < 0) {
		s->parsed = s->in.len;
		source_fail(s, INVALID);
		return LOG_STEP_AGAIN;
	}
	switch (*message) {
	case LOG_MESSAGE_LINE:
		s->line = text;
		s->at = number;
		s->merge->found = true;
		break;
	case LOG_MESSAGE_COUNT:
		s->announced = MIN(number, s->merge->lines);
		break;
	case LOG_MESSAGE_FOUND:
		s->merge->found = true;
		break;
	case LOG_MESSAGE_SHARE:
		merge_add_share(s->merge, (struct share){log_id(text), s, number});
		break;
	case LOG_MESSAGE_PLACE:
		s->log = log_id(text);
		s->place = number;
		break;
	case LOG_MESSAGE_WARNING:
		*ret = (struct log_item){.member = s->name, .text = text};
		return LOG_STEP_WARNING;
	case LOG_MESSAGE_END:
		s->done = true;
		source_close(s);
		break;
	default:
		break;
	}
	return LOG_STEP_AGAIN;
}

static enum log_step source_advance(struct merge_source *s, struct log_item *ret)
{
	const char *begin = buf_cstr(&s->in) + s->parsed;
	const char *end = memchr(begin, '\n', s->in.len - s->parsed);

	if (end) {
		char *message = s->in.data + s->parsed;
		size_t len = (size_t)(end - begin);

		s->parsed += len + 1;
		return source_parse(s, message, len, ret);
	}
	if (s->error) {
		s->done = true;
		*ret = (struct log_item){.member = s->name, .text = s->error};
		return LOG_STEP_WARNING;
	}
	source_wait(s);
	return LOG_STEP_AGAIN;
}

enum log_step log_merge_next(struct log_merge *merge, struct log_item *ret)
{
	struct merge_source *oldest = NULL;
	int64_t announced = 0;
	bool waiting = false;

	for (size_t i = 0; i < merge->n; i++) {
		struct merge_source *s = &merge->sources[i];

		if (s->done)
			continue;
		if (s->waiting)
			waiting = true;
		else if (!s->line)
			return source_advance(s, ret);
		else if (!oldest || source_is_before(s, oldest))
			oldest = s;
		announced += s->announced;
	}
	if (waiting)
		return LOG_STEP_WAIT;
	if (!oldest)
		return LOG_STEP_END;
	*ret = (struct log_item){.member = oldest->name, .text = oldest->line, .at = oldest->at};
	if (merge->shares)
		merge_count_repeats(merge);
	announced -= merge->repeats;
	merge_pop_repeats(merge, oldest);
	source_pop(oldest);
	/* A shared log grows between the reads of two members, so one may have enough later lines by itself. */
	for (size_t i = 0; i < merge->n && merge->lines; i++) {
		if (merge->sources[i].line && merge->sources[i].announced == merge->lines)
			return LOG_STEP_AGAIN;
	}
	return announced > merge->lines ? LOG_STEP_AGAIN : LOG_STEP_LINE;
}

bool log_merge_has_found(const struct log_merge *merge)
{
	return merge->found;
}

/* ---- life ---- */

static void source_start(struct merge_source *s, const struct log_merge_config *config)
{
	static const struct link_stream_ops ops = {
		.readable = source_on_readable, .closed = source_on_closed};
	CLEANUP(json_freep) json *subject = json_new_object();
	struct err err = {""};
	int rc;

	buf_init(&s->in, LINK_WINDOW + LOG_MESSAGE_BYTES);
	s->silence = loop_timer_new(config->rt->loop, "console log", source_on_silence, s);
	json_set_str(subject, "service", SERVICE_CONSOLE_LOG);
	log_query_write(config->query, subject);
	if (text_eq(s->name, config->rt->identity->name))
		rc = log_feed_new(&s->feed, config->rt, config->query, source_on_data, s, &err);
	else
		rc = channel_open_with(
			&s->stream, config->channel, s->name, CHANNEL_RARE, subject, &ops, s, &err);
	if (rc < 0)
		source_fail(s, err.text);
	else
		source_wait(s);
}

static int source_compare(const void *left, const void *right)
{
	const struct merge_source *a = left, *b = right;

	return natsort_compare(a->name, b->name);
}

static void merge_add(struct log_merge *merge, const char *name)
{
	struct merge_source *s = &merge->sources[merge->n++];

	s->merge = merge;
	snprintf(s->name, sizeof(s->name), "%s", name);
}

struct log_merge *log_merge_new(const struct log_merge_config *config)
{
	struct log_merge *merge = xcalloc(1, sizeof(*merge));
	const char *self = config->rt->identity->name;

	merge->sources = xcalloc(config->n_members + 1, sizeof(*merge->sources));
	merge->lines = config->query->lines;
	merge->wake = config->wake;
	merge->arg = config->arg;
	merge_add(merge, self);
	for (size_t i = 0; i < config->n_members; i++) {
		if (!text_eq(config->members[i], self))
			merge_add(merge, config->members[i]);
	}
	qsort(merge->sources, merge->n, sizeof(*merge->sources), source_compare);
	for (size_t i = 0; i < merge->n; i++)
		source_start(&merge->sources[i], config);
	return merge;
}

void log_merge_free(struct log_merge *merge)
{
	if (!merge)
		return;
	for (size_t i = 0; i < merge->n; i++) {
		struct merge_source *s = &merge->sources[i];

		source_close(s);
		loop_timer_free(s->silence);
		buf_done(&s->in);
		free(s->error);
	}
	free(merge->shares);
	free(merge->sources);
	free(merge);
}

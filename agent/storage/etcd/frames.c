/*
 * Counts brackets outside of texts; a message ends when the count returns to zero. Only blanks may
 * be between messages. Whether a message is valid JSON is checked by the codec.
 */
#include "config.h"
#include "etcd/frames.h"

#include <errno.h>

#include "base/text.h"

/* Limit of one addition, besides an incomplete message. */
#define FRAMES_ADDITION ((size_t)1 << 20)

/* Of {"result":{"events":[ */
#define LIST_DEPTH 3

enum { OUTSIDE, IN_TEXT, ESCAPED };

void etcd_frames_init(struct etcd_frames *frames, size_t max, size_t part_len)
{
	*frames = (struct etcd_frames){.max = max, .part_len = part_len};
	buf_init(&frames->buf, max + FRAMES_ADDITION);
	buf_init(&frames->head, max);
	buf_init(&frames->part, 2 * max);
}

void etcd_frames_done(struct etcd_frames *frames)
{
	buf_done(&frames->buf);
	buf_done(&frames->head);
	buf_done(&frames->part);
}

static int frames_too_long(const struct etcd_frames *frames, struct err *err)
{
	return err_set(err, -EMSGSIZE, "a message has more than %zu bytes", frames->max);
}

int etcd_frames_add(struct etcd_frames *frames, const char *data, size_t len, struct err *err)
{
	if (frames->start) {
		buf_consume(&frames->buf, frames->start);
		frames->pos -= frames->start;
		if (frames->list > frames->start)
			frames->list -= frames->start;
		frames->start = 0;
	}
	return buf_add(&frames->buf, data, len) < 0 ? frames_too_long(frames, err) : 0;
}

static bool frames_blank(char c)
{
	return c == '\n' || c == '\r' || c == ' ' || c == '\t';
}

static void frames_open_bracket(struct etcd_frames *frames, char c)
{
	frames->depth++;
	if (frames->depth == 2)
		frames->result_is_open = c == '{';
	if (frames->depth == LIST_DEPTH) {
		frames->list_is_open = c == '[' && frames->result_is_open;
		frames->list = frames->pos;
	}
}

/* Processes one byte of a message, before `pos`. True: it is the last one. */
static bool frames_step(struct etcd_frames *frames, char c)
{
	if (frames->text == ESCAPED) {
		frames->text = IN_TEXT;
	} else if (frames->text == IN_TEXT) {
		if (c == '\\')
			frames->text = ESCAPED;
		else if (c == '"')
			frames->text = OUTSIDE;
	} else if (c == '"') {
		frames->text = IN_TEXT;
	} else if (c == '{' || c == '[') {
		frames_open_bracket(frames, c);
	} else if (c == '}' || c == ']') {
		frames->depth--;
		return frames->depth == 0;
	}
	return false;
}

/* True between two elements of the list, when there is something to return. */
static bool frames_may_cut(const struct etcd_frames *frames, char c)
{
	return frames->part_len && frames->depth == LIST_DEPTH && frames->list_is_open &&
	       frames->text == OUTSIDE && c == ',' &&
	       frames->pos - frames->start > frames->part_len;
}

/* Returns the text since the last part as a message of its own. */
static int frames_make_part(struct etcd_frames *frames, size_t len, const char *end)
{
	buf_reset(&frames->part);
	if (buf_add(&frames->part, buf_cstr(&frames->head), frames->head.len) < 0 ||
		buf_add(&frames->part, buf_cstr(&frames->buf) + frames->start, len) < 0 ||
		buf_str(&frames->part, end) < 0)
		return -EMSGSIZE;
	return 0;
}

/* The comma between two parts belongs to neither. */
static int frames_cut(struct etcd_frames *frames)
{
	if (frames_make_part(frames, frames->pos - frames->start - 1, "]}}") < 0)
		return -EMSGSIZE;
	if (!frames->more && buf_add(&frames->head, buf_cstr(&frames->buf) + frames->start,
				     frames->list - frames->start) < 0)
		return -EMSGSIZE;
	frames->more = true;
	return 0;
}

static int frames_finish(struct etcd_frames *frames)
{
	int rc = frames_make_part(frames, frames->pos - frames->start, "");

	buf_reset(&frames->head);
	frames->more = false;
	return rc;
}

/* Returns the message that ends at `pos`. */
static int frames_return_message(
	struct etcd_frames *frames, bool last, const char **ret, size_t *ret_len, struct err *err)
{
	if (last && !frames->more) {
		*ret = buf_cstr(&frames->buf) + frames->start;
		*ret_len = frames->pos - frames->start;
	} else {
		if ((last ? frames_finish(frames) : frames_cut(frames)) < 0)
			return frames_too_long(frames, err);
		*ret = buf_cstr(&frames->part);
		*ret_len = frames->part.len;
	}
	frames->start = frames->pos;
	return 1;
}

int etcd_frames_next(struct etcd_frames *frames, const char **ret, size_t *ret_len, struct err *err)
{
	const char *data = buf_cstr(&frames->buf);
	size_t len = frames->buf.len;
	bool last;

	while (frames->pos < len) {
		char c = data[frames->pos];

		if (frames->depth == 0 && frames_blank(c)) {
			frames->start = ++frames->pos;
			continue;
		}
		if (frames->depth == 0 && c != '{') {
			char shown[TEXT_PRINTABLE_MAX];

			return err_set(err, -EPROTO,
				"expected a JSON object in the stream, got '%s'",
				text_printable(data + frames->pos, len - frames->pos, shown));
		}
		frames->pos++;
		last = frames_step(frames, c);
		if (!last && !frames_may_cut(frames, c))
			continue;
		if (frames->pos - frames->start > frames->max)
			return frames_too_long(frames, err);
		return frames_return_message(frames, last, ret, ret_len, err);
	}
	if (frames->pos - frames->start > frames->max)
		return frames_too_long(frames, err);
	return 0;
}

size_t etcd_frames_rest(const struct etcd_frames *frames)
{
	return frames->buf.len - frames->start;
}

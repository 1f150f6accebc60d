#include "config.h"
#include "consolelog/log_lines.h"

#include "base/macros.h"
#include "base/text.h"

/* A panic that follows a login prompt after days must not get the time of the prompt. */
#define LINE_SECONDS 60
#define TAB_WIDTH    8
#define ESC	     '\033'

void log_lines_sanitize(char *text, size_t len)
{
	size_t from = 0, to;

	while (from < len && text[from] >= ' ' && text[from] <= '~')
		from++;
	to = from;
	while (from < len) {
		size_t n = text_char_len(text + from, len - from);

		if (n && text_char_printable(text + from, n)) {
			for (size_t i = 0; i < n; i++)
				text[to++] = text[from + i];
		} else {
			text[to++] = '?';
		}
		from += MAX(n, (size_t)1);
	}
	text[to] = '\0';
}

static void lines_emit(struct log_lines *l)
{
	log_lines_sanitize(l->text, l->len);
	l->emit(l->at, l->text, l->arg);
	l->len = 0;
	l->complete = false;
}

void log_lines_flush(struct log_lines *l)
{
	if (l->len)
		lines_emit(l);
	l->escape = ESCAPE_NONE;
}

static void lines_put(struct log_lines *l, int64_t at, char c)
{
	bool within_character = (c & 0xc0) == 0x80;
	size_t max = within_character ? sizeof(l->text) - 1 : LOG_LINE_BYTES;

	if (l->complete || l->len >= max)
		lines_emit(l);
	if (!l->len)
		l->at = at;
	l->text[l->len++] = c;
}

/* True: the byte belongs to the escape sequence. Any control character ends one, so noise hides no further line. */
static bool lines_escape(struct log_lines *l, int64_t at, unsigned char c)
{
	enum log_escape state = l->escape;

	l->escape = ESCAPE_NONE;
	if (state == ESCAPE_OSC) {
		if (c >= ' ')
			l->escape = ESCAPE_OSC;
		return c >= ' ' || c == '\a';
	}
	if (c < ' ' || c > '~')
		return false;
	if (state == ESCAPE_CSI) {
		/* Firmware separates words by moving the cursor. */
		bool moves = c == 'H' || c == 'f' || c == 'C' || c == 'G';

		if (c < '@')
			l->escape = ESCAPE_CSI;
		else if (moves && l->len && !l->complete && l->text[l->len - 1] != ' ')
			lines_put(l, at, ' ');
	} else if (state == ESCAPE_BEGUN && c == '[') {
		l->escape = ESCAPE_CSI;
	} else if (state == ESCAPE_BEGUN && c == ']') {
		l->escape = ESCAPE_OSC;
	} else if (c < '0') {
		l->escape = ESCAPE_CHARSET;
	}
	return true;
}

void log_lines_add(struct log_lines *l, int64_t at, const char *data, size_t len)
{
	if (l->len && at > l->at + LINE_SECONDS) {
		l->complete = true;
		l->escape = ESCAPE_NONE;
	}
	for (size_t i = 0; i < len; i++) {
		if (l->escape != ESCAPE_NONE && lines_escape(l, at, (unsigned char)data[i]))
			continue;
		switch (data[i]) {
		case ESC:
			l->escape = ESCAPE_BEGUN;
			break;
		case '\n':
			if (!l->len)
				l->at = at;
			lines_emit(l);
			break;
		case '\r':
			l->complete = l->len > 0;
			break;
		case '\t':
			do
				lines_put(l, at, ' ');
			while (l->len % TAB_WIDTH);
			break;
		case '\0': /* Serial lines use it as padding. */
			break;
		default:
			lines_put(l, at, data[i]);
		}
	}
}

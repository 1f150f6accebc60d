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

/* ---- characters ---- */

/* Firmware draws its frames in code page 437. */
static void lines_put_invalid(struct log_lines *l, unsigned char c)
{
	struct log_cell cell = {"+"};

	if (!l->row.drawn || c < 0xb3 || c > 0xda)
		*cell.bytes = '?';
	else if (c == 0xb3 || c == 0xba)
		*cell.bytes = '|';
	else if (c == 0xc4 || c == 0xcd)
		*cell.bytes = '-';
	l->in_frame = *cell.bytes == '-';
	log_row_put(&l->row, cell);
}

static void lines_end_character(struct log_lines *l)
{
	for (size_t i = 0; i < l->partial_len; i++)
		lines_put_invalid(l, (unsigned char)l->partial.bytes[i]);
	l->partial = (struct log_cell){""};
	l->partial_len = 0;
}

static void lines_add_non_ascii(struct log_lines *l, unsigned char c)
{
	/* The end of a frame's line and its corner would pass for a character of UTF-8. */
	if (c >= 0xc0 || l->in_frame || l->partial_len == sizeof(l->partial))
		lines_end_character(l);
	l->partial.bytes[l->partial_len++] = (char)c;
	if (!text_char_len(l->partial.bytes, l->partial_len))
		return;
	if (!text_char_printable(l->partial.bytes, l->partial_len))
		l->partial = (struct log_cell){"?"};
	log_row_put(&l->row, l->partial);
	l->partial = (struct log_cell){""};
	l->partial_len = 0;
}

static void lines_add_ascii(struct log_lines *l, char c)
{
	if (l->partial_len)
		lines_end_character(l);
	l->in_frame = false;
	switch (c) {
	case ESC:
		l->escape = ESCAPE_BEGUN;
		break;
	case '\n':
		log_row_newline(&l->row);
		break;
	case '\r':
		log_row_return(&l->row);
		break;
	case '\b':
		log_row_move(&l->row, l->row.column - 1);
		break;
	case '\t':
		do
			log_row_put(&l->row, (struct log_cell){" "});
		while (l->row.column % TAB_WIDTH);
		break;
	case '\0': /* Padding, the bell, and the shifts between character sets take no column. */
	case '\a':
	case '\016':
	case '\017':
		break;
	default:
		if (c < ' ' || c > '~')
			c = '?';
		log_row_put(&l->row, (struct log_cell){{c}});
	}
}

/* ---- escape sequences ---- */

/* Applies ESC and this character. */
static void lines_apply_short(struct log_lines *l, unsigned char c)
{
	switch (c) {
	case '[':
		l->escape = ESCAPE_CSI;
		l->parameters[0] = l->parameters[1] = 0;
		l->parameter = 0;
		break;
	case ']': /* a string for the terminal follows, such as a title or a query */
	case 'P':
		l->escape = ESCAPE_OSC;
		break;
	case '7': /* save the cursor */
		l->saved_number = l->row.number;
		l->saved_column = l->row.column;
		break;
	case '8': /* restore it */
		log_row_move_to(&l->row, l->saved_number, l->saved_column);
		break;
	case 'D': /* down, up */
	case 'M':
		log_row_leave(&l->row);
		break;
	case 'E': /* next row, reset */
	case 'c':
		log_row_leave(&l->row);
		log_row_return(&l->row);
		break;
	default:
		break;
	}
}

/* Applies the control sequence of ECMA-48 that ends with this character. */
static void lines_apply_csi(struct log_lines *l, unsigned char c)
{
	struct log_row *row = &l->row;
	const int mode = l->parameters[0], n = MAX(mode, 1), column = row->column;

	switch (c) {
	case 'H':
	case 'f':
		log_row_move_to(row, n, MAX(l->parameters[1], 1) - 1);
		break;
	case 'A': /* to another row */
	case 'B':
	case 'd':
	case 'E':
	case 'F':
		log_row_leave(row);
		log_row_move(row, c == 'E' || c == 'F' ? 0 : column);
		break;
	case 'C':
		log_row_move(row, column + n);
		break;
	case 'D':
		log_row_move(row, column - n);
		break;
	case 'G':
		log_row_move(row, n - 1);
		break;
	case 'J': /* erase the screen, or its rest */
		if (mode)
			lines_apply_short(l, 'c');
		else
			log_row_erase(row, column, row->len);
		break;
	case 'K':
		log_row_erase(row, mode ? 0 : column, mode == 1 ? column + 1 : row->len);
		break;
	case 'X':
		log_row_erase(row, column, column + n);
		break;
	case '@':
		log_row_insert(row, n);
		break;
	case 'P':
		log_row_delete(row, n);
		break;
	case 's':
	case 'u':
		lines_apply_short(l, c == 's' ? '7' : '8');
		break;
	default:
		break;
	}
}

static void lines_add_parameter(struct log_lines *l, char c)
{
	l->escape = ESCAPE_CSI;
	if (c == ';') {
		l->parameter++;
	} else if (text_is_digit(c) && l->parameter < ARRAY_SIZE(l->parameters)) {
		int *value = &l->parameters[l->parameter];

		*value = MIN(*value * 10 + c - '0', LOG_LINE_BYTES);
	}
}

/* True: the byte belongs to the escape sequence. Any control character ends one, so noise hides no further line. */
static bool lines_escape(struct log_lines *l, unsigned char c)
{
	enum log_escape state = l->escape;

	l->escape = ESCAPE_NONE;
	if (state == ESCAPE_OSC) {
		if (c >= ' ')
			l->escape = ESCAPE_OSC;
		return c >= ' ';
	}
	if (c < ' ' || c > '~')
		return false;
	if (state == ESCAPE_CSI && c < '@')
		lines_add_parameter(l, (char)c);
	else if (state == ESCAPE_CSI)
		lines_apply_csi(l, c);
	else if (c < '0')
		l->escape = ESCAPE_CHARSET;
	else if (state == ESCAPE_BEGUN)
		lines_apply_short(l, c);
	return true;
}

void log_lines_add(struct log_lines *l, int64_t at, const char *data, size_t len)
{
	if (l->row.len && !l->row.complete && at > l->row.at + LINE_SECONDS) {
		l->row.complete = true;
		/* A program that places the cursor relies on its column. */
		if (!l->row.number)
			l->row.column = 0;
	}
	if (at > l->row.now + LINE_SECONDS)
		l->escape = ESCAPE_NONE;
	l->row.now = at;
	for (size_t i = 0; i < len; i++) {
		const unsigned char c = (unsigned char)data[i];

		if (l->escape != ESCAPE_NONE && lines_escape(l, c))
			continue;
		if (c < 0x80)
			lines_add_ascii(l, data[i]);
		else
			lines_add_non_ascii(l, c);
	}
}

void log_lines_flush(struct log_lines *l)
{
	lines_end_character(l);
	log_row_leave(&l->row);
	log_row_return(&l->row);
	l->escape = ESCAPE_NONE;
	l->saved_number = l->saved_column = 0;
	l->in_frame = false;
}

/*
 * struct log_lines: turns the output of a console into lines that are safe to print. It does no I/O.
 *
 * Escape sequences that move the cursor or edit its row are applied (consolelog/log_row.h), and all others are removed. Tabs
 * become blanks, and the frames of firmware menus ASCII. Other control characters, and bytes that are not UTF-8, become '?'.
 */
#ifndef CONSOLELOG_LOG_LINES_H
#define CONSOLELOG_LOG_LINES_H

#include <stddef.h>
#include <stdint.h>

#include "consolelog/log_row.h"

enum log_escape { ESCAPE_NONE, ESCAPE_BEGUN, ESCAPE_CHARSET, ESCAPE_CSI, ESCAPE_OSC };

/* Begin with a zeroed struct that has row.emit and row.arg. Times are seconds since 1970. */
struct log_lines {
	struct log_row row;
	enum log_escape escape;
	int parameters[2];
	size_t parameter;		/* the one that is being read */
	int saved_number, saved_column; /* of the cursor */
	struct log_cell partial;	/* a character that has begun */
	size_t partial_len;
	bool in_frame; /* the latest character was a horizontal line of code page 437 */
};

void log_lines_add(struct log_lines *l, int64_t at, const char *data, size_t len);
/* Emits the line that has begun, if there is one. */
void log_lines_flush(struct log_lines *l);
/* Replaces each character that is not printable by '?', and terminates the result, at text[len] at the latest. */
void log_lines_sanitize(char *text, size_t len);

#endif

/*
 * struct log_lines: turns the output of a console into lines that are safe to print. It does no I/O.
 *
 * Escape sequences are removed, and tabs become blanks. Text after a carriage return begins a new line, so that nothing is
 * overwritten. Other control characters, and bytes that are not UTF-8, become '?'. A line has the time of its first byte.
 */
#ifndef CONSOLELOG_LOG_LINES_H
#define CONSOLELOG_LOG_LINES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A longer line is continued in the next one. */
#define LOG_LINE_BYTES 4096

enum log_escape { ESCAPE_NONE, ESCAPE_BEGUN, ESCAPE_CHARSET, ESCAPE_CSI, ESCAPE_OSC };

/* Begin with a zeroed struct that has emit and arg. Times are seconds since 1970. */
struct log_lines {
	void (*emit)(int64_t at, const char *text, void *arg);
	void *arg;
	enum log_escape escape;
	bool complete; /* further text begins a new line */
	int64_t at;
	size_t len;
	char text[LOG_LINE_BYTES + 4]; /* with room to complete a character */
};

void log_lines_add(struct log_lines *l, int64_t at, const char *data, size_t len);
/* Emits the line that has begun, if there is one. */
void log_lines_flush(struct log_lines *l);
/* Replaces each character that is not printable by '?', and terminates the result, at text[len] at the latest. */
void log_lines_sanitize(char *text, size_t len);

#endif

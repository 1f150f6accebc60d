/*
 * struct log_row: the row of a terminal that has the cursor. It becomes a line of the log when the cursor leaves it.
 *
 * A log has to keep what a screen loses. So text after a carriage return begins a new line, and a row is also emitted before
 * a jump of the cursor overwrites it. Only single steps back, with which shells correct typing, change it without a trace.
 */
#ifndef CONSOLELOG_LOG_ROW_H
#define CONSOLELOG_LOG_ROW_H

#include <stddef.h>
#include <stdint.h>

/* A longer line is continued in the next one, after its last character is complete. */
#define LOG_LINE_BYTES 4096

/* A printable character in UTF-8, filled up with zeros. */
struct log_cell {
	char bytes[4];
};

/* Begin with a zeroed struct that has emit and arg. Times are seconds since 1970. */
struct log_row {
	void (*emit)(int64_t at, const char *text, void *arg);
	void *arg;
	int64_t now, at; /* of the current output, and of the first character */
	int number; /* on the screen, from 1; 0: it is not known, because the screen may have scrolled */
	int column, len;
	bool complete; /* further text begins a new line */
	bool drawn;    /* the cursor was moved, so blanks may only be there to erase */
	bool jumped;   /* back, since the row was last emitted */
	struct log_cell cells[LOG_LINE_BYTES];
};

void log_row_put(struct log_row *row, struct log_cell cell);
void log_row_return(struct log_row *row);
void log_row_newline(struct log_row *row);
/* Emits the row if it has text, and begins another one in the same column. */
void log_row_leave(struct log_row *row);
/* Columns count from 0. */
void log_row_move(struct log_row *row, int column);
void log_row_move_to(struct log_row *row, int number, int column);
/* Blanks the columns from `begin` up to, but without, `end`. */
void log_row_erase(struct log_row *row, int begin, int end);
/* At the cursor. */
void log_row_insert(struct log_row *row, int n);
void log_row_delete(struct log_row *row, int n);

#endif

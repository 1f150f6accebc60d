#include "config.h"
#include "consolelog/log_row.h"

#include <string.h>

#include "base/macros.h"

/* Programs move far beyond the edge to measure the screen. */
#define SCREEN_COLUMNS 256

static const struct log_cell blank = {" "};

static bool cell_is(const struct log_cell *cell, const char *character)
{
	return strncmp(cell->bytes, character, sizeof(cell->bytes)) == 0;
}

/* Menus draw the sides of their frames before the text between them. */
static bool row_has_text(const struct log_row *row)
{
	for (int i = 0; i < row->len; i++) {
		const struct log_cell *cell = &row->cells[i];

		if (!cell_is(cell, " ") && !cell_is(cell, "|") && !cell_is(cell, "\u2502"))
			return true;
	}
	return false;
}

static void row_emit(struct log_row *row)
{
	char text[LOG_LINE_BYTES + sizeof(blank)];
	int end = row->len, i = 0;

	row->jumped = false;
	if (row->drawn && !row_has_text(row))
		return;
	while (row->drawn && cell_is(&row->cells[end - 1], " "))
		end--;
	do {
		size_t len = 0;

		for (; i < end && len < LOG_LINE_BYTES; i++) {
			const char *bytes = row->cells[i].bytes;

			for (size_t k = 0; k < sizeof(blank) && bytes[k]; k++)
				text[len++] = bytes[k];
		}
		text[len] = '\0';
		row->emit(end ? row->at : row->now, text, row->arg);
	} while (i < end);
}

void log_row_leave(struct log_row *row)
{
	if (row->len)
		row_emit(row);
	row->len = row->number = 0;
	row->complete = row->drawn = row->jumped = false;
}

void log_row_return(struct log_row *row)
{
	row->complete = row->len > 0;
	row->column = 0;
}

void log_row_newline(struct log_row *row)
{
	if (!row->len)
		row_emit(row);
	log_row_leave(row);
	row->column = 0;
}

static void row_replace(struct log_row *row, int column, struct log_cell cell)
{
	struct log_cell *old = &row->cells[column];

	if (row->jumped && !cell_is(old, " ") && !cell_is(old, cell.bytes)) {
		row_emit(row);
		row->at = row->now;
	}
	*old = cell;
}

void log_row_put(struct log_row *row, struct log_cell cell)
{
	if (row->column == LOG_LINE_BYTES)
		log_row_return(row);
	if (row->complete) {
		row_emit(row);
		row->len = 0;
		row->complete = false;
	}
	if (!row->len)
		row->at = row->now;
	while (row->len <= row->column)
		row->cells[row->len++] = blank;
	row_replace(row, row->column++, cell);
}

void log_row_move(struct log_row *row, int column)
{
	const int edge = MAX(row->len, SCREEN_COLUMNS);

	if (row->len && column < row->column - 1)
		row->jumped = true;
	row->column = column < 0 ? 0 : MIN(column, edge);
	row->drawn = true;
}

void log_row_move_to(struct log_row *row, int number, int column)
{
	/* Behind its prompt, GRUB sets the cursor to where it already is. */
	const bool stays = row->number ? number == row->number : column == row->column;

	if (!stays)
		log_row_leave(row);
	row->number = number;
	log_row_move(row, column);
}

void log_row_erase(struct log_row *row, int begin, int end)
{
	if (row->complete)
		return;
	if (begin < row->column && row->len)
		row->jumped = row->drawn = true;
	for (int i = begin; i < end && i < row->len; i++)
		row_replace(row, i, blank);
}

void log_row_insert(struct log_row *row, int n)
{
	struct log_cell *cursor = row->cells + row->column;
	const int rest = row->len - row->column;

	if (row->complete || rest <= 0 || row->len + n > LOG_LINE_BYTES)
		return;
	memmove(cursor + n, cursor, (size_t)rest * sizeof(*cursor));
	row->len += n;
	for (int i = 0; i < n; i++)
		cursor[i] = blank;
}

void log_row_delete(struct log_row *row, int n)
{
	struct log_cell *cursor = row->cells + row->column;
	const int rest = row->len - row->column;

	if (row->complete || rest <= 0)
		return;
	n = MIN(n, rest);
	log_row_erase(row, row->column, row->column + n);
	memmove(cursor, cursor + n, (size_t)(rest - n) * sizeof(*cursor));
	row->len -= n;
}

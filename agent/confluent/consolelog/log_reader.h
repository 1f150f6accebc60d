/*
 * Reads the logs that this server's confluent has written of one console, the oldest first, with a fixed amount of memory.
 *
 * A log is a pair of files in the folder consoles/: NODE has the bytes, and NODE.cbl is an index with their times. Rotation
 * appends a date, a number or both to each name. The files belong to confluent's user, so no link of that user is followed.
 * A file that is damaged or refused causes a warning, and reading continues.
 *
 * The result is a stream of messages, one a line: a letter of enum log_message, a number, a blank and a text.
 * A log has the same id on all members that share its storage. Unknown letters are ignored.
 */
#ifndef CONSOLELOG_LOG_READER_H
#define CONSOLELOG_LOG_READER_H

#include <stdint.h>

#include "base/name.h"
#include "consolelog/log_folder.h"
#include "consolelog/log_lines.h"
#include "wire/json.h"

#define LOG_MESSAGE_BYTES (LOG_LINE_BYTES + 64)

enum log_message {
	LOG_MESSAGE_COUNT = 'C', /* the number of lines that follow, if the query limits it */
	LOG_MESSAGE_FOUND = 'F', /* the node has files here */
	LOG_MESSAGE_SHARE = 'S', /* how many of the counted lines are from one log, and its id */
	LOG_MESSAGE_PLACE =
		'P', /* the next line's rank in its log, and the log's id; further lines count up */
	LOG_MESSAGE_LINE = 'L',	   /* its time and text */
	LOG_MESSAGE_WARNING = 'W', /* why lines may be missing */
	LOG_MESSAGE_ALIVE = 'A',   /* each second, while the reader works */
	LOG_MESSAGE_END = 'E',
};

struct log_query {
	char node[NAME_OBJECT_MAX + 1];
	int64_t since; /* seconds since 1970 */
	int64_t lines; /* only the latest so many; 0: all */
};

[[nodiscard]] int log_query_parse(const json *object, struct log_query *ret, struct err *err);
void log_query_write(const struct log_query *query, json *object);

/* Writes the messages to `out`. Blocks until all are written, or a write fails. */
void log_read(struct log_folder *folder, const struct log_query *query, int out);

/* Confluent has no request for the state of a console, and a session would make it connect. But it logs when a console
 * connects, and when it is lost. It does not log that it has closed one for new attributes. */
enum log_console {
	LOG_CONSOLE_UNKNOWN,
	LOG_CONSOLE_NO_RECORD, /* it was never connected, or its log was removed */
	LOG_CONSOLE_DOWN,
	LOG_CONSOLE_CONNECTED,
};
/* Times are seconds since 1970. A connection before the first shows nothing, nor does output before the second. */
struct log_console_query {
	char *node;
	int64_t connected_since, output_since;
};
/* Reads the end of each node's log; it may block. started: when confluent did, in seconds since 1970. */
void log_read_consoles(const struct log_folder *folder, int64_t started,
	const struct log_console_query *nodes, size_t n, enum log_console *ret);

#endif

/*
 * Parses confluent's service.cfg as Python's configparser does: names of options ignore case and end with '=' or ':', a line
 * that is indented deeper than an option continues its value, and [DEFAULT] has what a section lacks.
 */
#ifndef WIRE_SERVICE_CFG_H
#define WIRE_SERVICE_CFG_H

#include <stddef.h>
#include <sys/types.h>

#include "base/err.h"

#define SERVICE_CFG "service.cfg"

enum service_line_kind { SERVICE_COMMENT, SERVICE_HEADER, SERVICE_OPTION, SERVICE_CONTINUATION };

/* A cursor. It begins zeroed, with the whole file as `text`. */
struct service_line {
	const char *text;
	size_t len;	     /* with the end of the line */
	const char *content; /* behind the indentation */
	enum service_line_kind kind;
	const char *header,
		*option; /* the content of the lines that this one belongs to; NULL: none */
	size_t option_indent;
};

/* Moves to the next line. False: there is none. An empty line counts as a comment. */
bool service_line_next(struct service_line *line);
/* True: the line is a part of this option. header: such as "[socket]". */
bool service_line_sets(const struct service_line *line, const char *header, const char *option);

/* Reads an option from the file in confluent's folder, with a blank between the lines of its value. The caller frees *ret,
 * which is NULL if the file or the option is missing. */
[[nodiscard]] int service_cfg_read(
	const char *folder, const char *header, const char *option, char **ret, struct err *err);
/* The same for `logdirectory`. -EINVAL: only confluent can tell which folder that is. */
[[nodiscard]] int service_cfg_read_logs(const char *folder, char **ret, struct err *err);
/* Reads the mode that confluent gives its Unix socket, and the name of its group. The caller frees *ret_group, which is
 * NULL for confluent's own group. */
[[nodiscard]] int service_cfg_read_socket(
	const char *folder, mode_t *ret_mode, char **ret_group, struct err *err);

#endif

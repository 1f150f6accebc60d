/*
 * The log: one line per event, "module: text", to a sink that the program chooses.
 *
 * A function either returns an error or logs it, never both. log_set_level() changes the level of
 * one module or of all at run time.
 *
 * The table of levels is the only global state of the project. Not for signal handlers.
 */
#ifndef BASE_LOG_H
#define BASE_LOG_H

#include "base/macros.h"
#include "base/usec.h"

enum log_level { LOG_LEVEL_ERROR, LOG_LEVEL_WARNING, LOG_LEVEL_INFO, LOG_LEVEL_DEBUG };

/* The module of changes and refusals. No level hides its lines. */
#define LOG_AUDIT "audit"

typedef void log_sink_fn(enum log_level level, const char *module, const char *text, void *arg);

/* NULL restores standard error. The sink gets the text without a newline. */
void log_set_sink(log_sink_fn *fn, void *arg);
/* module NULL or "all": all modules, which drops the levels of single ones. -EINVAL: unknown level;
 * -ENOSPC: more than 32 modules have a level of their own. */
int log_set_level(const char *module, const char *level);
/* True: the module logs at this level already. module NULL or "all": every module does. */
bool log_has_level(const char *module, const char *level);
const char *log_level_name(enum log_level level);

void log_line(enum log_level level, const char *module, const char *fmt, ...) PRINTF_LIKE(3, 4);

#define log_error(module, ...)	 log_line(LOG_LEVEL_ERROR, module, __VA_ARGS__)
#define log_warning(module, ...) log_line(LOG_LEVEL_WARNING, module, __VA_ARGS__)
#define log_info(module, ...)	 log_line(LOG_LEVEL_INFO, module, __VA_ARGS__)
#define log_debug(module, ...)	 log_line(LOG_LEVEL_DEBUG, module, __VA_ARGS__)

/* For lines that a peer can cause: at most one a minute. */
struct log_limit {
	usec_t next;
	unsigned left_out;
};

/* True: the line may be logged now; *ret_left_out is the number of lines left out before it. */
bool log_limit_pass(struct log_limit *limit, usec_t now, unsigned *ret_left_out);

#endif

/*
 * Queries the levels that log_set_level() has set.
 */
#ifndef BASE_LOG_LEVEL_H
#define BASE_LOG_LEVEL_H

#include <stdbool.h>

/* True: the module logs at this level already. module NULL or "all": every module does. */
bool log_has_level(const char *module, const char *level);

#endif

/*
 * struct start_watch: raises the finding `confluent_start` while confluent would not start with its present files
 * (inspect_start.c). It has an inspector of its own, because the others may be waiting for a dead file server.
 *
 * Importing confluent takes a second or two. So a test that has passed is repeated only when a file has changed, or before a stop.
 */
#ifndef CHECK_START_WATCH_H
#define CHECK_START_WATCH_H

#include "base/usec.h"
#include "wire/json.h"

struct check_env;
struct start_watch;

/* Neither argument is copied. argv is that of the inspector. */
struct start_watch *start_watch_new(const struct check_env *env, const char *const *argv);
/* NULL is fine. */
void start_watch_free(struct start_watch *watch);

/* As status_refresh(). Takes the order, with what every inspection needs; NULL: there is no confluent to test.
 * for_stop: an update may have changed more than the files that are compared. */
bool start_watch_refresh(struct start_watch *watch, json *order, usec_t since, bool for_stop);

#endif

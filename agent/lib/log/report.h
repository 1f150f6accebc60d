/*
 * struct report: logs a condition that comes and goes, without flooding the log.
 *
 * The first REPORT_BURST changes of a period are logged at once. If there are more, the last state is
 * logged at the end of the period, with the number of changes left out. So the log is out of date for
 * at most one period.
 */
#ifndef LOG_REPORT_H
#define LOG_REPORT_H

#include "base/usec.h"

struct loop;
struct report;

#define REPORT_PERIOD (60 * USEC_PER_SEC)
#define REPORT_BURST  4

/* module is not copied and must be static. period 0: REPORT_PERIOD. */
struct report *report_new(struct loop *loop, const char *module, usec_t period);
/* NULL is fine. A change that was held back is not logged any more. */
void report_free(struct report *report);
void report_change(struct report *report, bool bad, const char *text);

#endif

/*
 * struct member_log: logs when another member joins, becomes active, goes offline or is removed, and
 * when the leader changes. The state at the beginning is one line. A member that is often active and
 * offline in turn does not flood the log (log/report.h). The state machines log the changes of this
 * member.
 */
#ifndef MEMBER_MEMBER_LOG_H
#define MEMBER_MEMBER_LOG_H

struct loop;
struct member_log;
struct roster;

struct member_log *member_log_new(struct loop *loop, const char *self);
/* NULL is fine. */
void member_log_free(struct member_log *log);
/* Call it after any change of the roster. Logs nothing until the roster is complete. */
void member_log_update(struct member_log *log, const struct roster *roster);

#endif

/*
 * struct etcdlog: what etcd writes. It goes to the log, of which a raging etcd can't fill more than ETCDLOG_LINES lines in
 * ETCDLOG_PERIOD. The last lines are kept, and the reason for which etcd ended.
 *
 * etcd writes a line of JSON for each message, and the text of Go for what is wrong with the program itself. A warning is
 * logged once in ETCDLOG_PERIOD; its repetitions, and what etcd warns of while all is well, have the level debug.
 */
#ifndef SUPERVISOR_ETCDLOG_H
#define SUPERVISOR_ETCDLOG_H

#include <stddef.h>

#include "base/usec.h"

#define ETCDLOG_LINES	 100
#define ETCDLOG_PERIOD	 (300 * USEC_PER_SEC)
#define ETCDLOG_LINE_MAX ((size_t)2000) /* the rest of a longer line is left out */
#define ETCDLOG_KEPT_MAX ((size_t)4000)

struct loop;
struct etcdlog;

struct etcdlog *etcdlog_new(struct loop *loop);
/* NULL is fine. */
void etcdlog_free(struct etcdlog *log);
/* Another process begins. */
void etcdlog_begin(struct etcdlog *log);
void etcdlog_add(struct etcdlog *log, const char *piece, size_t len);
/* Takes what is left as a line. Call it when the process has ended. */
void etcdlog_end_line(struct etcdlog *log);

/* The last fatal or panic message of this process, else its last line; "": there was none. */
const char *etcdlog_reason(const struct etcdlog *log);
/* The last lines of this process, UTF-8. */
const char *etcdlog_kept(const struct etcdlog *log);

#endif

/*
 * What `collective hardware` of release 0.2.0 has left in confluent's folder. It exchanged cfg/, privkey.pem and
 * srvcert.pem between confluent and the agent: those in use were in place, the others in aside-confluent or
 * aside-collective. identity/relocate.h ends that.
 *
 * All changes are renames. If one of these functions is interrupted, exchange_complete() completes it.
 */
#ifndef IDENTITY_EXCHANGE_H
#define IDENTITY_EXCHANGE_H

#include <stdbool.h>

#include "base/err.h"

#define EXCHANGE_CONFLUENT "aside-confluent"
#define EXCHANGE_AGENT	   "aside-collective"

/* True: the folder has archived files, or an interrupted exchange. */
bool exchange_found(const char *folder);
/* Renames to NAME.STAMP what has the name of an archive and is no folder, and says so in `warning`. */
int exchange_refuse_links(
	const char *folder, const char *stamp, struct err *warning, struct err *err) MUST_CHECK;
/* Afterwards all files of a program are in one place. */
int exchange_complete(const char *folder, struct err *err) MUST_CHECK;
/* Puts confluent's archived files in place, if there are any. A cfg/ that is still there is kept as cfg.STAMP. */
int exchange_return(const char *folder, const char *stamp, struct err *err) MUST_CHECK;

#endif

/*
 * The test of ownership: can a lesser user change what a path leads to? The file, and every folder and symbolic link on the
 * way, must belong to root or to the user of this process, and must not be writable by others. A folder with the sticky bit,
 * like /tmp, may be.
 */
#ifndef BASE_OWNER_H
#define BASE_OWNER_H

#include <sys/stat.h>

#include "base/err.h"

#define OWNER_ANY	    "!"
#define OWNER_NOT_CONFLUENT "! confluent "

/* trusted: names of further users and groups that may own and write, between blanks: " confluent ". After a '!', all but
 * these. Root's group is trusted then, too. NULL: none, and no name service is asked.
 * *ret is the path without links, new; ret may be NULL. -EPERM: the text names the remedy. -ENOLINK: the path leads to
 * something that does not exist, and *st describes the last folder that does. */
[[nodiscard]] int owner_check(
	const char *path, const char *trusted, char **ret, struct stat *st, struct err *err);

#endif

/*
 * struct deadline: the guard's deadline in a small file beside its socket, where the guard finds it when it is started
 * again. The file is below /run, so writing it needs no disk. It is valid for this boot of the machine only, and locked
 * as long as it is open.
 */
#ifndef GUARD_DEADLINE_H
#define GUARD_DEADLINE_H

#include "base/err.h"
#include "base/usec.h"

#define DEADLINE_BOOT_ID 36

struct deadline {
	int fd;
	char boot_id[DEADLINE_BOOT_ID + 1];
};

/* *ret_until: the stored deadline; 0: there is none; `now`: the file can't be read, so there may have been any.
 * -EALREADY: another guard has locked the file. */
[[nodiscard]] int deadline_open(struct deadline *deadline, const char *path, usec_t now,
	usec_t *ret_until, struct err *err);
/* Allocates no memory. 0: no deadline. */
[[nodiscard]] int deadline_save(const struct deadline *deadline, usec_t until);
void deadline_close(struct deadline *deadline);

#endif

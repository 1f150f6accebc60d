/*
 * Which releases work beside this one. That is the last one, and all later ones, because messages are only extended. No other
 * code asks which release a member has.
 */
#ifndef CORE_RELEASE_H
#define CORE_RELEASE_H

#include "base/err.h"
#include "base/macros.h"

#define RELEASE_OLDEST "0.9.0"

/* An unknown version, NULL or "", counts as the present one. */
bool release_is_too_old(const char *version);
/* -EPROTONOSUPPORT: the server has to be upgraded. */
[[nodiscard]] int release_check(const char *server, const char *version, struct err *err);

#endif

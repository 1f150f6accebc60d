/*
 * Inside conf/: checks of single values. Each returns 0, or -EINVAL and the reason, which continues a sentence that
 * begins with the value: "is not an absolute path".
 */
#ifndef CONF_VALUE_H
#define CONF_VALUE_H

#include "base/err.h"

int check_url(const char *value, struct err *why);
int check_prefix(const char *value, struct err *why);
int check_path(const char *value, struct err *why);
int check_state_dir(const char *value, struct err *why);
int check_unit(const char *value, struct err *why);
int check_target(const char *value, struct err *why);
int check_user(const char *value, struct err *why);
int check_name(const char *value, struct err *why);
int check_address(const char *value, struct err *why);
int check_listen(const char *value, struct err *why);
int check_silence(const char *value, struct err *why);

#endif

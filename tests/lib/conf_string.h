/*
 * A configuration from a string, without the checks of files.
 */
#ifndef TESTS_CONF_STRING_H
#define TESTS_CONF_STRING_H

#include <errno.h>

#include "conf/conf.h"

static inline int conf_parse_string(struct conf **ret, const char *text, size_t len,
	const char *name, struct conf_problems *problems)
{
	CLEANUP(conf_freep) struct conf *conf = NULL;
	CLEANUP(buf_done) struct buf copy = BUF_INIT(CONF_FILE_MAX);

	*problems = (struct conf_problems){0};
	if (buf_add(&copy, text, len) < 0)
		return -EMSGSIZE;
	conf = conf_read_text(&copy, name, problems);
	if (problems->n)
		return -EINVAL;
	*ret = TAKE(conf);
	return 0;
}

#endif

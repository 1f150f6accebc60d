/*
 * struct url: the server that an http:// or https:// URL names.
 */
#ifndef BASE_URL_H
#define BASE_URL_H

#include <stddef.h>

#include "base/macros.h"

#define URL_HOST_MAX 256

struct url {
	bool tls;
	char host[URL_HOST_MAX]; /* an IPv6 address has no brackets */
	int port;		 /* that of the scheme, if the URL has none */
	size_t origin_len;	 /* the length of "https://host:port"; the path follows */
};

/* Returns what follows "http://" or "https://"; NULL: the text begins with neither. */
const char *url_after_scheme(const char *text);
/* -EINVAL: it is no such URL, or has a user in it. *ret is all 0 then. */
[[nodiscard]] int url_parse(struct url *ret, const char *text);

#endif

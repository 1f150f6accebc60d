#include "config.h"
#include "base/url.h"

#include <curl/curl.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"

DEFINE_CLEANUP(CURLU *, curl_url_cleanup)
DEFINE_CLEANUP(char *, curl_free)

const char *url_after_scheme(const char *text)
{
	const char *rest = text_after(text, "http://");

	return rest ? rest : text_after(text, "https://");
}

int url_parse(struct url *ret, const char *text)
{
	const char *rest = url_after_scheme(text);
	const size_t len = rest ? (size_t)(rest - text) + strcspn(rest, "/?#") : 0;
	CLEANUP(freep) char *origin = xstrndup(text, len);
	CLEANUP(curl_url_cleanupp) CURLU *parsed = curl_url();
	CLEANUP(curl_freep) char *host = NULL;
	CLEANUP(curl_freep) char *port = NULL;
	int64_t number;

	*ret = (struct url){0};
	/* Libcurl would accept a user, and a colon without a port. */
	if (!rest || !parsed || strchr(origin, '@') || origin[len - 1] == ':' ||
		curl_url_set(parsed, CURLUPART_URL, origin, 0) != CURLUE_OK ||
		curl_url_get(parsed, CURLUPART_HOST, &host, 0) != CURLUE_OK ||
		curl_url_get(parsed, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) != CURLUE_OK ||
		strlen(host) >= sizeof(ret->host) || num_i64_range(port, 1, 65535, &number) < 0)
		return -EINVAL;
	*ret = (struct url){
		.tls = text_starts(text, "https"), .port = (int)number, .origin_len = len};
	/* Members compare addresses as text, so an IPv6 address keeps its spelling and its zone. Libcurl changes both. */
	if (*rest == '[')
		snprintf(ret->host, sizeof(ret->host), "%.*s", (int)strcspn(rest + 1, "]"),
			rest + 1);
	else
		snprintf(ret->host, sizeof(ret->host), "%s", host);
	return 0;
}

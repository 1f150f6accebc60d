#include "config.h"
#include "web/page.h"

#include <assert.h>
#include <string.h>

#include "base/b64.h"
#include "base/mem.h"
#include "trust/kdf.h"

static const unsigned char page_bytes[] = {
#embed "page.html" suffix(, 0)
};

const char *const web_page_html = (const char *)page_bytes;

/* The SHA-256 of what stands between two tags, in base64; new. */
static char *page_hash(const char *open, const char *close)
{
	const char *begin = strstr(web_page_html, open);
	const char *end = strstr(web_page_html, close);
	unsigned char hash[KDF_SHA256_LEN / 2];
	char hex[KDF_SHA256_LEN + 1];

	assert(begin && end > begin);
	begin += strlen(open);
	if (kdf_sha256_hex(begin, (size_t)(end - begin), hex, NULL) < 0 ||
		hex_decode(hex, hash, sizeof(hash)) < 0)
		abort();
	return b64_encode(hash, sizeof(hash));
}

char *web_page_policy(void)
{
	CLEANUP(freep) char *style = page_hash("<style>", "</style>");
	CLEANUP(freep) char *script = page_hash("<script>", "</script>");

	return xasprintf("default-src 'none'; style-src 'sha256-%s'; script-src 'sha256-%s'; "
			 "connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; "
			 "require-trusted-types-for 'script'",
		style, script);
}

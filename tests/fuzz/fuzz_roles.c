/*
 * A site's authorization.yaml. The same bytes are also used as a pattern.
 */
#include "config.h"

#include <string.h>

#include "accounts/roles.h"
#include "base/mem.h"
#include "base/text.h"
#include "tests/fuzz/fuzz.h"

#define PATH "/nodes/n1/power/state"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(freep) char *text = size ? xstrndup((const char *)data, size) : xstrdup("");
	CLEANUP(json_freep) json *names = NULL;
	struct err err = {""};
	struct roles *roles;
	const json *it;

	if (!strpbrk(text, "*?["))
		require(roles_match(text, PATH) == text_eq(text, PATH));
	if (roles_parse(&roles, size ? (const char *)data : "", size, &err) < 0) {
		require(text_starts(err.text, "line "));
		return 0;
	}
	if (roles_check(roles, &err) < 0)
		require(text_starts(err.text, "line "));
	names = roles_of_site(roles);
	json_foreach (it, names) {
		require(json_text(it));
		(void)roles_allow(roles, json_text(it), "update", PATH);
		(void)roles_deny(roles, json_text(it), "update", PATH);
	}
	roles_free(roles);
	return 0;
}

#include "config.h"
#include "cli/members/all_path.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"

static char *path_normalize(const char *path)
{
	char *normal = xasprintf("/%s/", path);
	size_t len = 1;

	for (const char *c = normal + 1; *c; c++) {
		if (*c != '/' || normal[len - 1] != '/')
			normal[len++] = *c;
	}
	normal[len] = '\0';
	return normal;
}

/* Each part of a normalized path ends with a slash. At its end, this returns the end again. */
static const char *part_skip(const char *part)
{
	return *part ? strchr(part, '/') + 1 : part;
}

struct all_path all_path_parse(const char *text)
{
	struct all_path path = {.whole = path_normalize(text)};
	const char *first = text_after(path.whole, "/discovery/"), *selector = first, *device;

	if (!first)
		return path;
	/* The value of a filter, such as the name of a node, may look like a selector. */
	while (*selector && !text_starts(selector, "by-id/") && !text_starts(selector, "by-mac/"))
		selector = part_skip(part_skip(selector));
	device = part_skip(selector);
	if (!*selector || *part_skip(device))
		return path;
	path.filter = xstrndup(path.whole, (size_t)(selector - path.whole));
	path.device = *device ? xstrndup(device, strlen(device) - 1) : NULL;
	path.by_id = text_starts(selector, "by-id/");
	path.filtered = selector != first;
	return path;
}

void all_path_done(struct all_path *path)
{
	free(path->whole);
	free(path->filter);
	free(path->device);
}

char *all_path_by_mac(const struct all_path *path)
{
	return xasprintf("%sby-mac/%s", path->filter, path->device ? path->device : "");
}

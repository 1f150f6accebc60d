#include "config.h"
#include "model/keys.h"

#include <string.h>

const struct keys_row keys_rows[] = {
#define RECORD(name, flags) {name, flags},
#include "model/keys.def"
#undef RECORD
	{NULL, 0},
};

static bool row_covers(const struct keys_row *row, const char *key, size_t len)
{
	const size_t n = strlen(row->name);

	if (len < n || memcmp(key, row->name, n) != 0)
		return false;
	return len == n || row->name[n - 1] == '/';
}

bool keys_has_flag(const char *key, size_t len, enum keys_flag flag)
{
	for (const struct keys_row *row = keys_rows; row->name; row++) {
		if ((row->flags & flag) && row_covers(row, key, len))
			return true;
	}
	return false;
}

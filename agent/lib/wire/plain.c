#include "config.h"
#include "wire/plain.h"

int plain_print(const json *value, struct buf *b)
{
	const json *it;
	bool truth;
	int rc = 0;

	if (json_text(value))
		return buf_str(b, json_text(value));
	if (json_as_bool(value, &truth))
		return buf_str(b, truth ? "True" : "False");
	if (!json_is_array(value))
		return json_is_null(value) ? 0 : json_print(value, b);
	json_foreach (it, value) {
		if (rc == 0 && it != json_first(value))
			rc = buf_str(b, ",");
		if (rc == 0)
			rc = plain_print(it, b);
	}
	return rc;
}

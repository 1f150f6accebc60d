#include "config.h"
#include "backup/dump_options.h"

#include <errno.h>

#include "base/text.h"

int dump_options_parse(const json *message, struct dump_options *ret, struct err *err)
{
	int rc = json_bool_or(message, "redact", false, &ret->redact, err);

	if (rc == 0)
		rc = json_bool_or(message, "without_quorum", false, &ret->without_quorum, err);
	if (rc == 0)
		rc = json_bool_or(message, "parts", false, &ret->parts, err);
	if (rc == 0)
		rc = json_str_or(message, "keys", "none", &ret->keys, err);
	if (rc == 0)
		rc = json_str_or(message, "password", NULL, &ret->password, err);
	if (rc < 0)
		return rc;
	if (!text_eq(ret->keys, "none") && !text_eq(ret->keys, "unencrypted") &&
		!text_eq(ret->keys, "password") && !text_eq(ret->keys, "confluent"))
		return err_set(err, -EINVAL,
			"'keys' must be \"password\", \"unencrypted\" or \"none\", or "
			"\"confluent\"");
	if (text_eq(ret->keys, "password") != (ret->password != NULL))
		return err_set(err, -EINVAL, "'password' goes with \"keys\":\"password\"");
	if (ret->redact && !text_eq(ret->keys, "none"))
		return err_set(err, -EINVAL, "a redacted dump has no keys");
	return 0;
}

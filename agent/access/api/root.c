/*
 * The path /version, which the server answers itself. All other paths go to api_handlers.resource.
 */
#include "config.h"
#include "api/conn.h"

#include <string.h>

#include "base/text.h"

bool root_serve(struct api_request *req, const char *operation, const char *path)
{
	char shown[TEXT_PRINTABLE_MAX];
	struct err text;
	json *value;

	if (!text_eq(path, "/version") && !text_eq(path, "/version/"))
		return false;
	if (!text_eq(operation, "retrieve")) {
		err_set(&text, 0, "Bad Request - operation '%s' is not possible here",
			text_printable(operation, strlen(operation), shown));
		api_request_error(req, 400, text.text);
		return true;
	}
	value = json_new_object();
	json_set_str(json_set(value, "version", json_new_object()), "value", PACKAGE_VERSION);
	api_request_reply(req, value);
	api_request_done(req);
	return true;
}

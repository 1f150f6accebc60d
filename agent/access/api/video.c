#include "config.h"
#include "api/video.h"

#include <errno.h>
#include <string.h>

#include "api/logins.h"
#include "base/mem.h"
#include "base/text.h"

char *api_video_noderange(const char *path)
{
	const char *range = text_after(path, "/noderange/");
	const char *rest = range ? strchr(range, '/') : NULL;

	if (!text_eq(rest, "/console/ikvm_methods"))
		return NULL;
	return xstrndup(range, (size_t)(rest - range));
}

void api_video_announce_error(struct api_request *req, int code, const char *text)
{
	const char *path = json_text(json_get(api_request_message(req), "path"));
	CLEANUP(freep) char *range = path ? api_video_noderange(path) : NULL;
	json *error;

	if (!range)
		return;
	error = json_new_object();
	json_set_number(error, "errorcode", code);
	json_set_str(error, "error", text);
	api_request_reply(
		req, json_new_object_with("databynode", json_new_object_with(range, error)));
}

int api_video_authorize(const struct api_server *server, const struct api_peer *peer,
	const char *operation, const char *node, struct err *err)
{
	CLEANUP(freep) char *path = xasprintf("/nodes/%s/console/ikvm", node);
	struct logins *logins = api_server_logins(server);

	if (peer->access == API_FULL)
		return 0;
	if (logins && logins_authorize(logins, peer, operation, path, NULL) == 0)
		return 0;
	return err_set(err, -EACCES, "Forbidden - video needs a role that allows %s of %s",
		operation, path);
}

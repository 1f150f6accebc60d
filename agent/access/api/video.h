/*
 * Who can have the video of a node's console (hardware/video.h), and how nodeconsole learns that there is none.
 *
 * `nodeconsole -v` first reads console/ikvm_methods of its noderange. It reports only errors of that request, and only those
 * that are under the name of a node. After any other error it exits 0 without a word. So whatever is known to prevent the
 * video fails that request, in that form. The same path below /nodes/ is answered as confluent does.
 */
#ifndef API_VIDEO_H
#define API_VIDEO_H

#include "api/server.h"

#define API_VIDEO_ELSEWHERE                                                                        \
	"video can't be passed through the socket of another member: run the command without "     \
	"'collective on'"

/* Returns the noderange if the path is that of nodeconsole's first request, otherwise NULL. The caller frees it. */
char *api_video_noderange(const char *path);
/* Call it before a request fails as a whole. If it is that request, the error is also sent under the name of the noderange. */
void api_video_announce_error(struct api_request *req, int code, const char *text);
/* Call it after the peer's login was looked up. Confluent wants the operation "update" of a client that asks for a video
 * socket, and "create" of one that connects to it. -EACCES: the peer's role does not allow this one. */
[[nodiscard]] int api_video_authorize(const struct api_server *server, const struct api_peer *peer,
	const char *operation, const char *node, struct err *err);

#endif

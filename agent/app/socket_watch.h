/*
 * struct socket_watch: creates the socket for commands again if its file was removed. That happens: other services
 * keep files in the same folder, and systemd deletes the folder when one of them stops (RuntimeDirectory=).
 *
 * The file is checked every 2 seconds. If another program listens at its path, which is confluent on servers where
 * `collective hardware enable` was not used, the agent says so once, and waits until that program has been gone for
 * some seconds. Until then commands reach the other program, and everything else of the agent works.
 */
#ifndef APP_SOCKET_WATCH_H
#define APP_SOCKET_WATCH_H

struct api_server;
struct loop;
struct socket_watch;

/* server listens at path, or could not, because another program does. stopping: the agent is about to end, so nothing is created any more. All arguments must
 * outlive the watch. */
struct socket_watch *socket_watch_new(
	struct loop *loop, struct api_server *server, const char *path, const bool *stopping);
/* NULL is fine. */
void socket_watch_free(struct socket_watch *watch);

#endif

#include "config.h"
#include "hardware/video.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <string.h>
#include <unistd.h>

#include "api/logins.h"
#include "api/video.h"
#include "base/file.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/subject.h"
#include "hardware/video_pipe.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/net.h"
#include "wire/envelope.h"

/* Vinz's folder, below that of confluent's socket. */
#define SESSIONS "vinz/sessions"
/* Beyond this, the socket that was asked for longest ago is removed. */
#define SOCKETS_MAX 1024
/* Other users than root may have half of them. */
#define VIEWERS_MAX  2048
#define SERVER_ERROR 500
#define UNSUPPORTED  501

struct videos {
	struct videos_config config;
	char *folder, *sessions;
	struct list sockets; /* in the order in which they were last asked for */
	struct list viewers;
	unsigned n_sockets, n_viewers;
	struct log_limit failures, refusals; /* apart, so that strangers can't hide a failure */
};

/* Where the video of a node comes from. */
struct video_source {
	char *node, *member, *session;
};

struct video_socket {
	struct list link;
	struct videos *videos;
	struct api_server *server;
	struct video_source source;
	char *path;
	struct net_listener *listener;
};

/* On the manager's side it only has the pipe. */
struct viewer {
	struct list link;
	struct videos *videos;
	struct api_server *server;
	struct video_source source;
	struct api_peer peer;
	struct login_lookup *lookup; /* NULL: it has ended */
	int fd;			     /* -1: the pipe has it */
	bool authorized;
	struct video_pipe *pipe;
};

static struct video_source source_make(const char *node, const char *member, const char *session)
{
	return (struct video_source){xstrdup(node), xstrdup(member), xstrdup(session)};
}

static void source_done(struct video_source *source)
{
	free(source->node);
	free(source->member);
	free(source->session);
}

/* ---- viewers ---- */

static void viewer_free(struct viewer *v)
{
	list_del(&v->link);
	v->videos->n_viewers--;
	login_cancel(v->lookup);
	if (v->fd >= 0)
		close(v->fd);
	video_pipe_free(v->pipe);
	source_done(&v->source);
	free(v);
}

/* Frees the viewer. It only sees its connection end, and nodeconsole then tries again each second. */
static void viewer_end(const char *error, void *arg)
{
	struct viewer *v = arg;
	struct videos *videos = v->videos;
	struct log_limit *limit = v->authorized ? &videos->failures : &videos->refusals;
	unsigned left_out;

	if (error && v->source.node &&
		log_limit_pass(limit, loop_now(videos->config.loop), &left_out))
		log_warning("hardware", "no video of %s from %s for %s: %s", v->source.node,
			v->source.member, v->peer.name, error);
	viewer_free(v);
}

static struct viewer *viewer_new(struct videos *videos, int fd)
{
	struct viewer *v = xcalloc(1, sizeof(*v));

	v->videos = videos;
	v->fd = fd;
	v->pipe = video_pipe_new(videos->config.loop, viewer_end, v);
	list_add_tail(&videos->viewers, &v->link);
	videos->n_viewers++;
	return v;
}

static int viewer_check_room(const struct viewer *v, unsigned max, struct err *err)
{
	if (v->videos->n_viewers > max)
		return err_set(err, -ENOSPC, "too many video consoles are open: close some");
	return 0;
}

/* Vinz names its sockets in base64 for URLs. */
static bool session_is_valid(const char *session)
{
	for (const char *c = session; *c; c++) {
		if (!text_is_alnum(*c) && !strchr("-_=", *c))
			return false;
	}
	return *session;
}

static int viewer_add_vinz(struct viewer *v, const char *session, struct err *err)
{
	CLEANUP(freep) char *path = file_join(v->videos->sessions, session);
	int fd;

	if (!session_is_valid(session))
		return err_set(err, -EINVAL, "the name of the video socket is invalid");
	fd = net_connect_unix(path, err);
	if (fd < 0)
		return err_wrap(err, fd, "the video session has ended, run nodeconsole again");
	return video_pipe_add_socket(v->pipe, fd, err);
}

static int viewer_add_source(struct viewer *v, struct err *err)
{
	const struct videos_config *config = &v->videos->config;
	CLEANUP(json_freep) json *subject = NULL;

	if (text_eq(v->source.member, config->name))
		return viewer_add_vinz(v, v->source.session, err);
	subject = subject_new(SERVICE_VIDEO, v->peer.name, true);
	json_set_str(subject, "session", v->source.session);
	return video_pipe_add_member(v->pipe, config->channel, v->source.member, subject, err);
}

static void viewer_on_login(const char *error, void *arg)
{
	struct viewer *v = arg;
	struct err err = {""};
	int rc;

	v->lookup = NULL;
	if (error) {
		viewer_end(error, v);
		return;
	}
	rc = api_video_authorize(v->server, &v->peer, "create", v->source.node, &err);
	v->authorized = rc == 0;
	if (rc == 0)
		rc = viewer_add_source(v, &err);
	if (rc == 0) {
		rc = video_pipe_add_socket(v->pipe, v->fd, &err);
		v->fd = -1;
	}
	if (rc < 0)
		viewer_end(err.text, v);
}

int videos_accept(struct videos *videos, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	char client[SUBJECT_CLIENT_MAX];
	const char *session;
	bool may_change;
	struct viewer *v;
	int rc = subject_client(subject, member, client, &may_change, err);

	if (rc == 0)
		rc = json_str(subject, "session", &session, err);
	if (rc < 0)
		return rc;
	/* A viewer also has the node's keyboard. */
	if (!may_change)
		return err_set(err, -EACCES, "Forbidden");
	v = viewer_new(videos, -1);
	rc = viewer_check_room(v, VIEWERS_MAX, err);
	if (rc == 0)
		rc = viewer_add_vinz(v, session, err);
	if (rc < 0)
		viewer_free(v);
	else
		video_pipe_add_stream(v->pipe, stream);
	return rc;
}

/* ---- sockets ---- */

static void video_socket_on_accept(int fd, const char *who UNUSED, void *arg)
{
	const struct video_socket *s = arg;
	struct logins *logins = api_server_logins(s->server);
	struct viewer *v = viewer_new(s->videos, fd);
	struct err err = {""};
	int rc = api_server_identify(s->server, fd, &v->peer, &err);
	const bool root = v->peer.access == API_FULL;

	v->server = s->server;
	v->source = source_make(s->source.node, s->source.member, s->source.session);
	if (rc == 0)
		rc = viewer_check_room(v, root ? VIEWERS_MAX : VIEWERS_MAX / 2, &err);
	if (rc < 0)
		viewer_end(err.text, v);
	else if (root || !logins)
		viewer_on_login(NULL, v);
	else
		v->lookup = login_look_up(logins, &v->peer, viewer_on_login, v);
}

static void video_socket_free(struct video_socket *s)
{
	list_del(&s->link);
	s->videos->n_sockets--;
	net_listener_free(s->listener);
	source_done(&s->source);
	free(s->path);
	free(s);
}

/* Returns the node's socket, which may be new and not listen yet. Its name is random, because nodeconsole over ssh takes a
 * socket of the same name on its own host for the right one. */
static struct video_socket *videos_socket_of(struct videos *videos, const char *node)
{
	struct video_socket *s;

	list_foreach (s, &videos->sockets, link) {
		if (text_eq(s->source.node, node)) {
			list_del(&s->link);
			list_add_tail(&videos->sockets, &s->link);
			return s;
		}
	}
	if (videos->n_sockets == SOCKETS_MAX)
		video_socket_free(list_first(&videos->sockets, struct video_socket, link));
	s = xcalloc(1, sizeof(*s));
	s->videos = videos;
	s->path = xasprintf("%s/%016" PRIx64, videos->folder, random_u64());
	list_add_tail(&videos->sockets, &s->link);
	videos->n_sockets++;
	return s;
}

/* Another program may have removed the folder (app/socket_watch.h). */
static int video_socket_listen(struct video_socket *s, struct err *err)
{
	int rc;

	if (s->listener && file_exists(s->path))
		return 0;
	net_listener_free(TAKE(s->listener));
	rc = file_make_folder(s->videos->folder, 0755, err);
	if (rc < 0)
		return rc;
	return net_listen_unix_own(&s->listener, s->videos->config.loop, s->path, 0666,
		video_socket_on_accept, s, err);
}

const char *video_session(const json *answer)
{
	const char *href = json_text(json_at(answer, "item/href"));

	return href ? text_after(href, "/var/run/confluent/" SESSIONS "/") : NULL;
}

json *videos_offer(struct videos *videos, const struct api_request *req, const char *node,
	const char *member, const char *session)
{
	struct err err = {""};
	struct video_socket *s;

	if (*api_request_peer(req)->origin)
		return envelope_new_error(UNSUPPORTED, API_VIDEO_ELSEWHERE);
	s = videos_socket_of(videos, node);
	s->server = api_request_server(req);
	source_done(&s->source);
	s->source = source_make(node, member, session);
	if (video_socket_listen(s, &err) < 0)
		return envelope_new_error(SERVER_ERROR, err.text);
	return envelope_new_item(s->path);
}

/* ---- all ---- */

static char *path_beside(const char *path, const char *name)
{
	CLEANUP(freep) char *copy = xstrdup(path);

	return file_join(dirname(copy), name);
}

struct videos *videos_new(const struct videos_config *config)
{
	struct videos *videos = xcalloc(1, sizeof(*videos));

	videos->config = *config;
	videos->folder = path_beside(config->api_socket, "video");
	videos->sessions = path_beside(config->program_socket, SESSIONS);
	list_init(&videos->sockets);
	list_init(&videos->viewers);
	return videos;
}

void videos_free(struct videos *videos)
{
	struct video_socket *s;
	struct viewer *v;

	if (!videos)
		return;
	while ((v = list_first(&videos->viewers, struct viewer, link)))
		viewer_free(v);
	while ((s = list_first(&videos->sockets, struct video_socket, link)))
		video_socket_free(s);
	(void)rmdir(videos->folder);
	free(videos->folder);
	free(videos->sessions);
	free(videos);
}

/*
 * libevent 2.1 limits neither the number nor the lifetime of connections, and does not announce new ones. But it asks
 * for a bufferevent for each, and then makes the connection the argument of that one's callbacks. So httpd_on_accept()
 * keeps the bufferevent, and httpd_adopt() finds the connection there before the loop reads from it.
 */
#include "config.h"
#include "io/httpd.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/listener.h>
#include <stdio.h>
#include <string.h>

#include "base/list.h"
#include "base/mem.h"
#include "io/loop.h"
#include "io/net.h"

#define BACKLOG	    128
#define ACCEPTS_MAX 10 /* in one round of the loop */
#define TICK	    USEC_PER_SEC
/* HAProxy checks with OPTIONS by default. */
#define READING (EVHTTP_REQ_GET | EVHTTP_REQ_HEAD | EVHTTP_REQ_OPTIONS)

struct httpd {
	struct loop *loop;
	struct evhttp *http;
	struct evconnlistener *listener; /* belongs to http */
	struct list accepted;		 /* struct client, without a connection yet */
	struct list clients;		 /* the oldest first */
	size_t n_accepted, n_clients;
	struct loop_defer *adopt;
	struct loop_timer *tick;
	httpd_answer_fn *fn;
	void *arg;
};

struct client {
	struct list link;
	struct httpd *httpd;
	struct bufferevent *stream;
	struct evhttp_connection *connection;
	struct evhttp_request *request; /* belongs to the connection */
	struct loop_defer *answer;
	usec_t deadline;
};

/* ---- answers ---- */

static void client_send(struct client *client, const struct httpd_answer *answer)
{
	struct evhttp_request *request = client->request;
	struct evkeyvalq *headers = evhttp_request_get_output_headers(request);
	char length[24];

	snprintf(length, sizeof(length), "%zu", answer->body.len);
	evhttp_add_header(headers, "Content-Type", answer->type);
	evhttp_add_header(headers, "Content-Length", length);
	evhttp_add_header(headers, "Content-Security-Policy", answer->policy);
	evhttp_add_header(headers, "X-Content-Type-Options", "nosniff");
	evhttp_add_header(headers, "Cache-Control", "no-store");
	evhttp_add_header(headers, "Allow", "GET, HEAD, OPTIONS");
	evhttp_add_header(headers, "Connection", "close");
	/* libevent would send a body for HEAD, too */
	if (evhttp_request_get_command(request) != EVHTTP_REQ_HEAD &&
		evbuffer_add(evhttp_request_get_output_buffer(request), buf_cstr(&answer->body),
			answer->body.len) < 0)
		abort();
	evhttp_send_reply(request, answer->status, NULL, NULL);
	/* evhttp has begun to read again, and would take the end of the input for the client's leaving */
	bufferevent_disable(client->stream, EV_READ);
}

static void client_on_answer(void *arg)
{
	struct client *client = arg;
	const struct httpd *httpd = client->httpd;
	const struct httpd_answer preset = {.status = HTTP_OK,
		.type = "text/plain; charset=utf-8",
		.policy = "default-src 'none'",
		.body = BUF_INIT(HTTPD_ANSWER_MAX)};
	struct httpd_answer answer = preset;
	int rc;

	loop_doing(httpd->loop, "an HTTP request");
	if (evhttp_request_get_command(client->request) & READING) {
		const char *path =
			evhttp_uri_get_path(evhttp_request_get_evhttp_uri(client->request));

		rc = httpd->fn(path && *path ? path : "/", &answer, httpd->arg);
	} else {
		answer.status = HTTP_BADMETHOD;
		rc = buf_str(&answer.body, "only GET, HEAD and OPTIONS are allowed\n");
	}
	if (rc < 0) {
		buf_done(&answer.body);
		answer = preset;
		answer.status = HTTP_INTERNAL;
		if (buf_printf(&answer.body, "cannot generate a response: %s\n", strerror(-rc)) < 0)
			abort();
	}
	client_send(client, &answer);
	buf_done(&answer.body);
}

static void httpd_on_request(struct evhttp_request *request, void *arg)
{
	struct httpd *httpd = arg;
	struct client *client;

	list_foreach (client, &httpd->clients, link) {
		if (client->connection != evhttp_request_get_connection(request))
			continue;
		/* a client that has closed its side of the connection still gets the answer */
		bufferevent_disable(client->stream, EV_READ);
		client->request = request;
		loop_defer_schedule(client->answer);
		return;
	}
	evhttp_send_error(request, HTTP_SERVUNAVAIL, NULL);
}

/* ---- connections ---- */

static void client_on_closed(struct evhttp_connection *connection UNUSED, void *arg)
{
	struct client *client = arg;

	client->httpd->n_clients--;
	list_del(&client->link);
	loop_defer_free(client->answer);
	free(client);
}

static void httpd_close_oldest(struct httpd *httpd)
{
	struct client *client = list_first(&httpd->clients, struct client, link);
	struct evhttp_connection *connection = client->connection;

	evhttp_connection_set_closecb(connection, NULL, NULL);
	client_on_closed(connection, client);
	evhttp_connection_free(connection);
}

static struct bufferevent *httpd_on_accept(struct event_base *base, void *arg)
{
	struct httpd *httpd = arg;
	struct client *client = xcalloc(1, sizeof(*client));

	client->httpd = httpd;
	client->deadline = loop_now(httpd->loop) + HTTPD_TIMEOUT;
	client->stream = bufferevent_socket_new(base, -1, 0);
	if (!client->stream)
		abort();
	bufferevent_setwatermark(client->stream, EV_READ, 0, 2 * HTTPD_HEADER_MAX);
	/* evhttp frees it at once if it can't set the connection up */
	bufferevent_incref(client->stream);
	list_add_tail(&httpd->accepted, &client->link);
	if (++httpd->n_accepted >= ACCEPTS_MAX)
		evconnlistener_disable(httpd->listener);
	loop_defer_schedule(httpd->adopt);
	return client->stream;
}

static void httpd_adopt(void *arg)
{
	struct httpd *httpd = arg;
	struct client *client, *next;

	list_foreach_safe (client, next, &httpd->accepted, link) {
		void *connection = NULL;

		list_del(&client->link);
		bufferevent_getcb(client->stream, NULL, NULL, NULL, &connection);
		bufferevent_decref(client->stream);
		if (!connection) {
			free(client);
			continue;
		}
		if (httpd->n_clients == HTTPD_CONNECTIONS_MAX)
			httpd_close_oldest(httpd);
		client->connection = connection;
		client->answer = loop_low_priority_new(httpd->loop, client_on_answer, client);
		evhttp_connection_set_closecb(connection, client_on_closed, client);
		list_add_tail(&httpd->clients, &client->link);
		httpd->n_clients++;
	}
	httpd->n_accepted = 0;
	evconnlistener_enable(httpd->listener);
}

/* Without descriptors the socket stays readable, so accepting pauses until the next tick. */
static void httpd_on_accept_error(struct evconnlistener *listener, void *arg UNUSED)
{
	evconnlistener_disable(listener);
}

static void httpd_on_tick(void *arg)
{
	struct httpd *httpd = arg;
	const struct client *oldest;

	while ((oldest = list_first(&httpd->clients, struct client, link)) &&
		oldest->deadline <= loop_now(httpd->loop))
		httpd_close_oldest(httpd);
	evconnlistener_enable(httpd->listener);
	loop_timer_after(httpd->tick, TICK);
}

/* ---- the server ---- */

int httpd_new(struct httpd **ret, struct loop *loop, const char *where, httpd_answer_fn *fn,
	void *arg, struct err *err)
{
	struct sockaddr_storage address;
	int fd, len = sizeof(address);
	struct evconnlistener *listener;
	struct httpd *httpd;

	if (evutil_parse_sockaddr_port(where, (struct sockaddr *)&address, &len) < 0)
		return err_set(err, -EINVAL, "not an IP address with a port");
	fd = net_tcp_socket(&address, (socklen_t)len);
	if (fd < 0)
		return err_set(err, fd, "%s", strerror(-fd));
	listener = evconnlistener_new(loop_base(loop), NULL, NULL,
		LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, BACKLOG, fd);
	if (!listener)
		abort();
	httpd = xcalloc(1, sizeof(*httpd));
	*httpd = (struct httpd){.loop = loop, .listener = listener, .fn = fn, .arg = arg};
	list_init(&httpd->accepted);
	list_init(&httpd->clients);
	httpd->adopt = loop_defer_new(loop, httpd_adopt, httpd);
	httpd->tick = loop_timer_new(loop, "HTTP timeouts", httpd_on_tick, httpd);
	loop_timer_after(httpd->tick, TICK);
	httpd->http = evhttp_new(loop_base(loop));
	if (!httpd->http || !evhttp_bind_listener(httpd->http, listener))
		abort();
	evconnlistener_set_error_cb(listener, httpd_on_accept_error);
	evhttp_set_max_headers_size(httpd->http, HTTPD_HEADER_MAX);
	evhttp_set_max_body_size(httpd->http, HTTPD_BODY_MAX);
	/* for the others evhttp would answer 501, which reads like a fault of the server */
	evhttp_set_allowed_methods(httpd->http,
		READING | EVHTTP_REQ_POST | EVHTTP_REQ_PUT | EVHTTP_REQ_DELETE | EVHTTP_REQ_PATCH);
	evhttp_set_bevcb(httpd->http, httpd_on_accept, httpd);
	evhttp_set_gencb(httpd->http, httpd_on_request, httpd);
	*ret = httpd;
	return 0;
}

void httpd_free(struct httpd *httpd)
{
	if (!httpd)
		return;
	httpd_adopt(httpd);
	while (httpd->n_clients)
		httpd_close_oldest(httpd);
	evhttp_free(httpd->http);
	loop_defer_free(httpd->adopt);
	loop_timer_free(httpd->tick);
	free(httpd);
}

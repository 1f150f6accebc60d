/*
 * libcurl makes two kinds of requests to its user: watch this descriptor for these events, and call
 * again in so many milliseconds. The loop answers both with curl_multi_socket_action().
 *
 * What can go wrong:
 * - libcurl closes a socket that the loop still watches. So http_pool_on_close_socket() removes the
 *   socket from the loop first. libcurl also calls it for connections whose requests are long gone,
 *   which is why its argument is the pool and not the request.
 * - libcurl asks to be called again in 0 ms. The timer then fires from the loop, because libcurl
 *   must not be called from its own callbacks.
 */
#include "config.h"
#include "io/http_pool.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"

/* After this time a connection over a path that drops all packets is noticed, even if the
 * connection has nothing to send. */
#define USER_TIMEOUT_MS	  6000
#define KEEPALIVE_IDLE_S  3
#define KEEPALIVE_INTVL_S 1
#define KEEPALIVE_COUNT	  3
/* libcurl's own limit follows the number of requests under way, so it would close connections after each burst, and the
 * next burst would pay for new TLS handshakes. */
#define CONNECTIONS_KEPT 16L

struct http_pool_socket {
	struct http_pool *pool;
	int fd;
	struct loop_io *io;
	struct list link;
};

static void socket_free(struct http_pool_socket *s)
{
	list_del(&s->link);
	loop_io_free(s->io);
	free(s);
}

static struct http_pool_socket *socket_find(struct http_pool *pool, int fd)
{
	struct http_pool_socket *s;

	list_foreach (s, &pool->sockets, link) {
		if (s->fd == fd)
			return s;
	}
	return NULL;
}

static void http_pool_act(struct http_pool *pool, curl_socket_t fd, int mask)
{
	CURLMcode code;
	int running;

	code = curl_multi_socket_action(pool->multi, fd, mask, &running);
	if (code != CURLM_OK)
		log_debug("http", "pool %s: %s", pool->name, curl_multi_strerror(code));
	loop_defer_schedule(pool->collect);
}

static void http_pool_on_socket_event(int events, void *arg)
{
	struct http_pool_socket *s = arg;
	int mask = 0;

	if (events & LOOP_READ)
		mask |= CURL_CSELECT_IN;
	if (events & LOOP_WRITE)
		mask |= CURL_CSELECT_OUT;
	http_pool_act(s->pool, s->fd, mask);
}

static void http_pool_on_timer(void *arg)
{
	http_pool_act(arg, CURL_SOCKET_TIMEOUT, 0);
}

static int http_pool_on_watch_request(
	CURL *easy UNUSED, curl_socket_t fd, int what, void *arg, void *socket_arg UNUSED)
{
	struct http_pool *pool = arg;
	struct http_pool_socket *s = socket_find(pool, fd);
	int events = 0;

	if (what == CURL_POLL_REMOVE) {
		if (s)
			socket_free(s);
		return 0;
	}
	if (what & CURL_POLL_IN)
		events |= LOOP_READ;
	if (what & CURL_POLL_OUT)
		events |= LOOP_WRITE;
	if (!s) {
		s = xcalloc(1, sizeof(*s));
		s->pool = pool;
		s->fd = fd;
		s->io = loop_io_new(pool->loop, fd, events, http_pool_on_socket_event, s);
		list_add_tail(&pool->sockets, &s->link);
	}
	loop_io_set(s->io, events);
	return 0;
}

static int http_pool_on_timer_request(CURLM *multi UNUSED, long ms, void *arg)
{
	struct http_pool *pool = arg;

	if (ms < 0)
		loop_timer_at(pool->timer, USEC_NEVER);
	else
		loop_timer_after(pool->timer, (usec_t)ms * USEC_PER_MSEC);
	return 0;
}

static curl_socket_t http_pool_on_open_socket(
	void *arg UNUSED, curlsocktype purpose UNUSED, struct curl_sockaddr *address)
{
	static const struct {
		int level, option, value;
	} options[] = {
		{SOL_SOCKET, SO_KEEPALIVE, 1},
		{IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S},
		{IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTVL_S},
		{IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_COUNT},
		{IPPROTO_TCP, TCP_USER_TIMEOUT, USER_TIMEOUT_MS},
		{IPPROTO_TCP, TCP_NODELAY, 1},
	};
	int fd = socket(address->family, address->socktype | SOCK_CLOEXEC | SOCK_NONBLOCK,
		address->protocol);

	if (fd < 0)
		return CURL_SOCKET_BAD;
	for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
		if (setsockopt(fd, options[i].level, options[i].option, &options[i].value,
			    sizeof(options[i].value)) < 0)
			log_debug("http", "cannot set socket option %d", options[i].option);
	}
	return fd;
}

static int http_pool_on_close_socket(void *arg, curl_socket_t fd)
{
	struct http_pool *pool = arg;
	struct http_pool_socket *s = socket_find(pool, fd);

	if (s)
		socket_free(s);
	close(fd);
	return 0;
}

DEFINE_CLEANUP(struct http_pool *, http_pool_free)

static int http_pool_new(struct http_pool **ret, struct loop *loop, const char *name,
	struct loop_defer *collect, struct err *err)
{
	CLEANUP(http_pool_freep) struct http_pool *pool = xcalloc(1, sizeof(*pool));

	list_init(&pool->link);
	list_init(&pool->sockets);
	pool->name = xstrdup(name);
	pool->loop = loop;
	pool->collect = collect;
	pool->timer = loop_timer_new(loop, "http", http_pool_on_timer, pool);
	pool->multi = curl_multi_init();
	if (!pool->multi ||
		curl_multi_setopt(pool->multi, CURLMOPT_SOCKETFUNCTION,
			http_pool_on_watch_request) != CURLM_OK ||
		curl_multi_setopt(pool->multi, CURLMOPT_SOCKETDATA, pool) != CURLM_OK ||
		curl_multi_setopt(pool->multi, CURLMOPT_TIMERFUNCTION,
			http_pool_on_timer_request) != CURLM_OK ||
		curl_multi_setopt(pool->multi, CURLMOPT_TIMERDATA, pool) != CURLM_OK ||
		curl_multi_setopt(pool->multi, CURLMOPT_MAXCONNECTS, CONNECTIONS_KEPT) !=
			CURLM_OK ||
		curl_multi_setopt(pool->multi, CURLMOPT_PIPELINING, CURLPIPE_NOTHING) != CURLM_OK)
		return err_set(err, -EIO, "cannot set up libcurl");
	*ret = TAKE(pool);
	return 0;
}

int http_pool_get(struct http_pool **ret, struct list *pools, struct loop *loop, const char *name,
	struct loop_defer *collect, struct err *err)
{
	struct http_pool *pool;
	int rc;

	list_foreach (pool, pools, link) {
		if (pool->retired)
			continue;
		if (text_eq(pool->name, name)) {
			*ret = pool;
			return 0;
		}
	}
	rc = http_pool_new(&pool, loop, name, collect, err);
	if (rc < 0)
		return rc;
	list_add_tail(pools, &pool->link);
	*ret = pool;
	return 0;
}

void http_pools_retire(struct list *pools)
{
	struct http_pool *pool, *tmp;

	list_foreach_safe (pool, tmp, pools, link) {
		pool->retired = true;
		if (!pool->requests)
			http_pool_free(pool);
	}
}

void http_pool_free(struct http_pool *pool)
{
	struct http_pool_socket *s, *tmp;

	if (!pool)
		return;
	list_del(&pool->link);
	if (pool->multi)
		curl_multi_cleanup(pool->multi);
	list_foreach_safe (s, tmp, &pool->sockets, link)
		socket_free(s);
	loop_timer_free(pool->timer);
	free(pool->name);
	free(pool);
}

int http_pool_add(struct http_pool *pool, CURL *easy, struct err *err)
{
	CURLMcode code;

	if (curl_easy_setopt(easy, CURLOPT_OPENSOCKETFUNCTION, http_pool_on_open_socket) !=
			CURLE_OK ||
		curl_easy_setopt(easy, CURLOPT_CLOSESOCKETFUNCTION, http_pool_on_close_socket) !=
			CURLE_OK ||
		curl_easy_setopt(easy, CURLOPT_CLOSESOCKETDATA, pool) != CURLE_OK)
		return err_set(err, -EIO, "cannot set libcurl's socket callback");
	code = curl_multi_add_handle(pool->multi, easy);
	if (code != CURLM_OK)
		return err_set(err, -EIO, "libcurl: %s", curl_multi_strerror(code));
	pool->requests++;
	return 0;
}

void http_pool_remove(struct http_pool *pool, CURL *easy)
{
	CURLMcode code = curl_multi_remove_handle(pool->multi, easy);

	if (code != CURLM_OK)
		log_debug("http", "pool %s: %s", pool->name, curl_multi_strerror(code));
	pool->requests--;
}

CURL *http_pool_next_done(struct http_pool *pool, CURLcode *ret_code)
{
	CURLMsg *message;
	int left;

	while ((message = curl_multi_info_read(pool->multi, &left))) {
		if (message->msg != CURLMSG_DONE)
			continue;
		*ret_code = message->data.result;
		return message->easy_handle;
	}
	return NULL;
}

/*
 * Asks this server's own web server and TFTP server what a node asks them, and sees whether confluent listens.
 */
#include "config.h"
#include "check/inspection.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "check/web_config.h"
#include "identity/address.h"
#include "identity/floating.h"
#include "io/http.h"
#include "io/loop.h"
#include "trust/cert.h"

#define WEB_TIMEOUT  (3 * USEC_PER_SEC)
#define WEB_UUID     "/confluent-public/site/confluent_uuid"
#define WEB_API	     "/confluent-api/"
#define TFTP_PORT    69
#define TFTP_WAIT_MS 1500
#define TABLE_MAX    ((size_t)16 << 20)

enum { TFTP_READ = 1, TFTP_DATA = 3 };

/* ---- UDP ---- */

/* A line of the kernel's table begins with "  7: 00000000:0043 00000000:0000". */
static bool udp_listens(int port)
{
	CLEANUP(buf_done) struct buf table = BUF_INIT(TABLE_MAX);
	CLEANUP(freep) char *wanted = xasprintf(":%04X 00000000", (unsigned)port);

	return (inspect_read(&table, "/proc/net/udp") == 0 && strstr(buf_cstr(&table), wanted)) ||
	       (inspect_read(&table, "/proc/net/udp6") == 0 && strstr(buf_cstr(&table), wanted));
}

/* 0: one of the addresses sends the file. -ENOENT: the server refuses it. Each file needs a socket of its own, because
 * an answer does not name the file. */
static int tftp_ask(const char *file, const struct address_list *addresses)
{
	static const char enough[] = "\0\5\0\0only a test";
	CLEANUP(freep) char *request = xasprintf("%c%c%s%coctet", 0, TFTP_READ, file, 0);
	const size_t size = 2 + strlen(file) + 1 + sizeof("octet");
	CLEANUP(closep) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct sockaddr_in peer = {.sin_family = AF_INET, .sin_port = htons(TFTP_PORT)};
	struct pollfd wait = {.fd = fd, .events = POLLIN};
	socklen_t len = sizeof(peer);
	unsigned asked = 0;
	int rc = -ETIMEDOUT;
	char answer[4];

	if (fd < 0)
		return -errno;
	for (size_t i = 0; i < addresses->n; i++) {
		if (inet_pton(AF_INET, addresses->at[i], &peer.sin_addr) == 1)
			asked += sendto(fd, request, size, 0, (struct sockaddr *)&peer, len) > 0;
	}
	if (!asked)
		return 0;
	for (; asked && poll(&wait, 1, TFTP_WAIT_MS) > 0; asked--) {
		if (recvfrom(fd, answer, sizeof(answer), 0, (struct sockaddr *)&peer, &len) < 2)
			continue;
		if (answer[1] == TFTP_DATA) {
			(void)sendto(fd, enough, sizeof(enough), 0, (struct sockaddr *)&peer, len);
			return 0;
		}
		rc = -ENOENT;
	}
	return rc;
}

/* A failure may take TFTP_WAIT_MS, so the first one ends the test. All have the same remedy. */
static void ports_try_tftp(struct inspection *in, const struct address_list *addresses)
{
	CLEANUP(json_freep) json *files = inspect_offered_files();
	const json *file;

	json_foreach (file, files) {
		const int rc = tftp_ask(json_name(file), addresses);

		if (rc == 0)
			continue;
		if (rc == -ENOENT)
			inspect_problem(in, "tftp", "the server refuses %s", json_name(file));
		else if (rc == -ETIMEDOUT)
			inspect_problem(in, "tftp", "no answer");
		else
			inspect_problem(in, "tftp", "cannot open a socket: %s", strerror(-rc));
		return;
	}
}

static void ports_try_udp(struct inspection *in, const struct address_list *addresses)
{
	static const int confluent[] = {67, 1900, 4011};

	for (size_t i = 0; i < ARRAY_SIZE(confluent); i++) {
		if (!udp_listens(confluent[i]))
			inspect_problem(in, "ports", "%d", confluent[i]);
	}
	if (udp_listens(TFTP_PORT))
		ports_try_tftp(in, addresses);
	else
		inspect_problem(in, "tftp", "nothing is listening on UDP port 69");
}

/* ---- the web server ---- */

struct web {
	struct inspection *in;
	struct loop *loop;
	struct http *http;
	struct http_tls tls;
	unsigned open;
	bool reached, answered;
	bool api_failed, uuid_failed; /* a problem names that path already */
	struct floating floating;
	const char *rejected;	  /* one of them at which the certificate was */
	struct cert *certificate; /* the first one that nodes would accept */
	struct err unreached;	  /* the error at the first address */
};

struct web_request {
	struct web *web;
	const char *address, *path;
};

static bool *web_path_failed(const struct web_request *r)
{
	return text_eq(r->path, WEB_API) ? &r->web->api_failed : &r->web->uuid_failed;
}

static void web_judge(const struct web_request *r, const struct http_response *response)
{
	struct inspection *in = r->web->in;
	bool api = text_eq(r->path, WEB_API), *failed = web_path_failed(r);

	if (*failed)
		return;
	if (response->status != (api ? 401 : 200))
		inspect_problem(in, "web", "%s returns status %d", r->path, response->status);
	else if (!api && !text_starts(response->body, json_text(json_at(in->report, "uuid"))))
		inspect_problem(in, "web", "%s has unexpected content", r->path);
	else
		return;
	*failed = true;
}

static void web_report_error(const struct web_request *r, const char *why)
{
	inspect_problem(r->web->in, "web", "%s: %s", r->path, why);
	*web_path_failed(r) = true;
}

/* A web server need not listen at every address, but where it does, its certificate has to fit. */
static void web_on_done(const struct http_response *response, void *arg)
{
	CLEANUP(freep) struct web_request *r = arg;
	struct web *w = r->web;

	if (response->status && response->n_certificates && !w->certificate)
		(void)cert_parse(&w->certificate, response->certificates[0], NULL);
	if (response->status)
		web_judge(r, response);
	else if (response->rc == -EPROTO && floating_has(&w->floating, r->address))
		w->rejected = r->address;
	else if (response->rc == -EPROTO && text_eq(r->path, WEB_UUID))
		inspect_problem(w->in, "certificate", "%s", r->address);
	else if (response->rc != -EPROTO && response->sent)
		web_report_error(r, response->why);
	else if (!*w->unreached.text)
		err_set(&w->unreached, 0, "%s", response->why);
	w->answered |= response->status != 0;
	w->reached |= response->status || response->sent || response->rc == -EPROTO;
	if (--w->open == 0)
		loop_stop(w->loop);
}

static void web_ask(struct web *w, const char *address, const char *path)
{
	bool six = strchr(address, ':');
	CLEANUP(freep)
	char *url = xasprintf("https://%s%s%s%s", six ? "[" : "", address, six ? "]" : "", path);
	struct web_request *r = xmemdup(&(struct web_request){w, address, path}, sizeof(*r));
	const struct http_options options = {.url = url,
		.timeout = WEB_TIMEOUT,
		.connect_timeout = WEB_TIMEOUT,
		.max_body = SITE_FILE_MAX,
		.certificates = true,
		.tls = &w->tls,
		.on_done = web_on_done,
		.arg = r};
	struct http_request *request;

	if (http_send(&request, w->http, &options, &w->unreached) == 0)
		w->open++;
	else
		free(r);
}

/* Writes the authorities that nodes trust to fd. False: there are none. */
static bool web_write_authorities(const struct inspection *in, int fd)
{
	CLEANUP(freep) char *path = file_join(in->files, SITE "/tls");
	CLEANUP(buf_done) struct buf pem = BUF_INIT(SITE_FILE_MAX);
	CLEANUP(closedirp) DIR *dir = opendir(path);
	const char *name;
	bool any = false;

	while ((name = inspect_next(dir))) {
		if (text_eq(strrchr(name, '.'), ".pem") &&
			inspect_read(&pem, "%s/%s", path, name) == 0)
			any |= dprintf(fd, "%s\n", buf_cstr(&pem)) > 1;
	}
	return any;
}

/* member.address may be a name. */
static void floating_check_member(struct inspection *in, const struct floating *floating)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	const char *own = json_text(json_get(in->order, "address"));
	struct addrinfo *found;
	char text[NI_MAXHOST];

	if (!floating->n || !own || getaddrinfo(own, NULL, &hints, &found) != 0)
		return;
	for (const struct addrinfo *ai = found; ai; ai = ai->ai_next) {
		if (getnameinfo(ai->ai_addr, ai->ai_addrlen, text, sizeof(text), NULL, 0,
			    NI_NUMERICHOST) == 0 &&
			floating_has(floating, text))
			inspect_problem(in, "address", "%s", text);
	}
	freeaddrinfo(found);
}

static void web_check_floating(const struct web *w)
{
	if (w->rejected && !w->certificate)
		inspect_problem(w->in, "certificate", "%s", w->rejected);
	for (size_t i = 0; w->certificate && i < w->floating.n; i++) {
		const char *address = w->floating.at[i];
		bool covered = false;

		for (size_t k = 0; k < w->certificate->name_count; k++)
			covered |= text_eq(w->certificate->names[k], address);
		if (!covered)
			inspect_problem(w->in, "floating", "%s", address);
	}
}

static void ports_try_web(struct inspection *in, const struct address_list *addresses)
{
	CLEANUP(closep) int fd = memfd_create("authorities", MFD_CLOEXEC);
	CLEANUP(freep) char *authorities = xasprintf("/proc/self/fd/%d", fd);
	struct web w = {.in = in, .tls.ca = authorities};

	floating_read_active(&w.floating);
	floating_check_member(in, &w.floating);
	if (fd < 0)
		err_errno(&w.unreached, -errno, "cannot run the test");
	else if (!web_write_authorities(in, fd))
		w.reached = true; /* the problem "initialize" says that */
	else if (loop_new(&w.loop, &w.unreached) == 0 &&
		 http_new(&w.http, w.loop, &w.unreached) == 0) {
		for (size_t i = 0; i < addresses->n; i++) {
			/* confluent leaves the link to the server's own BMC out of the certificate */
			if (text_starts(addresses->at[i], "169.254."))
				continue;
			web_ask(&w, addresses->at[i], WEB_UUID);
			web_ask(&w, addresses->at[i], WEB_API);
		}
	}
	if ((w.open && loop_run(w.loop, &w.unreached) < 0) || (!w.reached && *w.unreached.text))
		inspect_problem(in, "web", "%s", w.unreached.text);
	web_check_floating(&w);
	json_set_bool(in->report, "rejected", !w.answered && json_get(in->problems, "certificate"));
	cert_free(w.certificate);
	http_free(w.http);
	loop_free(w.loop);
}

/* A connection that takes time is no refusal: the server may be busy with a booting cluster. */
static bool web_refuses(const char *address)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
	const struct timeval timeout = {.tv_sec = 1};
	CLEANUP(closep) int fd = -1;
	struct addrinfo *ai;
	bool refuses;

	if (getaddrinfo(address, "443", &hints, &ai) != 0)
		return true;
	fd = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	refuses = fd >= 0 &&
		  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0 &&
		  connect(fd, ai->ai_addr, ai->ai_addrlen) < 0 && errno != EINPROGRESS;
	freeaddrinfo(ai);
	return refuses;
}

/* A request every few seconds would fill the web server's log, so this only connects. */
static void ports_connect_web(struct inspection *in, const struct address_list *addresses)
{
	for (size_t i = 0; i < addresses->n; i++) {
		if (!web_refuses(addresses->at[i]))
			return;
	}
	inspect_problem(in, "web", "nothing is listening on port 443");
}

void inspect_floating(struct inspection *in)
{
	json *list = json_set(in->report, "named", json_new_array());
	struct floating moved, named;
	bool floats = false;

	floating_read_active(&moved);
	web_config_read(&named, "");
	for (size_t i = 0; i < named.n; i++) {
		json_add_str(list, named.at[i]);
		floats |= floating_has(&moved, named.at[i]);
	}
	json_set_bool(in->report, "floats", floats);
	json_set_bool(in->report, "unheld", named.n && !(floats && floating_keepalived_runs()));
	if (floats || !moved.for_nodes)
		return;
	for (size_t i = 0; i < moved.n; i++)
		inspect_problem(in, "unnamed", "%s", moved.at[i]);
}

void inspect_ports(struct inspection *in, bool full)
{
	struct address_list addresses;

	address_list_init(&addresses, NULL, NULL, 0);
	if (full) {
		ports_try_udp(in, &addresses);
		ports_try_web(in, &addresses);
	} else {
		ports_connect_web(in, &addresses);
	}
	address_list_done(&addresses);
}

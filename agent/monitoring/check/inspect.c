#include "config.h"
#include "check/inspect.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <inttypes.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "base/textfile.h"
#include "base/usec.h"
#include "bridge/enabled.h"
#include "check/boot_image.h"
#include "check/resolver.h"
#include "check/web_config.h"
#include "conf/conf.h"
#include "follow/ssh_key.h"
#include "identity/address.h"
#include "identity/floating.h"
#include "io/clock.h"
#include "io/http.h"
#include "io/loop.h"
#include "status/boot_units.h"
#include "trust/cert.h"
#include "wire/json.h"

#define SITE	      "public/site"
#define SITE_FILE_MAX ((size_t)1 << 20)

struct inspection {
	const json *order;
	const char *name, *files, *etc;
	usec_t until; /* long work ends then, so that there is a report */
	json *report, *problems;
};

DEFINE_CLEANUP(DIR *, closedir)

#define ORDER_MAX   ((size_t)16 << 20)
#define REPORT_MAX  ((size_t)16 << 20)
#define PROBLEM_MAX 240
#define MORE	    ", and more"

/* ---- keys ---- */

/*
 * What `osdeploy initialize` makes on each member: keys in confluent's own folder, and their public halves in public/site.
 */

#define KEY_MAX ((size_t)64 << 10)

static const struct published {
	const char *own, *folder, *suffix;
	bool optional;
} published[] = {
	/* a site may put a certificate authority of its own there instead */
	{"tls/cacert.pem", "tls", "pem", true},
	{"ssh/ca.pub", "ssh", "ca", false},
	{"ssh/automation.pub", "ssh", "automationpubkey", true},
};

/* Adds an item to the list of that problem, which keeps the first few. */
static PRINTF_LIKE(3, 4) void inspect_problem(
	struct inspection *in, const char *problem, const char *fmt, ...)
{
	const char *before = json_text(json_get(in->problems, problem));
	CLEANUP(freep) char *item = NULL;
	CLEANUP(freep) char *all = NULL;
	va_list ap;

	if (before && strstr(before, MORE))
		return;
	va_start(ap, fmt);
	item = xvasprintf(fmt, ap);
	va_end(ap);
	for (size_t i = 0, left = strlen(item), len; left; i += len, left -= len) {
		len = text_char_len(item + i, left);
		if (!len || !text_char_printable(item + i, len)) {
			len = MAX(len, 1);
			memset(item + i, '?', len);
		}
	}
	if (!before) {
		json_set_str(in->problems, problem, item);
		return;
	}
	all = strlen(before) + strlen(item) > PROBLEM_MAX ? xasprintf("%s" MORE, before)
							  : xasprintf("%s, %s", before, item);
	json_replace_str(in->problems, problem, all);
}

/* Replaces the contents of b by those of a regular file. */
static PRINTF_LIKE(2, 3) int inspect_read(struct buf *b, const char *fmt, ...)
{
	CLEANUP(freep) char *path = NULL;
	struct stat st;
	va_list ap;
	int fd, rc;

	va_start(ap, fmt);
	path = xvasprintf(fmt, ap);
	va_end(ap);
	buf_reset(b);
	fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOTDIR ? -ENOENT : -errno;
	rc = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? file_read_fd(fd, path, b, NULL) : -ENOENT;
	close(fd);
	return rc == -EMSGSIZE ? -EFBIG : rc;
}

static void keys_compare(struct inspection *in, const struct published *p)
{
	CLEANUP(buf_done) struct buf own = BUF_INIT(KEY_MAX);
	CLEANUP(buf_done) struct buf public = BUF_INIT(KEY_MAX);
	CLEANUP(freep) char *name = xasprintf(SITE "/%s/%s.%s", p->folder, in->name, p->suffix);
	int own_rc = inspect_read(&own, "%s/%s", in->etc, p->own);
	int rc = inspect_read(&public, "%s/%s", in->files, name);

	if (own_rc == -ENOENT && !p->optional)
		inspect_problem(in, "initialize", "%s/%s", in->etc, p->own);
	else if (rc == -ENOENT && own_rc != -ENOENT)
		inspect_problem(in, "initialize", "%s", name);
	else if (rc == 0 && own_rc == 0 && !text_eq(buf_cstr(&own), buf_cstr(&public)))
		inspect_problem(in, "published", "%s", name);
}

/* The next name in a folder; NULL at its end, and for a NULL folder. */
static const char *inspect_next(DIR *folder)
{
	const struct dirent *entry;

	do {
		errno = 0;
		entry = folder ? readdir(folder) : NULL;
		/* an NFS client renames a deleted file to .nfs… while it is open */
	} while (entry && (text_eq(entry->d_name, ".") || text_eq(entry->d_name, "..") ||
				  text_starts(entry->d_name, ".nfs")));
	return entry ? entry->d_name : NULL;
}

static bool keys_have_authority(const struct inspection *in)
{
	CLEANUP(freep) char *path = file_join(in->files, SITE "/tls");
	CLEANUP(closedirp) DIR *dir = opendir(path);
	const char *name;

	while ((name = inspect_next(dir))) {
		if (text_eq(strrchr(name, '.'), ".pem"))
			return true;
	}
	return false;
}

static uint64_t inspect_checksum(uint64_t seed, const void *data, size_t len)
{
	return hash_bytes(&(struct hash_key){.k0 = seed}, data, len);
}

static void inspect_set_checksum(
	json *object, const char *name, const char *prefix, uint64_t checksum)
{
	CLEANUP(freep) char *text = xasprintf("%s%016" PRIx64, prefix, checksum);

	json_set_str(object, name, text);
}

/* Opening a key takes a tenth of a second, so the report names what has opened, for the next order. */
static void keys_open(struct inspection *in, const char *name, json *opened)
{
	CLEANUP(buf_wipe) struct buf key = BUF_INIT(KEY_MAX);
	CLEANUP(buf_wipe) struct buf master = BUF_INIT(KEY_MAX);
	CLEANUP(freep) char *path = xasprintf("%s/ssh/%s", in->etc, name);
	const char *keys = json_text(json_get(in->order, "keys"));
	struct stat file, folder;
	int rc = inspect_read(&key, "%s", path);

	if (rc == -ENOENT && text_eq(name, "ca"))
		inspect_problem(in, "initialize", "%s", path);
	if (rc == -ENOENT || stat(path, &file) < 0 || stat(in->etc, &folder) < 0)
		return;
	if (file.st_uid != folder.st_uid || (file.st_mode & 0477) != 0400) {
		inspect_problem(in, "ssh_mode", "%s", path);
		return;
	}
	/* only a confluent that follows the agent has a lasting master key */
	if (!keys || inspect_read(&master, "%s/" BRIDGE_MASTER_KEY_FILE, keys) < 0)
		return;
	inspect_set_checksum(opened, name, "",
		inspect_checksum(inspect_checksum(0, buf_cstr(&master), master.len), buf_cstr(&key),
			key.len));
	if (json_equal(json_get(opened, name), json_get(json_get(in->order, "opened"), name)))
		return;
	rc = ssh_key_open(path, buf_cstr(&master));
	if (rc == -EKEYREJECTED)
		inspect_problem(in, "ssh_key", "%s", path);
	else if (rc < 0)
		inspect_problem(in, "unreadable", "%s: " SSH_KEYGEN ": %s", path, strerror(-rc));
	if (rc < 0)
		json_remove(opened, name);
}

static void inspect_keys(struct inspection *in)
{
	json *opened = json_set(in->report, "opened", json_new_object());

	if (json_get(in->problems, "unreadable"))
		return;
	if (!json_at(in->report, "uuid"))
		inspect_problem(in, "initialize", SITE "/confluent_uuid");
	keys_open(in, "ca", opened);
	keys_open(in, "automation", opened);
	for (size_t i = 0; i < ARRAY_SIZE(published); i++)
		keys_compare(in, &published[i]);
	if (!json_get(in->problems, "initialize") && !keys_have_authority(in))
		inspect_problem(in, "initialize", SITE "/tls/%s.pem", in->name);
}

/* ---- ports ---- */

/*
 * Asks this server's own web server and TFTP server what a node asks them, and sees whether confluent listens.
 */

#define WEB_TIMEOUT  (3 * USEC_PER_SEC)
#define WEB_UUID     "/confluent-public/site/confluent_uuid"
#define WEB_API	     "/confluent-api/"
#define TFTP_PORT    69
#define TFTP_FILE    "confluent/x86_64/ipxe.efi"
#define TFTP_WAIT_MS 1500
#define TABLE_MAX    ((size_t)16 << 20)

enum { TFTP_DATA = 3 };

/* ---- UDP ---- */

/* A line of the kernel's table begins with "  7: 00000000:0043 00000000:0000". */
static bool udp_listens(int port)
{
	CLEANUP(buf_done) struct buf table = BUF_INIT(TABLE_MAX);
	CLEANUP(freep) char *wanted = xasprintf(":%04X 00000000", (unsigned)port);

	return (inspect_read(&table, "/proc/net/udp") == 0 && strstr(buf_cstr(&table), wanted)) ||
	       (inspect_read(&table, "/proc/net/udp6") == 0 && strstr(buf_cstr(&table), wanted));
}

/* NULL: one of the addresses sends the file. */
static const char *tftp_ask(int fd, const struct address_list *addresses)
{
	static const char request[] = "\0\1" TFTP_FILE "\0octet", enough[] = "\0\5\0\0only a test";
	struct sockaddr_in peer = {.sin_family = AF_INET, .sin_port = htons(TFTP_PORT)};
	struct pollfd wait = {.fd = fd, .events = POLLIN};
	const char *why = "no answer";
	socklen_t len = sizeof(peer);
	unsigned asked = 0;
	char answer[4];

	for (size_t i = 0; i < addresses->n; i++) {
		if (inet_pton(AF_INET, addresses->at[i], &peer.sin_addr) == 1)
			asked += sendto(fd, request, sizeof(request), 0, (struct sockaddr *)&peer,
					 len) > 0;
	}
	if (!asked)
		return NULL;
	for (; asked && poll(&wait, 1, TFTP_WAIT_MS) > 0; asked--) {
		if (recvfrom(fd, answer, sizeof(answer), 0, (struct sockaddr *)&peer, &len) < 2)
			continue;
		if (answer[1] == TFTP_DATA) {
			(void)sendto(fd, enough, sizeof(enough), 0, (struct sockaddr *)&peer, len);
			return NULL;
		}
		why = "the server refuses " TFTP_FILE;
	}
	return why;
}

static void ports_try_udp(struct inspection *in, const struct address_list *addresses)
{
	static const int confluent[] = {67, 1900, 4011};
	CLEANUP(closep) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	const char *why = "nothing is listening on UDP port 69";

	for (size_t i = 0; i < ARRAY_SIZE(confluent); i++) {
		if (!udp_listens(confluent[i]))
			inspect_problem(in, "ports", "%d", confluent[i]);
	}
	if (udp_listens(TFTP_PORT))
		why = fd < 0 ? "cannot open a socket" : tftp_ask(fd, addresses);
	if (why)
		inspect_problem(in, "tftp", "%s", why);
}

/* ---- the web server ---- */

struct web {
	struct inspection *in;
	struct loop *loop;
	struct http *http;
	struct http_tls tls;
	unsigned open;
	bool reached;
	struct floating floating;
	const char *rejected;	  /* one of them at which the certificate was */
	struct cert *certificate; /* the first one that nodes would accept */
	struct err unreached;	  /* the error at the first address */
};

struct web_request {
	struct web *web;
	const char *address, *path;
};

static void web_judge(const struct web_request *r, const struct http_response *response)
{
	struct inspection *in = r->web->in;
	bool api = text_eq(r->path, WEB_API);
	const char *before = json_text(json_get(in->problems, "web"));

	if (before && strstr(before, r->path))
		return;
	if (response->status != (api ? 401 : 200))
		inspect_problem(in, "web", "%s returns status %d", r->path, response->status);
	else if (!api && !text_starts(response->body, json_text(json_at(in->report, "uuid"))))
		inspect_problem(in, "web", "%s has unexpected content", r->path);
}

/* A web server need not listen at every address, but where it does, its certificate has to fit. */
static void web_on_done(const struct http_response *response, void *arg)
{
	CLEANUP(freep) struct web_request *r = arg;
	struct web *w = r->web;

	if (response->status && response->n_certificates && !w->certificate)
		(void)!cert_parse(&w->certificate, response->certificates[0], NULL);
	if (response->status)
		web_judge(r, response);
	else if (response->rc == -EPROTO && floating_has(&w->floating, r->address))
		w->rejected = r->address;
	else if (response->rc == -EPROTO && text_eq(r->path, WEB_UUID))
		inspect_problem(w->in, "certificate", "%s", r->address);
	else if (response->rc != -EPROTO && response->sent)
		inspect_problem(w->in, "web", "%s: %s", r->path, response->why);
	else if (!*w->unreached.text)
		err_set(&w->unreached, 0, "%s", response->why);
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

/* With the recipe of release 0.7.0, confluent itself names the floating address. */
static void inspect_floating(struct inspection *in)
{
	CLEANUP(address_survey_freep) struct address_survey *kernel = address_survey_new();
	json *list = json_set(in->report, "named", json_new_array());
	struct floating moved, named;
	bool floats = false;

	floating_read_active(&moved);
	web_config_read(&named, "/etc");
	for (size_t i = 0; i < named.n; i++) {
		json_add_str(list, named.at[i]);
		floats |= floating_has(&moved, named.at[i]);
	}
	json_set_bool(in->report, "floats", floats);
	if (floats || moved.script == FLOATING_SCRIPT_OTHER ||
		address_survey_only_floats(kernel, &moved))
		return;
	for (size_t i = 0; i < moved.n; i++)
		inspect_problem(in, "unnamed", "%s", moved.at[i]);
}

static void inspect_ports(struct inspection *in, bool full)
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

/* ---- the site ---- */

/*
 * public/site has what nodes trust: the UUID of the site, and the certificates and keys of all members. Nodes get it as
 * the archive initramfs.cpio, of which each profile's boot.img has a copy.
 */

#define ARCHIVE	    "initramfs.cpio"
#define ARCHIVE_MAX ((size_t)32 << 20)
/* The format "newc": a magic number, then 13 fields of 8 hexadecimal digits. */
#define CPIO_MAGIC	  "070701"
#define CPIO_HEADER	  110
#define CPIO_FILE_SIZE_AT 54
#define CPIO_NAME_SIZE_AT 94
#define PROFILES_MAX	  4096

struct site {
	struct inspection *in;
	struct buf archive;
	bool packed; /* the archive was read */
	uint64_t checksum;
};

static bool cpio_field(const char *at, uint64_t *ret)
{
	char digits[9] = "";

	for (int i = 0; i < 8; i++)
		digits[i] = text_lower(at[i]);
	return num_hex(digits, ret) == 0;
}

struct cpio_entry {
	const char *name, *data;
	uint64_t size;
	uint64_t next; /* the offset of the following entry; 0 at first */
};

/* Advances to the next entry. False: the archive ends, or is damaged. */
static bool cpio_next(const struct buf *archive, struct cpio_entry *entry)
{
	uint64_t at = entry->next, name_size;
	const char *header;

	if (at + CPIO_HEADER > archive->len)
		return false;
	header = archive->data + at;
	if (!text_starts(header, CPIO_MAGIC) ||
		!cpio_field(header + CPIO_FILE_SIZE_AT, &entry->size) ||
		!cpio_field(header + CPIO_NAME_SIZE_AT, &name_size))
		return false;
	at = (at + CPIO_HEADER + name_size + 3) / 4 * 4;
	if (at + entry->size > archive->len)
		return false;
	entry->name = header + CPIO_HEADER;
	entry->data = archive->data + at;
	entry->next = (at + entry->size + 3) / 4 * 4;
	return true;
}

static bool cpio_has(const struct buf *archive, const char *name, const char *data, size_t size)
{
	struct cpio_entry entry = {0};

	while (cpio_next(archive, &entry)) {
		if (text_eq(entry.name, name))
			return entry.size == size && memcmp(entry.data, data, size) == 0;
	}
	return false;
}

/* Distinguishes a server's TLS authority from one that the site has added. */
static bool site_is_server_authority(const struct site *s, const char *owner, const char *pem)
{
	static const char subject[] = "Confluent TLS Certificate authority";
	CLEANUP(freep) char *ssh = xasprintf("%s/" SITE "/ssh/%s.ca", s->in->files, owner);
	CLEANUP(buf_done) struct buf der = BUF_INIT(SITE_FILE_MAX);

	if (file_exists(ssh))
		return true;
	return cert_der(pem, &der, NULL) == 0 &&
	       memmem(der.data, der.len, subject, strlen(subject));
}

/* True if nodes trust this file, FOLDER/OWNER.KIND, and its owner is neither a member nor the site itself. */
static bool site_is_nonmember_key(const struct site *s, const char *name, const char *contents)
{
	const json *members = json_get(s->in->order, "members"), *it;
	bool tls = fnmatch("tls/*.pem", name, FNM_PATHNAME | FNM_PERIOD) == 0;
	bool ssh = fnmatch("ssh/*.ca", name, FNM_PATHNAME | FNM_PERIOD) == 0 ||
		   fnmatch("ssh/*.*pubkey", name, FNM_PATHNAME | FNM_PERIOD) == 0;
	CLEANUP(freep) char *owner = NULL;
	const char *file;

	if (!members || (!tls && !ssh))
		return false;
	file = strchr(name, '/') + 1;
	if (text_starts(file, "site."))
		return false;
	owner = xstrndup(file, (size_t)(strrchr(file, '.') - file));
	json_foreach (it, members) {
		if (text_eq(json_text(it), owner))
			return false;
	}
	return ssh || site_is_server_authority(s, owner, contents);
}

/* A key that was removed from its folder reaches nodes until the archive is packed again. */
static void site_find_removed_keys(const struct site *s)
{
	struct cpio_entry entry = {0};
	char shown[TEXT_PRINTABLE_MAX];

	while (cpio_next(&s->archive, &entry)) {
		CLEANUP(freep) char *path = xasprintf("%s/" SITE "/%s", s->in->files, entry.name);
		CLEANUP(freep) char *contents = xstrndup(entry.data, entry.size);

		if (site_is_nonmember_key(s, entry.name, contents) && !file_exists(path))
			inspect_problem(s->in, "nonmembers", "%s in " ARCHIVE,
				text_printable(entry.name, strlen(entry.name), shown));
	}
}

/* Replaces the contents of b. The archive has a link as the text of its target. */
static int site_read(const struct site *s, const char *name, struct buf *b)
{
	CLEANUP(freep) char *path = xasprintf("%s/" SITE "/%s", s->in->files, name);
	char target[4096];
	ssize_t len = readlink(path, target, sizeof(target));

	buf_reset(b);
	return len >= 0 ? buf_add(b, target, (size_t)len) : inspect_read(b, "%s", path);
}

static void site_add_file(struct site *s, const char *name)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(SITE_FILE_MAX);
	int rc = site_read(s, name, &b);

	if (rc < 0 && rc != -ENOENT)
		inspect_problem(s->in, "unreadable", SITE "/%s: %s", name, strerror(-rc));
	if (rc < 0)
		return;
	s->checksum +=
		inspect_checksum(inspect_checksum(0, name, strlen(name)), buf_cstr(&b), b.len);
	if (s->packed && !cpio_has(&s->archive, name, buf_cstr(&b), b.len))
		inspect_problem(s->in, "archive", "%s", name);
	if (site_is_nonmember_key(s, name, buf_cstr(&b)))
		inspect_problem(s->in, "nonmembers", "%s", name);
}

static void site_add_folder(struct site *s, const char *folder)
{
	CLEANUP(freep) char *path = xasprintf("%s/" SITE "/%s", s->in->files, folder);
	CLEANUP(closedirp) DIR *dir = opendir(path);
	const char *name;

	while ((name = inspect_next(dir))) {
		CLEANUP(freep) char *file = file_join(folder, name);

		site_add_file(s, file);
	}
}

static bool profile_has(DIR *profiles, const char *profile, const char *file, struct stat *ret)
{
	CLEANUP(freep) char *path = file_join(profile, file);

	return fstatat(dirfd(profiles), path, ret, 0) == 0;
}

/* True: each file of `part` is in `whole`, too. */
static bool cpio_includes(const struct buf *whole, const struct buf *part)
{
	struct cpio_entry entry = {0};

	while (cpio_next(part, &entry)) {
		if (!cpio_has(whole, entry.name, entry.data, entry.size))
			return false;
	}
	return true;
}

/* An archive that was packed again or copied has a new time, but may have the same keys. */
static bool profile_has_current_keys(const char *profiles, const char *profile)
{
	CLEANUP(buf_done) struct buf current = BUF_INIT(ARCHIVE_MAX);
	CLEANUP(buf_done) struct buf copy = BUF_INIT(ARCHIVE_MAX);
	CLEANUP(freep) char *path = xasprintf("%s/%s/boot.img", profiles, profile);
	int rc, fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

	if (fd < 0)
		return false;
	rc = boot_image_read_archive(fd, &copy);
	close(fd);
	if (rc == 0)
		rc = inspect_read(&current, "%s/%s/boot/initramfs/site.cpio", profiles, profile);
	return rc == 0 && cpio_includes(&copy, &current) && cpio_includes(&current, &copy);
}

/* True: the kernel's arguments make an image copy itself to the disk. imgutil also mentions the word in a comment. */
static bool profile_clones(const char *profiles, const char *profile)
{
	CLEANUP(buf_done) struct buf yaml = BUF_INIT(SITE_FILE_MAX);

	if (inspect_read(&yaml, "%s/%s/profile.yaml", profiles, profile) < 0 ||
		textfile_decode(&yaml, "profile.yaml", NULL) < 0)
		return false;
	for (char *rest = yaml.data; rest;) {
		const char *line = strsep(&rest, "\n");
		const char *word = strstr(line, "installtodisk");

		if (word && word < strchrnul(line, '#'))
			return true;
	}
	return false;
}

/* True: its nodes stay pending, and never report an installation. imgutil and CoreOS have a root image;
 * Genesis has only its script. */
static bool profile_is_diskless(DIR *dir, const char *profiles, const char *profile)
{
	static const char *const marks[] = {"rootimg.sfs", "rootfs.img"};
	struct stat st;

	for (size_t i = 0; i < ARRAY_SIZE(marks); i++) {
		if (profile_has(dir, profile, marks[i], &st))
			return !profile_clones(profiles, profile);
	}
	return profile_has(dir, profile, "scripts/onboot.sh", &st) &&
	       !profile_has(dir, profile, "scripts/post.sh", &st);
}

/* Returns the number of profiles. */
static unsigned site_add_profiles(struct inspection *in)
{
	CLEANUP(freep) char *path = file_join(in->files, "public/os");
	CLEANUP(closedirp) DIR *dir = opendir(path);
	json *ipxe = json_set(in->report, "ipxe", json_new_array());
	json *images = json_set(in->report, "image", json_new_array());
	json *diskless = json_set(in->report, "diskless", json_new_object());
	char shown[TEXT_PRINTABLE_MAX];
	struct stat image, archive;
	const char *name;
	unsigned n = 0;

	for (; n < PROFILES_MAX && (name = inspect_next(dir)); n++) {
		text_printable(name, strlen(name), shown);
		if (profile_is_diskless(dir, path, name))
			json_set_bool(diskless, shown, true);
		if (profile_has(dir, name, "boot.ipxe", &image))
			json_add_str(ipxe, shown);
		if (!profile_has(dir, name, "boot.img", &image))
			continue;
		json_add_str(images, shown);
		/* site.cpio is a link to the archive, in the profiles that use it */
		if (profile_has(dir, name, "boot/initramfs/site.cpio", &archive) &&
			image.st_mtime < archive.st_mtime && !profile_has_current_keys(path, name))
			inspect_problem(in, "images", "%s", name);
	}
	return n;
}

static void inspect_site(struct inspection *in)
{
	CLEANUP(buf_done) struct buf uuid = BUF_INIT(SITE_FILE_MAX);
	struct site s = {.in = in, .archive = BUF_INIT(ARCHIVE_MAX)};
	int rc = inspect_read(&uuid, "%s/" SITE "/confluent_uuid", in->files);
	char shown[TEXT_PRINTABLE_MAX];
	size_t len = uuid.len;
	const char *text = text_trim(buf_cstr(&uuid), &len);

	json_set_bool(in->report, "folder", file_exists(in->files));
	json_set_bool(in->report, "deploys", site_add_profiles(in) > 0 || rc == 0);
	if (rc < 0 && rc != -ENOENT)
		inspect_problem(in, "unreadable", SITE "/confluent_uuid: %s", strerror(-rc));
	if (rc < 0)
		return;
	json_set_str(in->report, "uuid", text_printable(text, len, shown));
	rc = inspect_read(&s.archive, "%s/" SITE "/" ARCHIVE, in->files);
	s.packed = rc == 0 || rc == -ENOENT;
	if (!s.packed)
		inspect_problem(in, "unreadable", SITE "/" ARCHIVE ": %s", strerror(-rc));
	site_add_file(&s, "confluent_uuid");
	site_add_folder(&s, "ssh");
	site_add_folder(&s, "tls");
	site_find_removed_keys(&s);
	inspect_set_checksum(in->report, "site", "", s.checksum);
	buf_done(&s.archive);
}

/* ---- checksums ---- */

/*
 * Checksums of files and folders. That of a folder is the sum over its entries, so their order does not count; nor do
 * times and owners. The walk begins at the top and goes only where a wanted folder is, so a path from another member is
 * compared, but never opened.
 */

/* A larger file is read in SAMPLES places, which include its beginning and its end. */
#define WHOLE_MAX  ((off_t)1 << 20)
#define SAMPLES	   16
#define SAMPLE	   4096
#define PATH_LIMIT 2048
#define DEPTH_MAX  64

/* Members need not agree on these: the home folder of the user confluent, and what one member makes for one request. */
static const char *const ignored[] = {".*", "lost+found", "client_assets", "private/identity_*"};
/* A distribution has gigabytes of these, and their names have their versions: only the size counts. */
static const char *const packages[] = {".rpm", ".deb", ".udeb"};

struct walk {
	struct inspection *in;
	const json *wanted;
	json *listings;
	int64_t entries; /* that may still be listed */
	struct buf path;
	unsigned depth;
	bool late;
};

static int walk_folder(struct walk *w, int fd, bool needed, uint64_t *ret);

static int path_add(struct buf *path, const char *name)
{
	int rc = path->len ? buf_str(path, "/") : 0;

	for (size_t left = strlen(name), len; left && rc == 0; name += len, left -= len) {
		len = text_char_len(name, left);
		if (len && *name != '%' && text_char_printable(name, len)) {
			rc = buf_add(path, name, len);
		} else {
			rc = buf_printf(path, "%%%02X", (unsigned char)*name);
			len = 1;
		}
	}
	return rc < 0 ? -ENAMETOOLONG : 0;
}

static bool walk_ignores(const struct walk *w)
{
	for (size_t i = 0; i < ARRAY_SIZE(ignored) && w->depth <= 2; i++) {
		if (fnmatch(ignored[i], buf_cstr(&w->path), FNM_PATHNAME) == 0)
			return true;
	}
	return false;
}

/* True: this folder is wanted or, with `below`, one below it. */
static bool walk_wants(const struct walk *w, bool below)
{
	const json *it;

	json_foreach (it, w->wanted) {
		const char *rest =
			json_text(it) ? text_after(json_text(it), buf_cstr(&w->path)) : NULL;

		if (rest && (!*rest || (below && *rest == '/')))
			return true;
	}
	return false;
}

static int checksum_range(int fd, off_t at, size_t len, uint64_t *checksum)
{
	static char piece[WHOLE_MAX];
	size_t done = 0;
	ssize_t n = 0;

	while (done < len && (n = pread(fd, piece + done, len - done, at + (off_t)done)) > 0)
		done += (size_t)n;
	*checksum = inspect_checksum(*checksum, piece, done);
	return n < 0 ? -errno : 0;
}

static int checksum_file(int folder, const char *name, off_t size, uint64_t *ret)
{
	int fd, rc = 0;

	*ret = (uint64_t)size;
	for (size_t i = 0; i < ARRAY_SIZE(packages); i++) {
		if (text_eq(strrchr(name, '.'), packages[i]))
			return 0;
	}
	fd = openat(folder, name, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (size <= WHOLE_MAX) {
		rc = checksum_range(fd, 0, (size_t)size, ret);
	} else {
		(void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
		for (off_t i = 0; i < SAMPLES && rc == 0; i++)
			rc = checksum_range(fd,
				i ? (size - SAMPLE) - (size - SAMPLE) / (SAMPLES - 1) * (i - 1) : 0,
				SAMPLE, ret);
	}
	close(fd);
	return rc;
}

/* Sets the letter and the checksum of the entry at w->path. needed: else it only leads to a wanted folder. */
static int walk_entry(
	struct walk *w, int folder, const char *name, bool needed, char *letter, uint64_t *ret)
{
	char target[4096];
	struct stat st;
	ssize_t len;

	/* a folder at the top may be a link to another disk */
	if (!(w->depth == 1 && fstatat(folder, name, &st, 0) == 0 && S_ISDIR(st.st_mode)) &&
		fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return -errno;
	if (S_ISDIR(st.st_mode)) {
		int fd = openat(folder, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

		*letter = 'd';
		return fd < 0 ? -errno : walk_folder(w, fd, needed, ret);
	}
	*letter = S_ISREG(st.st_mode) ? 'f' : S_ISLNK(st.st_mode) ? 'l' : 'o';
	if (*letter == 'f')
		return checksum_file(folder, name, st.st_size, ret);
	len = *letter == 'l' ? readlinkat(folder, name, target, sizeof(target)) : 0;
	if (len < 0)
		return -errno;
	*ret = len ? inspect_checksum(0, target, (size_t)len) : 0;
	return 0;
}

/* Returns the entry's part in the checksum of its folder. listing may be NULL. */
static uint64_t walk_add(struct walk *w, int folder, const char *name, bool needed, json *listing)
{
	size_t parent = w->path.len;
	char letter[2] = "";
	uint64_t checksum = 0;
	int rc = path_add(&w->path, name);

	if (rc == 0 && (walk_ignores(w) || (!needed && !walk_wants(w, true))))
		rc = -ENOENT;
	if (rc == 0)
		rc = walk_entry(w, folder, name, needed, letter, &checksum);
	/* it may exist only for the ignored folders in it */
	if (rc == 0 && checksum == 0 && text_eq(buf_cstr(&w->path), "private"))
		rc = -ENOENT;
	if (rc < 0 && rc != -ENOENT)
		inspect_problem(w->in, rc == -EACCES ? "denied" : "unreadable", "%s: %s",
			buf_cstr(&w->path), strerror(-rc));
	if (listing && rc != -ENOENT && w->path.len > parent && w->entries-- > 0) {
		const char *shown = w->path.data + parent + (parent > 0);

		if (rc < 0)
			json_set_str(listing, shown, INSPECT_UNREADABLE);
		else
			inspect_set_checksum(listing, shown, letter, checksum);
	}
	buf_cut(&w->path, parent);
	if (rc == -ENOENT)
		return 0;
	return inspect_checksum(rc < 0 ? 0 : checksum + (uint64_t)*letter, name, strlen(name));
}

/* Takes fd. */
static int walk_folder(struct walk *w, int fd, bool needed, uint64_t *ret)
{
	CLEANUP(closedirp) DIR *dir = w->depth < DEPTH_MAX ? fdopendir(fd) : NULL;
	CLEANUP(json_freep) json *listing = walk_wants(w, false) ? json_new_object() : NULL;
	const char *name;
	int rc;

	if (!dir) {
		close(fd);
		return -ELOOP;
	}
	*ret = 0;
	w->depth++;
	while ((name = inspect_next(dir)) && !(w->late = clock_boot() > w->in->until))
		*ret += walk_add(w, fd, name, needed || listing, listing);
	rc = name ? 0 : -errno;
	w->depth--;
	if (listing && rc == 0 && w->entries >= 0)
		json_set(w->listings, buf_cstr(&w->path), TAKE(listing));
	else if (listing)
		w->entries += (int64_t)json_count(listing) - MIN(w->entries, 0);
	return rc;
}

static void inspect_tree(struct inspection *in)
{
	CLEANUP(json_freep) json *listings = json_new_object();
	struct walk w = {.in = in,
		.wanted = json_at(in->order, "folders"),
		.listings = listings,
		.path = BUF_INIT(PATH_LIMIT)};
	int fd = open(in->files, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	uint64_t checksum;
	int rc = fd < 0 ? -errno : 0;

	if (json_i64(in->order, "entries", &w.entries, NULL) < 0)
		w.entries = 0;
	if (rc == 0)
		rc = walk_folder(&w, fd, false, &checksum);
	if (rc == -ENOENT)
		json_set(listings, "", json_new_object());
	else if (rc < 0 && !json_get(in->problems, "unreadable"))
		inspect_problem(in, "unreadable", "%s", strerror(-rc));
	if (w.late)
		inspect_problem(in, "late", "there is too much to read");
	else
		json_set(in->report, "listings", TAKE(listings));
	buf_done(&w.path);
}

/* ---- the report ---- */

/* Confluent 4 brings its own pyghmi, so its version stands for both. The folders are in Python's order. */
static void inspect_pyghmi(struct inspection *in)
{
	static const char pattern[] = "{/opt/confluent/lib/python,{/usr/local,/usr}/lib/python3*/"
				      "{site,dist}-packages}/pyghmi-[0-9]*-info";
	glob_t found = {0};

	if (glob(pattern, GLOB_BRACE, NULL, &found) == 0) {
		const char *version = strrchr(found.gl_pathv[0], '/') + strlen("/pyghmi-");
		char shown[TEXT_PRINTABLE_MAX];
		size_t len = strcspn(version, "-");

		/* pyghmi-1.5.34.egg-info, pyghmi-1.6.2.dist-info, pyghmi-1.5.70-py3.9.egg-info */
		if (text_eq(version + len, "-info") && memrchr(version, '.', len))
			len = (size_t)((const char *)memrchr(version, '.', len) - version);
		json_set_str(in->report, "pyghmi", text_printable(version, len, shown));
	}
	globfree(&found);
}

/* A login shell is not started to find that out: it would run whatever the profiles contain. */
static void inspect_path(struct inspection *in)
{
	if (file_exists("/opt/confluent/bin/collective") &&
		file_exists("/etc/profile.d/confluent_env.sh") &&
		!file_exists("/etc/profile.d/zz-collective.sh"))
		inspect_problem(in, "path", "%s", SYSCONFDIR "/profile.d/zz-collective.sh");
}

static bool order_has(const struct inspection *in, const char *flag)
{
	bool value = false;

	return json_as_bool(json_get(in->order, flag), &value) && value;
}

static void inspect_units(struct inspection *in)
{
	const char *keys = json_text(json_get(in->order, "keys"));
	struct boot_units units;

	if (!keys)
		return;
	boot_units_check(keys, order_has(in, "builtin"), &units);
	if (*units.disabled)
		inspect_problem(in, "disabled", "%s", units.disabled);
	if (*units.masked)
		inspect_problem(in, "masked", "%s", units.masked);
}

static void inspect_all(struct inspection *in)
{
	bool full = order_has(in, "full"), lists = json_at(in->order, "folders");

	if (full || !lists) {
		CLEANUP(freep) char *ssh = file_join(in->etc, "ssh");
		bool serves = order_has(in, "serves") || file_exists(ssh);

		json_set_bool(in->report, "serves", serves);
		inspect_site(in);
		if (serves) {
			inspect_pyghmi(in);
			inspect_path(in);
			inspect_keys(in);
			inspect_floating(in);
		}
		if (serves && json_at(in->report, "uuid"))
			inspect_ports(in, full);
	}
	if (full)
		inspect_units(in);
	if (lists)
		inspect_tree(in);
}

int inspect_run(void)
{
	CLEANUP(buf_done) struct buf input = BUF_INIT(ORDER_MAX);
	CLEANUP(buf_done) struct buf output = BUF_INIT(REPORT_MAX);
	CLEANUP(json_freep) json *order = NULL;
	CLEANUP(json_freep) json *report = json_new_object();
	struct inspection in = {.report = report};
	struct err err = {""};
	double seconds, reserve;

	/* it reads the master key; and nobody would end it after a crash of the agent */
	prctl(PR_SET_DUMPABLE, 0);
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (file_read_fd(STDIN_FILENO, "the order", &input, NULL) < 0 ||
		json_parse(buf_cstr(&input), input.len, &order, NULL) < 0 ||
		json_str(order, "name", &in.name, NULL) < 0 ||
		json_str(order, "files", &in.files, NULL) < 0 ||
		json_str(order, "etc", &in.etc, NULL) < 0 ||
		json_number(order, "seconds", &seconds, NULL) < 0 || seconds < 0 || seconds > 1e6) {
		fputs("collectived: --inspect is for internal use; use collective check\n", stderr);
		return EXIT_FAILURE;
	}
	in.order = order;
	/* The reserve is for starting this process and for the report, also on a busy server. */
	reserve = MAX(0.15 * seconds, MIN(0.5 * seconds, 2.5));
	in.until = clock_boot() + (usec_t)((seconds - reserve) * USEC_PER_SEC);
	in.problems = json_set(report, "problems", json_new_object());
	if (json_is_object(json_at(order, "names")))
		json_set(report, "addresses", resolver_run(json_at(order, "names"), in.until));
	else if (conf_check_owner(CONF_HARDWARE_FILES, in.files, &err) == 0)
		inspect_all(&in);
	else
		inspect_problem(
			&in, "unreadable", "hardware.files is not safe for root: %s", err.text);
	if (json_print(report, &output) < 0 || puts(buf_cstr(&output)) < 0)
		return EXIT_FAILURE;
	if (json_at(report, "addresses"))
		_exit(fflush(stdout) == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
	return EXIT_SUCCESS;
}

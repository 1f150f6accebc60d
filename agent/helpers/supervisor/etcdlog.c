#include "config.h"
#include "supervisor/etcdlog.h"

#include <string.h>

#include "base/buf.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/loop.h"
#include "wire/json.h"

#define TOLD_MAX 32

struct etcdlog {
	struct loop *loop;
	struct buf line; /* the beginning of the next line */
	struct buf kept;
	char *fatal;  /* the last fatal or panic message; NULL: none */
	char *last;   /* the last line */
	usec_t until; /* end of the period */
	unsigned lines, left_out;
	char *told[TOLD_MAX]; /* the warnings of this period */
	size_t n_told;
};

static const struct {
	const char *name;
	enum log_level level;
	bool fatal;
} levels[] = {
	{"debug", LOG_LEVEL_DEBUG, false},
	{"info", LOG_LEVEL_INFO, false},
	{"warn", LOG_LEVEL_WARNING, false},
	{"error", LOG_LEVEL_ERROR, false},
	{"dpanic", LOG_LEVEL_ERROR, false},
	{"panic", LOG_LEVEL_ERROR, true},
	{"fatal", LOG_LEVEL_ERROR, true},
};

/* What Go writes when a program has to end. */
static const char *const go[] = {"panic: ", "fatal error: "};

/* etcd reports these while all is well: when it starts and ends, and when somebody only tries its port. */
static const struct {
	const char *message; /* its beginning */
	const char *error;   /* its end; NULL: any */
} harmless[] = {
	{"simple token is not cryptographically signed", NULL},
	{"established TCP streaming connection with remote peer", NULL},
	{"closed TCP streaming connection with remote peer", NULL},
	{"stopped TCP streaming connection with remote peer", NULL},
	{"failed to find remote peer in cluster", NULL},
	{"Running http and grpc server on single port", NULL},
	{"stopping secure grpc server", "use of closed network connection"},
	{"stopped secure grpc server", "use of closed network connection"},
	/* From 3.6 on, each listener logs its end as an error, with a stack trace. */
	{"setting up serving from embedded etcd failed", "use of closed network connection"},
	{"setting up serving from embedded etcd failed", "http: Server closed"},
	{"setting up serving from embedded etcd failed", "mux: server closed"},
	{"setting up serving from embedded etcd failed", "mux: listener closed"},
	/* from 3.5 on, "on client endpoint" or "on peer endpoint" follows */
	{"rejected connection", "EOF"},
	{"rejected connection", "use of closed network connection"},
	{"rejected connection", "connection reset by peer"},
};

/* ---- the log ---- */

static void etcdlog_forget_told(struct etcdlog *o)
{
	while (o->n_told)
		free(o->told[--o->n_told]);
}

/* True: it was told in this period, and is from now on. */
static bool etcdlog_was_told(struct etcdlog *o, const char *message)
{
	for (size_t i = 0; i < o->n_told; i++) {
		if (text_eq(o->told[i], message))
			return true;
	}
	if (o->n_told < TOLD_MAX)
		o->told[o->n_told++] = xstrdup(message);
	return false;
}

static void etcdlog_look_at_clock(struct etcdlog *o)
{
	usec_t now = loop_now(o->loop);

	if (now < o->until)
		return;
	if (o->left_out)
		log_warning("etcd", "%u lines of etcd's log were dropped", o->left_out);
	o->until = now + ETCDLOG_PERIOD;
	o->lines = o->left_out = 0;
	etcdlog_forget_told(o);
}

static void etcdlog_log(struct etcdlog *o, enum log_level level, const char *text)
{
	if (level == LOG_LEVEL_DEBUG) {
		log_debug("etcd", "%s", text);
		return;
	}
	if (o->lines == ETCDLOG_LINES)
		log_warning("etcd", "etcd is logging too fast: dropping further lines");
	if (o->lines++ < ETCDLOG_LINES)
		log_line(level, "etcd", "%s", text);
	else
		o->left_out++;
}

/* ---- lines ---- */

static void etcdlog_set(char **text, char *now)
{
	free(*text);
	*text = now;
}

/* A copy in UTF-8 and without control characters. */
static char *etcdlog_clean(const char *line, size_t len)
{
	char *clean = xmalloc(len + 1);
	size_t at = 0, n = 0;

	while (at < len) {
		size_t one = text_char_len(line + at, len - at);

		if (one && text_char_printable(line + at, one)) {
			memcpy(clean + n, line + at, one);
			n += one;
		} else {
			clean[n++] = line[at] == '\t' ? ' ' : '?';
		}
		at += one ? one : 1;
	}
	clean[n] = '\0';
	return clean;
}

/* "msg: error", as far as the line has them. */
static char *etcdlog_message(const json *line)
{
	const char *what = json_text(json_get(line, "msg"));
	const char *error = json_text(json_get(line, "error"));

	if (what && *what && error && *error)
		return xasprintf("%s: %s", what, error);
	return xstrdup(what && *what ? what : error ? error : "no message");
}

/* Adds what else the line says: " (remote-peer-id aa21ce7d59760a97)". Takes the text. */
static char *etcdlog_add_details(const json *line, char *text)
{
	static const char *const known[] = {"level", "ts", "caller", "msg", "error"};
	const char *separator = " (";
	const json *one;

	json_foreach (one, line) {
		const char *value = json_text(one), *name = json_name(one);
		bool told = !value || !*value;
		char *before = text;

		for (size_t i = 0; i < ARRAY_SIZE(known) && !told; i++)
			told = text_eq(name, known[i]);
		if (told)
			continue;
		text = xasprintf("%s%s%s %s", before, separator, name, value);
		free(before);
		separator = ", ";
	}
	if (text_eq(separator, ", ")) {
		CLEANUP(freep) char *before = text;

		text = xasprintf("%s)", before);
	}
	return text;
}

static bool etcdlog_ends_with(const char *text, const char *end)
{
	return text && strlen(text) >= strlen(end) &&
	       text_eq(text + strlen(text) - strlen(end), end);
}

static bool etcdlog_is_harmless(const json *line)
{
	const char *message = json_text(json_get(line, "msg"));
	const char *error = json_text(json_get(line, "error"));

	for (size_t i = 0; i < ARRAY_SIZE(harmless); i++) {
		if (message && text_starts(message, harmless[i].message) &&
			(!harmless[i].error || etcdlog_ends_with(error, harmless[i].error)))
			return true;
	}
	return false;
}

static void etcdlog_on_text(struct etcdlog *o, const char *text)
{
	/* the gateway's connections to etcd itself, which end with it; and each start of 3.4 on arm64 */
	bool usual = text_starts(text, "WARNING: ") || strstr(text, "ETCD_UNSUPPORTED_ARCH is set");
	enum log_level level = usual ? LOG_LEVEL_DEBUG : LOG_LEVEL_WARNING;

	for (size_t i = 0; i < ARRAY_SIZE(go); i++) {
		const char *rest = text_after(text, go[i]);

		/* an etcd that panics has said the same in JSON before */
		if (rest && !o->fatal)
			o->fatal = xstrdup(rest);
	}
	etcdlog_log(o, level, text);
}

static void etcdlog_on_json(struct etcdlog *o, const json *line)
{
	const char *name = json_text(json_get(line, "level"));
	const char *what = json_text(json_get(line, "msg"));
	CLEANUP(freep) char *message = etcdlog_message(line);
	CLEANUP(freep) char *text = etcdlog_add_details(line, xstrdup(message));
	enum log_level level = LOG_LEVEL_WARNING;

	for (size_t i = 0; i < ARRAY_SIZE(levels); i++) {
		if (!text_eq(name, levels[i].name))
			continue;
		level = levels[i].level;
		if (levels[i].fatal)
			etcdlog_set(&o->fatal, xstrdup(message));
	}
	/* while a server is away, etcd says so several times each five seconds */
	if (etcdlog_is_harmless(line) ||
		(level == LOG_LEVEL_WARNING && etcdlog_was_told(o, what ? what : "")))
		level = LOG_LEVEL_DEBUG;
	etcdlog_log(o, level, text);
}

static void etcdlog_keep(struct etcdlog *o, const char *text)
{
	size_t len = strlen(text) + 1;

	while (o->kept.len + len > o->kept.max) {
		const char *end = strchr(o->kept.data, '\n');

		buf_consume(&o->kept, (size_t)(end - o->kept.data) + 1);
	}
	if (buf_printf(&o->kept, "%s\n", text) < 0)
		abort();
}

void etcdlog_end_line(struct etcdlog *o)
{
	char *text = etcdlog_clean(buf_cstr(&o->line), o->line.len);
	CLEANUP(json_freep) json *line = NULL;

	buf_reset(&o->line);
	if (!*text) {
		free(text);
		return;
	}
	etcdlog_look_at_clock(o);
	if (text[0] == '{' && json_parse(text, strlen(text), &line, NULL) == 0)
		etcdlog_on_json(o, line);
	else
		etcdlog_on_text(o, text);
	etcdlog_keep(o, text);
	etcdlog_set(&o->last, text);
}

void etcdlog_add(struct etcdlog *o, const char *piece, size_t len)
{
	while (len) {
		const char *end = memchr(piece, '\n', len);
		size_t n = end ? (size_t)(end - piece) : len;

		if (buf_add(&o->line, piece, MIN(n, o->line.max - o->line.len)) < 0)
			abort();
		if (!end)
			return;
		etcdlog_end_line(o);
		piece += n + 1;
		len -= n + 1;
	}
}

/* ---- the process ---- */

void etcdlog_begin(struct etcdlog *o)
{
	buf_reset(&o->line);
	buf_reset(&o->kept);
	etcdlog_set(&o->fatal, NULL);
	etcdlog_set(&o->last, NULL);
}

const char *etcdlog_reason(const struct etcdlog *o)
{
	return o->fatal ? o->fatal : o->last ? o->last : "";
}

const char *etcdlog_kept(const struct etcdlog *o)
{
	return buf_cstr(&o->kept);
}

struct etcdlog *etcdlog_new(struct loop *loop)
{
	struct etcdlog *o = xcalloc(1, sizeof(*o));

	o->loop = loop;
	buf_init(&o->line, ETCDLOG_LINE_MAX);
	buf_init(&o->kept, ETCDLOG_KEPT_MAX);
	return o;
}

void etcdlog_free(struct etcdlog *o)
{
	if (!o)
		return;
	buf_done(&o->line);
	buf_done(&o->kept);
	etcdlog_forget_told(o);
	free(o->fatal);
	free(o->last);
	free(o);
}

#include "config.h"
#include "identity/floating.h"

#include <arpa/inet.h>
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "base/textfile.h"
#include "base/unit.h"

#define FILE_MAX  ((size_t)1 << 20)
#define FILES_MAX 64 /* this also ends a loop of includes */
#define PID_FILE  "/run/keepalived.pid"
#define UNIT	  "keepalived.service"
#define BLANKS	  " \t\""

struct parser {
	struct floating *found;
	char host[HOST_NAME_MAX + 1];
	unsigned files;
	bool in_block;
};

static void parse_file(struct parser *p, const char *path);

bool floating_has(const struct floating *floating, const char *address)
{
	for (size_t i = 0; i < floating->n; i++) {
		if (text_eq(floating->at[i], address))
			return true;
	}
	return false;
}

void floating_add(struct floating *found, const char *word)
{
	CLEANUP(freep) char *text = xstrndup(word, strcspn(word, "/}"));
	const int family = strchr(text, ':') ? AF_INET6 : AF_INET;
	struct in6_addr bytes;

	if (found->n == FLOATING_MAX || inet_pton(family, text, &bytes) != 1)
		return;
	inet_ntop(family, &bytes, found->at[found->n], sizeof(*found->at));
	if (!floating_has(found, found->at[found->n]))
		found->n++;
}

/* A relative pattern begins in the folder of the file that has it. */
static void parse_include(struct parser *p, const char *path, const char *pattern)
{
	const char *slash = strrchr(path, '/');
	const int folder = *pattern != '/' && slash ? (int)(slash - path) + 1 : 0;
	CLEANUP(freep) char *full = xasprintf("%.*s%s", folder, path, pattern);
	glob_t files = {0};

	if (glob(full, GLOB_BRACE, NULL, &files) == 0) {
		for (size_t i = 0; i < files.gl_pathc; i++)
			parse_file(p, files.gl_pathv[i]);
	}
	globfree(&files);
}

/* A line that begins with @HOST is for that host, and one with @^HOST for all others. */
static bool parser_meets(const struct parser *p, const char *condition)
{
	return *condition == '^' ? !text_eq(condition + 1, p->host) : text_eq(condition, p->host);
}

static void parse_script(struct floating *found, const char *path)
{
	const char *name = path ? strrchr(path, '/') : NULL;

	if (text_eq(name, "/collective-serves-nodes"))
		found->for_nodes = true;
}

static void parse_line(struct parser *p, const char *path, char *line)
{
	bool first = true; /* later words of a line may be a broadcast address or a peer */
	char *rest = line, *word;

	line[strcspn(line, "#!")] = '\0';
	while ((word = text_take_word(&rest, BLANKS))) {
		if (first && *word == '@') {
			if (!parser_meets(p, word + 1))
				return;
		} else if (first && text_starts(word, "include")) {
			word = text_take_word(&rest, BLANKS);
			if (word)
				parse_include(p, path, word);
			return;
		} else if (first && text_eq(word, "script")) {
			parse_script(p->found, text_take_word(&rest, BLANKS));
		} else if (text_starts(word, "virtual_ipaddress")) {
			p->in_block = true;
		} else {
			if (first && p->in_block)
				floating_add(p->found, word);
			if (strchr(word, '}') && !strstr(word, "${"))
				p->in_block = false;
			first = text_eq(word, "{");
		}
	}
}

static void parse_file(struct parser *p, const char *path)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(FILE_MAX);
	struct stat st;

	if (p->files == FILES_MAX || stat(path, &st) < 0 || !S_ISREG(st.st_mode) ||
		textfile_read(path, &text, NULL) < 0)
		return;
	p->files++;
	for (char *rest = text.data; rest;)
		parse_line(p, path, strsep(&rest, "\n"));
}

void floating_read(struct floating *ret, const char *path)
{
	struct parser p = {.found = ret};

	ret->n = 0;
	ret->for_nodes = false;
	(void)gethostname(p.host, sizeof(p.host) - 1);
	p.host[strcspn(p.host, ".")] = '\0';
	parse_file(&p, path);
}

/* One that was killed has left its file behind. */
bool floating_keepalived_runs(void)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(FILE_MAX);
	int64_t pid;

	if (file_read(PID_FILE, &text, NULL) < 0 || !text.len)
		return false;
	*strchrnul(text.data, '\n') = '\0';
	return num_i64_range(text.data, 1, INT32_MAX, &pid) == 0 &&
	       (kill((pid_t)pid, 0) == 0 || errno == EPERM);
}

void floating_read_active(struct floating *ret)
{
	ret->n = 0;
	ret->for_nodes = false;
	/* Most servers have none, and looking for the unit takes longer. */
	if (!file_exists(FLOATING_CONF))
		return;
	if (file_exists(PID_FILE) || (unit_is_enabled("", UNIT) && !unit_is_masked("", UNIT)))
		floating_read(ret, FLOATING_CONF);
}

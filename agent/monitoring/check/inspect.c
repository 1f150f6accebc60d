#include "config.h"
#include "check/inspect.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "check/inspect_private.h"
#include "conf/conf.h"
#include "io/clock.h"

#define ORDER_MAX   ((size_t)1 << 20)
#define REPORT_MAX  ((size_t)16 << 20)
#define PROBLEM_MAX 240
#define MORE	    ", and more"

void inspect_problem(struct inspection *in, const char *problem, const char *fmt, ...)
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

static int read_all(int fd, struct buf *b)
{
	char piece[16384];
	ssize_t n;

	while ((n = read(fd, piece, sizeof(piece))) > 0) {
		if (buf_add(b, piece, (size_t)n) < 0)
			return -EFBIG;
	}
	return n < 0 ? -errno : 0;
}

int inspect_read(struct buf *b, const char *fmt, ...)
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
	rc = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? read_all(fd, b) : -ENOENT;
	close(fd);
	return rc;
}

const char *inspect_next(DIR *folder)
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

uint64_t inspect_checksum(uint64_t seed, const void *data, size_t len)
{
	return hash_bytes(&(struct hash_key){.k0 = seed}, data, len);
}

void inspect_set_checksum(json *object, const char *name, const char *prefix, uint64_t checksum)
{
	CLEANUP(freep) char *text = xasprintf("%s%016" PRIx64, prefix, checksum);

	json_set_str(object, name, text);
}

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
		}
		if (serves && full && json_at(in->report, "uuid"))
			inspect_ports(in);
	}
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
	double seconds;

	/* it reads the master key; and nobody would end it after a crash of the agent */
	prctl(PR_SET_DUMPABLE, 0);
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (read_all(STDIN_FILENO, &input) < 0 ||
		json_parse(buf_cstr(&input), input.len, &order, NULL) < 0 ||
		json_str(order, "name", &in.name, NULL) < 0 ||
		json_str(order, "files", &in.files, NULL) < 0 ||
		json_str(order, "etc", &in.etc, NULL) < 0 ||
		json_number(order, "seconds", &seconds, NULL) < 0 || seconds < 0 || seconds > 1e6) {
		fputs("collectived: --inspect is for the agent; use collective check\n", stderr);
		return EXIT_FAILURE;
	}
	in.order = order;
	in.until = clock_boot() + (usec_t)(seconds * 0.85 * USEC_PER_SEC);
	in.problems = json_set(report, "problems", json_new_object());
	if (conf_check_owner(CONF_HARDWARE_FILES, in.files, &err) == 0)
		inspect_all(&in);
	else
		inspect_problem(
			&in, "unreadable", "hardware.files is not safe for root: %s", err.text);
	if (json_print(report, &output) < 0 || puts(buf_cstr(&output)) < 0)
		return EXIT_FAILURE;
	return EXIT_SUCCESS;
}

#include "config.h"
#include "api/file.h"

#include <errno.h>
#include <search.h>
#include <string.h>
#include <unistd.h>

#include "api/conn.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/descriptors.h"

/* A connection can keep so many files, however many the others have. */
#define FILES_RESERVED 8
/* Room for the longest path. */
#define ANNOUNCEMENT_MAX 8192
/* Confluent opens the files in it for everybody. */
#define ASSETS "/var/lib/confluent/client_assets/"

/* For all connections together. Confluent's commands pass the files of all nodes before their request. */
static size_t files_max(void)
{
	return (size_t)sysconf(_SC_OPEN_MAX) / 2;
}

static int compare_files(const void *a, const void *b)
{
	const struct api_file *x = a, *y = b;

	return strcmp(x->name, y->name);
}

/* Frees the file and returns its descriptor, which the caller closes. */
static int conn_remove_file(struct api_conn *conn, struct api_file *file)
{
	int fd = file->fd;

	tdelete(file, &conn->files_by_name, compare_files);
	list_del(&file->link);
	conn->n_files--;
	conn->server->n_files--;
	free(file->name);
	free(file->announcement);
	free(file);
	return fd;
}

static struct api_file *conn_find_file(const struct api_conn *conn, const char *name)
{
	const struct api_file key = {.name = (char *)name};
	struct api_file **found = tfind(&key, &conn->files_by_name, compare_files);

	return found ? *found : NULL;
}

/* Makes room for a file with this name. At the limit it replaces the oldest. */
static void conn_drop_file(struct api_conn *conn, const char *name)
{
	struct api_file *file = conn_find_file(conn, name);

	if (!file && conn->n_files >= FILES_RESERVED && conn->server->n_files >= files_max()) {
		file = list_first(&conn->files, struct api_file, link);
		conn->files_lost = true;
	}
	if (file)
		descriptor_close(conn_remove_file(conn, file));
}

void conn_take_file(struct api_conn *conn, const struct frame *frame)
{
	CLEANUP(json_freep) json *message = NULL;
	int fd = stream_take_descriptor(conn->stream);
	const char *name, *mode;
	struct api_file *file;

	if (conn->current || frame->len > ANNOUNCEMENT_MAX ||
		json_parse(frame->body, frame->len, &message, NULL) < 0 ||
		json_str(message, "filename", &name, NULL) < 0 ||
		json_str_or(message, "mode", "rb", &mode, NULL) < 0) {
		descriptor_close(fd);
		return;
	}
	conn_drop_file(conn, name);
	if (fd == -EMFILE)
		conn->files_lost = true;
	else if (fd < 0)
		conn->files_stripped = true;
	if (fd < 0)
		return;
	file = xcalloc(1, sizeof(*file));
	file->name = xstrdup(name);
	file->announcement = xstrndup(frame->body, frame->len);
	file->read_only = !strpbrk(mode, "wax+");
	file->fd = fd;
	list_add_tail(&conn->files, &file->link);
	if (!tsearch(file, &conn->files_by_name, compare_files))
		abort(); /* out of memory */
	conn->n_files++;
	conn->server->n_files++;
}

void conn_free_files(struct api_conn *conn)
{
	int *fds = xcalloc(conn->n_files + 1, sizeof(*fds));
	struct api_file *file;
	size_t n = 0;

	while ((file = list_first(&conn->files, struct api_file, link)))
		fds[n++] = conn_remove_file(conn, file);
	fds[n] = -1;
	descriptor_close_all(fds);
}

const struct api_file *api_request_file(const struct api_request *req, const char *name)
{
	return req->conn ? conn_find_file(req->conn, name) : NULL;
}

bool api_request_has_files(const struct api_request *req)
{
	return req->conn && req->conn->n_files;
}

int api_request_check_file(const struct api_request *req, const char *name, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];

	if (!req->conn || api_request_file(req, name))
		return 0;
	if (req->conn->files_stripped)
		return err_set(err, -EOPNOTSUPP,
			"%s was not sent, because an open file can't pass through a forwarded "
			"socket, "
			"as with CONFLUENT_HOST=ssh://: copy the file to a member, and run the "
			"command "
			"there",
			text_printable(name, strlen(name), shown));
	if (!req->conn->files_lost)
		return 0;
	return err_set(err, -EMFILE,
		"%s was not sent, because collectived keeps at most %zu files of running commands: "
		"repeat the command for the nodes that failed",
		text_printable(name, strlen(name), shown), files_max());
}

bool api_parameter_names_file(const json *parameter)
{
	const char *name = json_name(parameter);

	return text_eq(name, "filename") || text_eq(name, "dirname") || text_eq(name, "url");
}

/* True: confluent uses the name as it is. It expands braces and normalizes a path before it searches the passed files. */
static bool file_name_is_plain(const char *name)
{
	if (*name != '/' || strpbrk(name, "{}"))
		return false;
	for (const char *part = name; part; part = strchr(part + 1, '/')) {
		size_t len = strcspn(part + 1, "/");

		if (len <= 2 && strspn(part + 1, ".") == len)
			return false;
	}
	return true;
}

bool api_request_file_is_harmless(const struct api_request *req, const char *name, bool writes)
{
	bool plain = file_name_is_plain(name);

	if (plain && text_starts(name, ASSETS))
		return true;
	return writes ? text_eq(name, "/tmp") || text_eq(name, "/var/tmp")
		      : plain && api_request_file(req, name);
}

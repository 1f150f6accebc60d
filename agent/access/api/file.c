#include "config.h"
#include "api/file.h"

#include <string.h>

#include "api/conn.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/descriptors.h"

/* More than any of confluent's commands passes. A further file replaces the oldest. */
#define FILES_MAX 8
/* Confluent opens the files in it for everybody. */
#define ASSETS "/var/lib/confluent/client_assets/"

static void file_free(struct api_file *file)
{
	list_del(&file->link);
	descriptor_close(file->fd);
	free(file->name);
	free(file->announcement);
	free(file);
}

static struct api_file *conn_find_file(const struct api_conn *conn, const char *name)
{
	struct api_file *file;

	list_foreach (file, &conn->files, link) {
		if (text_eq(file->name, name))
			return file;
	}
	return NULL;
}

/* Makes room for a file with this name. */
static void conn_drop_file(struct api_conn *conn, const char *name)
{
	struct api_file *file = conn_find_file(conn, name);
	unsigned n = 0;

	if (file)
		file_free(file);
	list_foreach (file, &conn->files, link)
		n++;
	if (n >= FILES_MAX)
		file_free(list_first(&conn->files, struct api_file, link));
}

void conn_take_file(struct api_conn *conn, const struct frame *frame)
{
	CLEANUP(json_freep) json *message = NULL;
	int fd = stream_take_descriptor(conn->stream);
	const char *name, *mode;
	struct api_file *file;

	if (fd < 0)
		return;
	if (conn->current || json_parse(frame->body, frame->len, &message, NULL) < 0 ||
		json_str(message, "filename", &name, NULL) < 0 ||
		json_str_or(message, "mode", "rb", &mode, NULL) < 0) {
		descriptor_close(fd);
		return;
	}
	conn_drop_file(conn, name);
	file = xcalloc(1, sizeof(*file));
	file->name = xstrdup(name);
	file->announcement = xstrndup(frame->body, frame->len);
	file->read_only = !strpbrk(mode, "wax+");
	file->fd = fd;
	list_add_tail(&conn->files, &file->link);
}

void conn_free_files(struct api_conn *conn)
{
	struct api_file *file;

	while ((file = list_first(&conn->files, struct api_file, link)))
		file_free(file);
}

const struct api_file *api_request_file(const struct api_request *req, const char *name)
{
	return req->conn ? conn_find_file(req->conn, name) : NULL;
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

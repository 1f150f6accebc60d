#include "config.h"
#include "base/writes.h"

#include <inttypes.h>
#include <string.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/hash.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"

#define ARCHIVED_MAX ((size_t)1 << 20)

enum write_kind {
	WRITE_FOLDER,
	WRITE_REPLACE,
	WRITE_REPLACE_FOR_FOLDER,
	WRITE_ARCHIVE, /* data: the folder */
	WRITE_RENAME,  /* data: the new path */
	WRITE_REMOVE
};

struct one_write {
	struct list link;
	enum write_kind kind;
	char *path;
	mode_t mode;
	void *data;
	size_t len;
	char *except; /* see writes_archive() */
};

struct writes {
	struct list all;
	int rc; /* negative: writes_failed() */
	char *why;
};

struct writes *writes_new(void)
{
	struct writes *writes = xcalloc(1, sizeof(*writes));

	list_init(&writes->all);
	return writes;
}

struct writes *writes_failed(int rc, const char *why)
{
	struct writes *writes = writes_new();

	writes->rc = rc;
	writes->why = xstrdup(why);
	return writes;
}

void writes_free(struct writes *writes)
{
	struct one_write *one;

	if (!writes)
		return;
	while ((one = list_first(&writes->all, struct one_write, link))) {
		list_del(&one->link);
		mem_wipe(one->data, one->len);
		free(one->data);
		free(one->except);
		free(one->path);
		free(one);
	}
	free(writes->why);
	free(writes);
}

static struct one_write *writes_add(struct writes *writes, enum write_kind kind, const char *path,
	const void *data, size_t len, mode_t mode)
{
	struct one_write *one = xcalloc(1, sizeof(*one));

	one->kind = kind;
	one->path = xstrdup(path);
	one->data = xmemdup(data, len);
	one->len = len;
	one->mode = mode;
	list_add_tail(&writes->all, &one->link);
	return one;
}

void writes_folder(struct writes *writes, const char *path, mode_t mode)
{
	writes_add(writes, WRITE_FOLDER, path, "", 0, mode);
}

void writes_replace(
	struct writes *writes, const char *path, const void *data, size_t len, mode_t mode)
{
	writes_add(writes, WRITE_REPLACE, path, data, len, mode);
}

void writes_replace_for_folder(
	struct writes *writes, const char *path, const void *data, size_t len, mode_t mode)
{
	writes_add(writes, WRITE_REPLACE_FOR_FOLDER, path, data, len, mode);
}

void writes_archive(struct writes *writes, const char *path, const char *folder, const char *except)
{
	struct one_write *one =
		writes_add(writes, WRITE_ARCHIVE, path, folder, strlen(folder) + 1, 0);

	one->except = xstrdup_null(except);
}

void writes_rename(struct writes *writes, const char *from, const char *to)
{
	writes_add(writes, WRITE_RENAME, from, to, strlen(to) + 1, 0);
}

void writes_remove(struct writes *writes, const char *path)
{
	writes_add(writes, WRITE_REMOVE, path, "", 0, 0);
}

static int writes_do_archive(const struct one_write *one, struct err *err)
{
	static const struct hash_key fixed;
	CLEANUP(buf_wipe) struct buf old = BUF_INIT(ARCHIVED_MAX);
	const char *folder = one->data;
	int rc;

	if (file_is_missing(one->path))
		return 0;
	rc = file_read(one->path, &old, err);
	if (rc < 0 || text_eq(buf_cstr(&old), one->except))
		return rc;

	CLEANUP(freep)
	char *copy = xasprintf("%s/%s.%016" PRIx64, folder, basename(one->path),
		hash_bytes(&fixed, buf_cstr(&old), old.len));

	rc = file_make_folder(folder, 0700, err);
	return rc < 0 ? rc : file_replace(copy, buf_cstr(&old), old.len, 0600, err);
}

static int writes_do_carry_out(const struct one_write *one, struct err *err)
{
	switch (one->kind) {
	case WRITE_FOLDER:
		return file_make_folder(one->path, one->mode, err);
	case WRITE_REPLACE:
		return file_replace(one->path, one->data, one->len, one->mode, err);
	case WRITE_REPLACE_FOR_FOLDER:
		return file_replace_for_folder(one->path, one->data, one->len, one->mode, err);
	case WRITE_ARCHIVE:
		return writes_do_archive(one, err);
	case WRITE_RENAME:
		return file_rename(one->path, one->data, err);
	case WRITE_REMOVE:
		break;
	}
	return file_remove(one->path, err);
}

int writes_carry_out(const struct writes *writes, struct err *err)
{
	const struct one_write *one;
	int rc = 0;

	if (writes->rc < 0)
		return err_set(err, writes->rc, "%s", writes->why);
	list_foreach (one, &writes->all, link) {
		rc = writes_do_carry_out(one, err);
		if (rc < 0)
			break;
	}
	return rc;
}

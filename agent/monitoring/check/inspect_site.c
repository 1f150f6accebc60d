/*
 * public/site has what nodes trust: the UUID of the site, and the certificates and keys of all members. Nodes get it as
 * the archive initramfs.cpio, of which each profile's boot.img has a copy.
 */
#include "config.h"
#include "check/inspect_private.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"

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

static bool cpio_has(const struct buf *archive, const char *name, const struct buf *contents)
{
	uint64_t at = 0, size, name_size;

	while (at + CPIO_HEADER <= archive->len) {
		const char *header = archive->data + at;

		if (!text_starts(header, CPIO_MAGIC) ||
			!cpio_field(header + CPIO_FILE_SIZE_AT, &size) ||
			!cpio_field(header + CPIO_NAME_SIZE_AT, &name_size))
			return false;
		at = (at + CPIO_HEADER + name_size + 3) / 4 * 4;
		if (at + size > archive->len)
			return false;
		if (text_eq(header + CPIO_HEADER, name))
			return size == contents->len &&
			       memcmp(archive->data + at, buf_cstr(contents), size) == 0;
		at = (at + size + 3) / 4 * 4;
	}
	return false;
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
	if (s->packed && !cpio_has(&s->archive, name, &b))
		inspect_problem(s->in, "archive", "%s", name);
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

/* Returns the number of profiles. */
static unsigned site_add_profiles(struct inspection *in)
{
	CLEANUP(freep) char *path = file_join(in->files, "public/os");
	CLEANUP(closedirp) DIR *dir = opendir(path);
	json *ipxe = json_set(in->report, "ipxe", json_new_array());
	json *images = json_set(in->report, "image", json_new_array());
	char shown[TEXT_PRINTABLE_MAX];
	struct stat image, archive;
	const char *name;
	unsigned n = 0;

	for (; n < PROFILES_MAX && (name = inspect_next(dir)); n++) {
		text_printable(name, strlen(name), shown);
		if (profile_has(dir, name, "boot.ipxe", &image))
			json_add_str(ipxe, shown);
		if (!profile_has(dir, name, "boot.img", &image))
			continue;
		json_add_str(images, shown);
		/* site.cpio is a link to the archive, in the profiles that use it */
		if (profile_has(dir, name, "boot/initramfs/site.cpio", &archive) &&
			image.st_mtime < archive.st_mtime)
			inspect_problem(in, "images", "%s", name);
	}
	return n;
}

void inspect_site(struct inspection *in)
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
	inspect_set_checksum(in->report, "site", "", s.checksum);
	buf_done(&s.archive);
}

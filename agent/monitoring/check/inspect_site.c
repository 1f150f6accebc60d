/*
 * public/site has what nodes trust: the UUID of the site, and the certificates and keys of all members. Nodes get it as
 * the archive initramfs.cpio, of which each profile's boot.img has a copy.
 */
#include "config.h"
#include "check/inspection.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "base/textfile.h"
#include "check/boot_image.h"
#include "trust/cert.h"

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
	site_find_removed_keys(&s);
	inspect_set_checksum(in->report, "site", "", s.checksum);
	buf_done(&s.archive);
}

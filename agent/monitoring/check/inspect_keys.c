/*
 * What `osdeploy initialize` makes on each member: keys in confluent's own folder, and their public halves in public/site.
 */
#include "config.h"
#include "check/inspection.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/enabled.h"
#include "follow/ssh_key.h"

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

void inspect_keys(struct inspection *in)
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

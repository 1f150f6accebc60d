#include "config.h"
#include "follow/hello.h"

#include <errno.h>

#include "base/b64.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/enabled.h"
#include "bridge/message.h"
#include "bridge/mirror.h"
#include "io/clock.h"
#include "trust/cert.h"
#include "trust/privkey.h"

#define IDENTITY_FILE  "bridge.pem"
#define FILE_MAX       ((size_t)64 << 10)
#define MASTER_KEY_LEN 32

int hello_read_key(char **ret, const char *folder, const char *name, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, name);
	CLEANUP(buf_wipe) struct buf file = BUF_INIT(FILE_MAX);
	CLEANUP(buf_wipe) struct buf bytes = BUF_INIT(FILE_MAX);
	int rc = file_read(path, &file, err);
	size_t len = file.len;
	const char *text = text_trim(buf_cstr(&file), &len);

	if (rc < 0)
		return rc;
	if (b64_decode(text, len, &bytes) < 0 || bytes.len != MASTER_KEY_LEN)
		return err_set(err, -EINVAL,
			"%s is not %d bytes in base64; remove it, and run collective hardware "
			"enable",
			path, MASTER_KEY_LEN);
	*ret = xstrndup(text, len);
	return 0;
}

static int hello_make_identity(const char *path, struct buf *b, struct err *err)
{
	CLEANUP(privkey_freep) struct privkey *key = NULL;
	CLEANUP(secret_freep) char *pem = NULL;
	CLEANUP(freep) char *certificate = NULL;
	int rc = privkey_generate(&key, err);

	buf_reset(b);
	if (rc == 0)
		rc = privkey_pem(key, &pem, err);
	if (rc == 0)
		rc = cert_self_sign(key, MIRROR_LEADER, clock_wall(), &certificate, err);
	if (rc == 0)
		rc = buf_printf(b, "%s%s", certificate, pem);
	return rc < 0 ? rc : file_replace(path, b->data, b->len, 0600, err);
}

/* A damaged file is replaced, too: the order to join makes the new certificate known to confluent. */
static int hello_add_identity(json *hello, const char *folder, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, IDENTITY_FILE);
	CLEANUP(buf_wipe) struct buf file = BUF_INIT(FILE_MAX);
	CLEANUP(privkey_freep) struct privkey *key = NULL;
	int rc = 0;

	if (file_read(path, &file, NULL) < 0 || privkey_parse(&key, buf_cstr(&file), NULL) < 0 ||
		cert_check_key(buf_cstr(&file), key, NULL) < 0)
		rc = hello_make_identity(path, &file, err);
	json_set_str(hello, "identity", buf_cstr(&file));
	return rc;
}

int hello_read(json **ret, const char *folder, const char *member, struct err *err)
{
	CLEANUP(json_wipep) json *hello = message_new("hello");
	CLEANUP(secret_freep) char *key = NULL;
	int rc = hello_read_key(&key, folder, BRIDGE_MASTER_KEY_FILE, err);

	if (rc == 0)
		rc = hello_add_identity(hello, folder, err);
	if (rc < 0)
		return rc;
	json_set_str(hello, "key", key);
	json_set_number(hello, "format", MESSAGE_FORMAT);
	json_set_str(hello, "name", member);
	*ret = TAKE(hello);
	return 0;
}

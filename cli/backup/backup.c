#include "config.h"
#include "cli/backup/backup.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/textfile.h"
#include "cli/frame/ask.h"

#define PASSWORD_MAX	8192
#define PASSWORD_OPTION "--password-file FILE"

static int backup_read_password(const char *path, char **ret, struct err *err)
{
	struct buf b = BUF_INIT(PASSWORD_MAX);
	int rc = textfile_read(path, &b, err);

	if (rc == 0)
		*ret = xstrndup(buf_cstr(&b), strcspn(buf_cstr(&b), "\n"));
	buf_wipe(&b);
	return rc;
}

int backup_password(struct call *call, bool twice, char **ret, struct err *err)
{
	const char *path = call_option(call, "password-file");
	CLEANUP(secret_freep) char *password = NULL;
	int rc = 0;

	if (!path && twice)
		password = ask_hidden_twice(call, "Password of the backup: ",
			"Repeat the password: ", "The passwords do not match.\n", PASSWORD_OPTION);
	else if (!path)
		password = ask_hidden(call, "Password of the backup: ", PASSWORD_OPTION);
	else if (text_eq(path, "-"))
		password = ask_hidden(call, "", PASSWORD_OPTION);
	else
		rc = backup_read_password(path, &password, err);
	if (rc < 0)
		return rc;
	if (!password && (!path || call->unanswered))
		return err_set(err, -ENODATA, "no password was given");
	if (!password || !*password)
		return err_set(err, -ENODATA, "the password is empty");
	*ret = TAKE(password);
	return 0;
}

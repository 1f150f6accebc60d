#include "config.h"
#include "base/err.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"

#define RUN "; run: "

int err_set(struct err *err, int rc, const char *fmt, ...)
{
	va_list ap;

	if (!err)
		return rc;
	va_start(ap, fmt);
	vsnprintf(err->text, sizeof(err->text), fmt, ap);
	va_end(ap);
	text_drop_partial_char(err->text);
	err->cause_len = 0;
	return rc;
}

/* Sets "context: what", each cut to half of the room. */
static void PRINTF_LIKE(3, 0)
	err_set_context(struct err *err, const char *what, const char *fmt, va_list ap)
{
	char before[ERR_TEXT_MAX / 2 + 1];
	char after[ERR_TEXT_MAX - ERR_TEXT_MAX / 2 - 3];

	vsnprintf(before, sizeof(before), fmt, ap);
	snprintf(after, sizeof(after), "%.*s", (int)sizeof(after) - 1, what);
	text_drop_partial_char(before);
	text_drop_partial_char(after);
	if (what == err->text && err->cause_len && text_eq(after, what))
		err->cause_len += (unsigned)(strlen(before) + strlen(": "));
	else
		err->cause_len = 0;
	snprintf(err->text, sizeof(err->text), "%s: %s", before, after);
}

int err_wrap(struct err *err, int rc, const char *fmt, ...)
{
	va_list ap;

	if (!err)
		return rc;
	va_start(ap, fmt);
	err_set_context(err, err->text[0] ? err->text : strerror(-rc), fmt, ap);
	va_end(ap);
	return rc;
}

int err_errno(struct err *err, int rc, const char *fmt, ...)
{
	va_list ap;

	if (!err)
		return rc;
	va_start(ap, fmt);
	err_set_context(err, strerror(-rc), fmt, ap);
	va_end(ap);
	return rc;
}

int err_add_command(struct err *err, int rc, const char *fmt, ...)
{
	char command[ERR_TEXT_MAX];
	struct err cause;
	va_list ap;

	if (!err)
		return rc;
	cause = *err;
	va_start(ap, fmt);
	vsnprintf(command, sizeof(command), fmt, ap);
	va_end(ap);
	err_set(err, rc, "%s" RUN "%s", cause.text, command);
	if (strlen(cause.text) + strlen(RUN) + strlen(command) < sizeof(err->text))
		err->cause_len = (unsigned)strlen(cause.text);
	return rc;
}

const char *err_command(const struct err *err)
{
	return err->cause_len ? err->text + err->cause_len + strlen(RUN) : NULL;
}

void err_clear(struct err *err)
{
	err_set(err, 0, "%s", "");
}

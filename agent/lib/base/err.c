#include "config.h"
#include "base/err.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"

int err_set(struct err *err, int rc, const char *fmt, ...)
{
	va_list ap;

	if (!err)
		return rc;
	va_start(ap, fmt);
	vsnprintf(err->text, sizeof(err->text), fmt, ap);
	va_end(ap);
	text_drop_partial_char(err->text);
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

void err_clear(struct err *err)
{
	if (err)
		err->text[0] = '\0';
}

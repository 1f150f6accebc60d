#include "config.h"
#include "hardware/asked.h"

#include <string.h>

#include "base/log.h"
#include "base/text.h"
#include "wire/envelope.h"

/* Parameters that say what is changed, and are never secret. */
static const char *const told[] = {"state", "nextdevice", "identify", "filename"};

/* The noderange may be long, so the rest of the path has room of its own. */
void asked_log(const struct envelope *e, const char *client)
{
	char operation[TEXT_PRINTABLE_MAX], nodes[TEXT_PRINTABLE_MAX], rest[TEXT_PRINTABLE_MAX];
	char value[TEXT_PRINTABLE_MAX];
	const char *at = e->path, *text = NULL;
	struct err what = {""};
	size_t i;

	for (i = 0; i < 2 && *at; i++)
		at += 1 + strcspn(at + 1, "/");
	for (i = 0; i < ARRAY_SIZE(told) && !text; i++)
		text = json_text(json_get(e->body, told[i]));
	if (text)
		err_set(&what, 0, " (%s=%s)", told[i - 1],
			text_printable(text, strlen(text), value));
	log_info("hardware", "%s %s%s%s, asked by %s",
		text_printable(e->operation, strlen(e->operation), operation),
		text_printable(e->path, (size_t)(at - e->path), nodes),
		text_printable(at, strlen(at), rest), what.text, client);
}

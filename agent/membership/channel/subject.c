#include "config.h"
#include "channel/subject.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"

/* Stands between a client and its member. This word is protocol and must not change, because a client is passed on to
 * a third member only as text. */
#define ON " on "

json *subject_new(const char *service, const char *client, bool may_change)
{
	json *subject = json_new_object();

	json_set_str(subject, "service", service);
	json_set_str(subject, "client", client);
	json_set_bool(subject, "change", may_change);
	return subject;
}

int subject_client(const json *subject, const char *member, char ret[SUBJECT_CLIENT_MAX],
	bool *ret_may_change, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];
	const char *client;
	int rc = json_str(subject, "client", &client, err);

	if (rc == 0)
		rc = json_bool(subject, "change", ret_may_change, err);
	if (rc < 0)
		return rc;
	text_printable(client, strlen(client), shown);
	/* a client that had come to that member from a third one is named with both */
	snprintf(ret, SUBJECT_CLIENT_MAX, "%s%s%s", shown, strstr(shown, ON) ? " through " : ON,
		member);
	return 0;
}

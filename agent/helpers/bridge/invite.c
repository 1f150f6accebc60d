/*
 * The order to join, at confluent's socket. It makes a follower of a standalone confluent, replaces the leader's certificate
 * in one that has an old one, and saves the 5 s after which one that has lost its leader would try again by itself.
 */
#include "config.h"
#include "bridge/bridge_private.h"

#include <errno.h>
#include <string.h>

#include "base/b64.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "bridge/dialog.h"
#include "bridge/message.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "model/db.h"
#include "wire/envelope.h"

#define POLL	(250 * USEC_PER_MSEC)
#define RETRY	(2 * USEC_PER_SEC)
#define TIMEOUT (20 * USEC_PER_SEC)

static void invite_on_answer(const struct dialog_answer *answer, void *arg)
{
	struct bridge *b = arg;
	const char *status = message_text(json_first(answer->frames), "collective/status");

	dialog_free(TAKE(b->invite));
	if (b->follower)
		return;
	loop_timer_after(b->invite_timer, answer->rc == -ECONNREFUSED ? POLL : RETRY);
	if (answer->rc == -ECONNREFUSED) {
		bridge_move(b, BRIDGE_ABSENT, "it is not running");
	} else if (answer->rc == -EPROTONOSUPPORT) {
		bridge_move(b, BRIDGE_FOREIGN, answer->error);
	} else {
		bridge_move(b, BRIDGE_WAITING, "it has no leader");
		if (!text_eq(status, "Success"))
			sm_trouble(&b->sm, "the request to join failed: %s",
				status ? status : answer->error);
	}
}

/* Any answer ends the survey: a confluent that gives none has started since, or can't be helped. */
static void invite_on_survey(const struct dialog_answer *answer, void *arg)
{
	struct bridge *b = arg;
	const json *frame;

	json_foreach (frame, answer->frames) {
		const char *href = message_text(frame, "item/href");
		CLEANUP(freep) char *node = href ? xstrndup(href, strcspn(href, "/")) : NULL;

		if (node && name_object_valid(node))
			mirror_inherit(b->mirror, node);
	}
	b->surveyed = true;
	dialog_free(TAKE(b->invite));
	loop_timer_after(b->invite_timer, 0);
}

void invite_on_timer(void *arg)
{
	struct bridge *b = arg;
	CLEANUP(buf_done) struct buf token = BUF_INIT(NAME_MAX_LEN + 1 + TOKEN_LEN);
	CLEANUP(freep) char *invitation = NULL;
	json *join;

	if (b->follower || b->invite || !b->mirror || mirror_revision(b->mirror) == 0)
		return;
	if (!b->surveyed) {
		b->invite = dialog_new(b->loop, b->conf->hardware.socket, b);
		dialog_ask(b->invite,
			dialog_request(
				"retrieve", NULL, "/noderange/" DB_MANAGER "=%s/nodes/", b->member),
			TIMEOUT, invite_on_survey);
		return;
	}
	/* confluent connects through the agent */
	if (!b->agent || buf_printf(&token, "%s@", b->member) < 0 ||
		buf_add(&token, b->token, sizeof(b->token)) < 0) {
		loop_timer_after(b->invite_timer, POLL);
		return;
	}
	invitation = b64_encode(token.data, token.len);
	join = json_new_object();
	json_set_str(join, "operation", "join");
	json_set_str(join, "server", MIRROR_LEADER_ADDRESS);
	json_set_str(join, "invitation", invitation);
	b->invite = dialog_new(b->loop, b->conf->hardware.socket, b);
	dialog_ask(b->invite, envelope_new_collective(join), TIMEOUT, invite_on_answer);
}

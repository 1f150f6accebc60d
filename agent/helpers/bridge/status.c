#include "config.h"
#include "bridge/status.h"

#include "base/text.h"
#include "bridge/message.h"
#include "core/sm.h"

json *bridge_status_encode(const struct bridge_status *status)
{
	json *message = message_new("status");

	json_set_str(message, "state", bridge_machine.states[status->state].name);
	json_set_str(message, "reason", status->reason.text);
	json_set_str(message, "trouble", status->trouble.text);
	json_set_str(message, "warning", status->warning.text);
	json_set_i64(message, "revision", status->revision);
	json_set_i64(message, "applied", status->applied);
	json_set_bool(message, "busy", status->busy);
	json_set_i64(message, "silent", status->silent);
	json_set_i64(message, "closed", status->closed);
	json_set_i64(message, "awaited", status->awaited);
	json_set_bool(message, "switched", status->switched);
	json_set_bool(message, "needs_watchdog", status->needs_watchdog);
	json_set_i64(message, "borrowed", status->borrowed);
	json_set_i64(message, "muted", status->muted);
	json_set_i64(message, "consoles_until", status->consoles_until);
	json_set_i64(message, "mute_by", status->mute_by);
	json_set_i64(message, "close_by", status->close_by);
	json_set_bool(message, "holds_reports", true);
	json_set_bool(message, "silenced", status->silenced);
	return message;
}

static void status_decode_text(struct err *ret, const json *message, const char *name)
{
	const char *text = message_text(message, name);

	err_set(ret, 0, "%s", text ? text : "");
}

void bridge_status_decode(struct bridge_status *ret, const json *message)
{
	*ret = (struct bridge_status){
		.state = BRIDGE_WAITING,
		.revision = message_number(message, "revision"),
		.applied = message_number(message, "applied"),
		.busy = message_flag(message, "busy"),
		.silent = message_number(message, "silent"),
		.closed = message_number(message, "closed"),
		.awaited = message_number(message, "awaited"),
		.switched = message_flag(message, "switched"),
		.needs_watchdog = message_flag(message, "needs_watchdog"),
		.borrowed = message_number(message, "borrowed"),
		.muted = message_number(message, "muted"),
		.consoles_until = message_number(message, "consoles_until"),
		.mute_by = message_number(message, "mute_by"),
		.close_by = message_number(message, "close_by"),
		.too_old = !message_flag(message, "holds_reports"),
		.silenced = message_flag(message, "silenced"),
	};
	for (int state = 0; state < bridge_machine.count; state++) {
		if (state != BRIDGE_UNREACHABLE &&
			text_eq(message_text(message, "state"), bridge_machine.states[state].name))
			ret->state = (enum bridge_state)state;
	}
	status_decode_text(&ret->reason, message, "reason");
	status_decode_text(&ret->trouble, message, "trouble");
	status_decode_text(&ret->warning, message, "warning");
}

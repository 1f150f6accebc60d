#include "config.h"
#include "bridge/message.h"

#include "base/mem.h"
#include "io/stream.h"

json *message_new(const char *op)
{
	json *message = json_new_object();

	json_set_str(message, "op", op);
	return message;
}

int message_send(struct stream *stream, json *message, int fd)
{
	struct buf b = BUF_INIT(MESSAGE_MAX);
	int rc = frame_put_json(&b, message);

	if (rc == 0)
		rc = fd < 0 ? stream_send(stream, b.data, b.len)
			    : stream_send_descriptor(stream, b.data, b.len, fd);
	buf_wipe(&b);
	json_wipe(message);
	return rc;
}

int message_take(struct buf *received, json **ret, struct err *err)
{
	struct frame frame;
	int rc = frame_get(received, FRAME_BODY_MAX, &frame, err);

	if (rc <= 0)
		return rc;
	if (frame.type == FRAME_JSON) {
		rc = json_parse(frame.body, frame.len, ret, err);
	} else {
		CLEANUP(freep) char *text = xstrndup(frame.body, frame.len);

		*ret = json_new_str(text);
	}
	frame_drop(received, &frame);
	return rc < 0 ? rc : 1;
}

const char *message_text(const json *message, const char *path)
{
	return json_text(json_at(message, path));
}

int64_t message_number(const json *message, const char *path)
{
	int64_t number;

	return json_i64(message, path, &number, NULL) == 0 ? number : 0;
}

bool message_flag(const json *message, const char *path)
{
	bool flag;

	return json_as_bool(json_at(message, path), &flag) && flag;
}

void message_set_deployment(json *message, struct deployment deployment)
{
	json *object;

	if (!deployment.identity)
		return;
	object = json_set(message, "deployment", json_new_object());
	json_set_i64(object, "identity", deployment.identity);
	json_set_i64(object, "ordered", deployment.ordered);
}

struct deployment message_deployment(const json *message)
{
	return (struct deployment){
		.identity = message_number(message, "deployment/identity"),
		.ordered = message_number(message, "deployment/ordered"),
	};
}

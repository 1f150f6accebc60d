#include "config.h"
#include "channel/message.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/text.h"

void message_header(char dst[MESSAGE_HEADER], enum message_kind kind, uint32_t stream, size_t len)
{
	const uint32_t header[] = {htonl((uint32_t)kind << 24 | (uint32_t)len), htonl(stream)};

	memcpy(dst, header, MESSAGE_HEADER);
}

int message_get(const char *data, size_t len, struct message *ret, struct err *err)
{
	uint32_t header[2], kind;

	if (len < MESSAGE_HEADER)
		return 0;
	memcpy(header, data, MESSAGE_HEADER);
	kind = ntohl(header[0]) >> 24;
	ret->len = ntohl(header[0]) & 0xffffff;
	if (kind < MESSAGE_HELLO || kind >= MESSAGE_KINDS || ret->len > MESSAGE_BODY_MAX)
		return err_set(
			err, -EPROTO, "malformed message: kind %u, %zu bytes", kind, ret->len);
	if (len < MESSAGE_HEADER + ret->len)
		return 0;
	ret->kind = (enum message_kind)kind;
	ret->stream = ntohl(header[1]);
	ret->body = data + MESSAGE_HEADER;
	return 1;
}

void message_put_credit(char dst[MESSAGE_CREDIT_LEN], uint32_t credit)
{
	credit = htonl(credit);
	memcpy(dst, &credit, MESSAGE_CREDIT_LEN);
}

int message_credit(const struct message *message, uint32_t *ret, struct err *err)
{
	uint32_t credit;

	if (message->len != MESSAGE_CREDIT_LEN)
		return err_set(
			err, -EPROTO, "malformed message: a credit of %zu bytes", message->len);
	memcpy(&credit, message->body, MESSAGE_CREDIT_LEN);
	*ret = ntohl(credit);
	return 0;
}

char *message_reason(const struct message *message)
{
	const size_t len = MIN(message->len, MESSAGE_REASON_MAX);
	struct buf text = BUF_INIT(MESSAGE_REASON_MAX);
	size_t one;

	for (size_t at = 0; at < len; at += one ? one : 1) {
		const char *c = message->body + at;
		bool shown;

		one = text_char_len(c, len - at);
		shown = one && text_char_printable(c, one);
		/* never longer than the body */
		(void)buf_add(&text, shown ? c : "?", shown ? one : 1);
	}
	return buf_take(&text);
}

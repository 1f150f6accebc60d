#include "config.h"
#include "enroll/hello.h"

#include <string.h>

#define RECORD_HEADER	   5
#define RECORD_HANDSHAKE   22
#define MESSAGE_HEADER	   4
#define CLIENT_HELLO	   1
#define VERSION_AND_RANDOM 34
#define EXTENSION_ALPN	   16
#define EXTENSION_PSK	   41

struct span {
	const unsigned char *at;
	size_t len;
};

static size_t big_endian(const unsigned char *at, size_t width)
{
	size_t n = 0;

	for (size_t i = 0; i < width; i++)
		n = n << 8 | at[i];
	return n;
}

static bool span_take(struct span *s, size_t len, struct span *ret)
{
	if (len > s->len)
		return false;
	*ret = (struct span){s->at, len};
	*s = (struct span){s->at + len, s->len - len};
	return true;
}

/* A vector begins with its length, in `width` bytes. */
static bool span_take_vector(struct span *s, size_t width, struct span *ret)
{
	return span_take(s, width, ret) && span_take(s, big_endian(ret->at, width), ret);
}

static enum hello_kind classify_body(struct span body)
{
	struct span field, extensions;

	/* the vectors: session id, cipher suites, compression methods */
	if (!span_take(&body, VERSION_AND_RANDOM, &field) || !span_take_vector(&body, 1, &field) ||
		!span_take_vector(&body, 2, &field) || !span_take_vector(&body, 1, &field))
		return HELLO_INVALID;
	if (!body.len)
		return HELLO_OTHER; /* TLS 1.2 needs no extensions */
	if (!span_take_vector(&body, 2, &extensions) || body.len)
		return HELLO_INVALID;
	while (extensions.len) {
		struct span type;
		size_t number;

		if (!span_take(&extensions, 2, &type) || !span_take_vector(&extensions, 2, &field))
			return HELLO_INVALID;
		number = big_endian(type.at, 2);
		if (number == EXTENSION_ALPN || number == EXTENSION_PSK)
			return HELLO_AGENT;
	}
	return HELLO_OTHER;
}

static enum hello_kind need(size_t total, size_t *ret_need)
{
	*ret_need = total;
	return total <= HELLO_MAX ? HELLO_PARTIAL : HELLO_INVALID;
}

enum hello_kind hello_classify(const unsigned char *data, size_t len, size_t *ret_need)
{
	unsigned char message[HELLO_MAX];
	size_t have = 0;

	for (size_t at = 0;;) {
		size_t size, end;

		if (at < len && data[at] != RECORD_HANDSHAKE)
			return HELLO_INVALID;
		if (at + RECORD_HEADER > len || at + RECORD_HEADER > HELLO_MAX)
			return need(at + RECORD_HEADER, ret_need);
		size = big_endian(data + at + 3, 2);
		end = at + RECORD_HEADER + size;
		if (data[at + 1] != 3 || !size)
			return HELLO_INVALID;
		if (end > len || end > HELLO_MAX)
			return need(end, ret_need);
		memcpy(message + have, data + at + RECORD_HEADER, size);
		have += size;
		at = end;
		if (message[0] != CLIENT_HELLO)
			return HELLO_INVALID;
		if (have < MESSAGE_HEADER)
			continue;
		size = big_endian(message + 1, 3);
		if (have - MESSAGE_HEADER >= size)
			return classify_body((struct span){message + MESSAGE_HEADER, size});
	}
}

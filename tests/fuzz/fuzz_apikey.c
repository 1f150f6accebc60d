/*
 * What a node sends when it registers its API key; the nonce is 32 times 'N'. The same bytes are also read as an entry
 * of trusted.subnets.
 */
#include "config.h"

#include <string.h>

#include "apikey/handshake.h"
#include "apikey/subnet.h"
#include "base/mem.h"
#include "tests/fuzz/fuzz.h"

static void converse(const uint8_t *data, size_t size)
{
	unsigned char nonce[HANDSHAKE_NONCE_LEN], challenge[HANDSHAKE_CHALLENGE_LEN];
	struct handshake h = {0};
	struct err err = {""};

	memset(nonce, 'N', sizeof(nonce));
	for (size_t i = 0; i < size; i++) {
		if (handshake_feed(&h, data + i, 1, &err) < 0) {
			require(*err.text);
			return;
		}
		if (h.state == HANDSHAKE_DECISION)
			handshake_challenge(&h, nonce, challenge);
	}
	if (h.state != HANDSHAKE_COMPLETE)
		return;
	require(*h.name && memmem(data, size, nonce, sizeof(nonce)));
	require(*h.hash == '$' && !strpbrk(h.hash, "\n{}"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(freep) char *text = size ? xstrndup((const char *)data, size) : xstrdup("");
	struct subnet network;

	converse(data, size);
	if (subnet_parse(text, &network))
		require(network.bits <= 8 * network.len && subnet_contains(&network, &network));
	return 0;
}

/*
 * The first bytes of a connection to member.port. The verdict must not depend on how they arrive: a reader that always
 * waits for as many bytes as it is told comes to the same one.
 */
#include "config.h"

#include "enroll/hello.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	size_t need = 0, len = 0;
	enum hello_kind whole = hello_classify(data, size, &need), kind;

	require(whole != HELLO_PARTIAL || (need > size && need <= HELLO_MAX));
	while ((kind = hello_classify(data, len, &need)) == HELLO_PARTIAL && len < size) {
		require(need > len && need <= HELLO_MAX);
		len = need < size ? need : size;
	}
	require(kind == whole);
	return 0;
}

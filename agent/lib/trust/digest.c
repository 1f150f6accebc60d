#include "config.h"
#include "trust/digest.h"

#include <openssl/evp.h>

#include "base/b64.h"
#include "base/mem.h"

struct digest {
	EVP_MD_CTX *ctx;
	bool failed;
};

struct digest *digest_new(void)
{
	struct digest *digest = xcalloc(1, sizeof(*digest));

	digest->ctx = EVP_MD_CTX_new();
	digest->failed = !digest->ctx || EVP_DigestInit_ex(digest->ctx, EVP_sha256(), NULL) != 1;
	return digest;
}

void digest_add(struct digest *digest, const void *data, size_t len)
{
	if (!digest->failed && EVP_DigestUpdate(digest->ctx, data, len) != 1)
		digest->failed = true;
}

void digest_end(struct digest *digest, char ret[KDF_SHA256_LEN + 1])
{
	unsigned char bytes[EVP_MAX_MD_SIZE];

	*ret = '\0';
	if (!digest->failed && EVP_DigestFinal_ex(digest->ctx, bytes, NULL) == 1)
		hex_write(ret, bytes, KDF_SHA256_LEN / 2);
}

void digest_free(struct digest *digest)
{
	if (!digest)
		return;
	EVP_MD_CTX_free(digest->ctx);
	free(digest);
}

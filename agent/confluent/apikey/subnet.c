#include "config.h"
#include "apikey/subnet.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"

static void subnet_set(struct subnet *ret, const void *bytes, size_t len)
{
	*ret = (struct subnet){.len = len, .bits = 8 * (unsigned)len};
	memcpy(ret->bytes, bytes, len);
}

bool subnet_parse_address(const char *text, struct subnet *ret)
{
	CLEANUP(freep) char *host = xstrndup(text, strcspn(text, "%"));
	struct in6_addr v6;
	struct in_addr v4;

	/* inet_aton() also takes the short forms that confluent does, such as 10.1 */
	if (inet_aton(host, &v4))
		subnet_set(ret, &v4, sizeof(v4));
	else if (inet_pton(AF_INET6, host, &v6) != 1)
		return false;
	else if (IN6_IS_ADDR_V4MAPPED(&v6))
		subnet_set(ret, v6.s6_addr + sizeof(v6) - sizeof(v4), sizeof(v4));
	else
		subnet_set(ret, &v6, sizeof(v6));
	return true;
}

bool subnet_parse(const char *text, struct subnet *ret)
{
	size_t len = strcspn(text, "/");
	CLEANUP(freep) char *address = xstrndup(text, len);
	int64_t bits;

	if (!text[len] || !subnet_parse_address(address, ret) ||
		num_i64_range(text + len + 1, 0, ret->bits, &bits) < 0)
		return false;
	ret->bits = (unsigned)bits;
	return true;
}

bool subnet_contains(const struct subnet *network, const struct subnet *address)
{
	unsigned whole = network->bits / 8, rest = network->bits % 8;

	return network->len == address->len && memcmp(network->bytes, address->bytes, whole) == 0 &&
	       (!rest || (network->bytes[whole] ^ address->bytes[whole]) >> (8 - rest) == 0);
}

static bool subnet_of_socket_address(const struct sockaddr *address, struct subnet *ret)
{
	const struct sockaddr_in6 *v6 = (const void *)address;
	const struct sockaddr_in *v4 = (const void *)address;

	if (address && address->sa_family == AF_INET)
		subnet_set(ret, &v4->sin_addr, sizeof(v4->sin_addr));
	else if (address && address->sa_family == AF_INET6)
		subnet_set(ret, &v6->sin6_addr, sizeof(v6->sin6_addr));
	else
		return false;
	return true;
}

size_t subnet_list_local(struct subnet **ret)
{
	struct ifaddrs *all;
	size_t n = 0;

	*ret = NULL;
	if (getifaddrs(&all) < 0)
		return 0;
	for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
		struct subnet network, mask;

		if (!subnet_of_socket_address(i->ifa_addr, &network) ||
			!subnet_of_socket_address(i->ifa_netmask, &mask))
			continue;
		network.bits = 0;
		for (size_t at = 0; at < mask.len; at++)
			network.bits += (unsigned)__builtin_popcount(mask.bytes[at]);
		*ret = xgrow(*ret, n, sizeof(**ret));
		(*ret)[n++] = network;
	}
	freeifaddrs(all);
	return n;
}

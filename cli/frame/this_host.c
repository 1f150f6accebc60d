#include "config.h"
#include "cli/frame/this_host.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"

/* Compares host with name, or with name without its domain; unless whole is true, the domain of host may be
 * another. */
static bool is_called(const char *host, const char *name, bool whole)
{
	size_t len = strcspn(name, ".");

	if (strcasecmp(host, name) == 0)
		return true;
	return strncasecmp(host, name, len) == 0 && (!host[len] || (!whole && host[len] == '.'));
}

static bool same_address(const struct sockaddr *a, const struct sockaddr *b)
{
	if (a->sa_family != b->sa_family)
		return false;
	if (a->sa_family == AF_INET)
		return ((const struct sockaddr_in *)(const void *)a)->sin_addr.s_addr ==
		       ((const struct sockaddr_in *)(const void *)b)->sin_addr.s_addr;
	return a->sa_family == AF_INET6 &&
	       memcmp(&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr,
		       &((const struct sockaddr_in6 *)(const void *)b)->sin6_addr,
		       sizeof(struct in6_addr)) == 0;
}

/* All addresses of 127.0.0.0/8 lead to this host, but only one of them belongs to an interface. */
static bool this_host_is_loopback(const struct sockaddr *address)
{
	return address->sa_family == AF_INET &&
	       ntohl(((const struct sockaddr_in *)(const void *)address)->sin_addr.s_addr) >> 24 ==
		       IN_LOOPBACKNET;
}

static bool is_own_address(const struct sockaddr *address, const struct ifaddrs *own)
{
	if (this_host_is_loopback(address))
		return true;
	for (; own; own = own->ifa_next) {
		if (own->ifa_addr && same_address(own->ifa_addr, address))
			return true;
	}
	return false;
}

enum location { HERE, ELSEWHERE, UNRESOLVED };

static enum location resolve_location(const char *host)
{
	static const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	struct addrinfo *found = NULL;
	struct ifaddrs *own = NULL;
	enum location location = ELSEWHERE;

	if (getaddrinfo(host, NULL, &hints, &found) != 0)
		return UNRESOLVED;
	if (getifaddrs(&own) == 0) {
		for (const struct addrinfo *one = found; one && location != HERE;
			one = one->ai_next)
			location = is_own_address(one->ai_addr, own) ? HERE : ELSEWHERE;
		freeifaddrs(own);
	}
	freeaddrinfo(found);
	return location;
}

bool is_this_host(const char *host)
{
	CLEANUP(freep) char *name = NULL;
	char own[256] = "";
	enum location location;
	int port;

	if (text_host_port(host, &name, &port) < 0)
		return false;
	(void)gethostname(own, sizeof(own) - 1);
	if (is_called(name, "localhost", false) || (*own && is_called(name, own, true)))
		return true;
	location = resolve_location(name);
	return location == HERE || (location == UNRESOLVED && *own && is_called(name, own, false));
}

#include "config.h"
#include "identity/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"

/* False: it is no address, or one with a zone, which only this host understands. */
static bool address_text(const struct sockaddr *sa, char ret[INET6_ADDRSTRLEN])
{
	socklen_t len =
		sa->sa_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);

	return getnameinfo(sa, len, ret, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST) == 0 &&
	       !strchr(ret, '%');
}

static void address_add(struct address_list *list, const char *address)
{
	for (size_t i = 0; i < list->n; i++) {
		if (text_eq(list->at[i], address))
			return;
	}
	if (list->n < ADDRESS_LIST_MAX)
		list->at[list->n++] = xstrdup(address);
}

static void add_sockaddr(struct address_list *list, const struct sockaddr *sa)
{
	char text[INET6_ADDRSTRLEN];

	if (address_text(sa, text))
		address_add(list, text);
}

/* Adds the address from which the kernel would route to the endpoint: the local address of a
 * connected UDP socket. other: not if the endpoint is on this host. */
static void add_route_to(struct address_list *list, const char *endpoint, bool other)
{
	struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_DGRAM};
	CLEANUP(freep) char *host = NULL;
	CLEANUP(freep) char *plain = NULL;
	struct addrinfo *ai = NULL;
	char from[INET6_ADDRSTRLEN];
	struct sockaddr_storage local;
	socklen_t len = sizeof(local);
	const char *rest = strstr(endpoint, "://");
	int port = 2379;
	int fd;

	if (!rest)
		return;
	plain = xstrndup(rest + 3, strcspn(rest + 3, "/"));
	if (text_host_port(plain, &host, &port) < 0 || getaddrinfo(host, "2379", &hints, &ai) != 0)
		return;
	fd = socket(ai->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd >= 0 && connect(fd, ai->ai_addr, ai->ai_addrlen) == 0 &&
		getsockname(fd, (struct sockaddr *)&local, &len) == 0 &&
		address_text((struct sockaddr *)&local, from) && !(other && text_eq(from, host)))
		address_add(list, from);
	if (fd >= 0)
		close(fd);
	freeaddrinfo(ai);
}

static bool is_usable(const struct ifaddrs *ifa)
{
	const struct sockaddr_in6 *six;

	if (!ifa->ifa_addr || !(ifa->ifa_flags & IFF_UP) || (ifa->ifa_flags & IFF_LOOPBACK))
		return false;
	if (ifa->ifa_addr->sa_family == AF_INET)
		return true;
	if (ifa->ifa_addr->sa_family != AF_INET6)
		return false;
	six = (const struct sockaddr_in6 *)(const void *)ifa->ifa_addr;
	return !IN6_IS_ADDR_LINKLOCAL(&six->sin6_addr);
}

/* The link to a server's own BMC has such an address, and the same one on every server. */
static bool is_link_local_v4(const struct sockaddr *sa)
{
	const struct sockaddr_in *four = (const struct sockaddr_in *)(const void *)sa;

	return sa->sa_family == AF_INET && ntohl(four->sin_addr.s_addr) >> 16 == (169 << 8 | 254);
}

static void add_interfaces(struct address_list *list, const struct ifaddrs *all, bool link_local)
{
	for (const struct ifaddrs *ifa = all; ifa; ifa = ifa->ifa_next) {
		if (is_usable(ifa) && is_link_local_v4(ifa->ifa_addr) == link_local)
			add_sockaddr(list, ifa->ifa_addr);
	}
}

void address_list_init(struct address_list *list, const char *configured,
	const char *const *endpoints, size_t n_endpoints)
{
	struct ifaddrs *all = NULL;

	memset(list, 0, sizeof(*list));
	if (configured)
		address_add(list, configured);
	for (size_t i = 0; i < n_endpoints && !list->n; i++)
		add_route_to(list, endpoints[i], true);
	list->guessed = !list->n;
	for (size_t i = 0; i < n_endpoints && !list->n; i++)
		add_route_to(list, endpoints[i], false);
	if (getifaddrs(&all) == 0) {
		add_interfaces(list, all, false);
		add_interfaces(list, all, true);
		freeifaddrs(all);
	}
	if (!list->n)
		address_add(list, "127.0.0.1");
}

void address_list_done(struct address_list *list)
{
	for (size_t i = 0; i < list->n; i++)
		free(list->at[i]);
	memset(list, 0, sizeof(*list));
}

bool address_is_here(const char *address)
{
	char text[INET6_ADDRSTRLEN];
	struct ifaddrs *all = NULL;
	bool found = false;

	if (getifaddrs(&all) < 0)
		return false;
	for (const struct ifaddrs *ifa = all; ifa && !found; ifa = ifa->ifa_next) {
		const struct sockaddr *sa = ifa->ifa_addr;

		found = sa && (sa->sa_family == AF_INET || sa->sa_family == AF_INET6) &&
			address_text(sa, text) && text_eq(text, address);
	}
	freeifaddrs(all);
	return found;
}

bool address_is_foreign(const char *address)
{
	const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_DGRAM};
	struct addrinfo *ai = NULL;
	int fd, number = 0;

	if (!address || getaddrinfo(address, NULL, &hints, &ai) != 0)
		return false;
	fd = socket(ai->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0 || bind(fd, ai->ai_addr, ai->ai_addrlen) < 0)
		number = errno;
	if (fd >= 0)
		close(fd);
	freeaddrinfo(ai);
	/* EINVAL: it is link-local, and so needs an interface */
	return number == EADDRNOTAVAIL || number == EAFNOSUPPORT || number == EINVAL;
}

int address_foreign_error(const char *address, const char *server, struct err *err)
{
	return err_set(err, -EADDRNOTAVAIL,
		"member.address is %s on %s, but %s: correct or remove it in collective.conf, and "
		"restart collectived",
		address, server,
		strncasecmp(address, "fe80:", 5) == 0
			? "etcd can't use a link-local address"
			: "no interface of that server has this address");
}

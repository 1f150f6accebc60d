#include "config.h"
#include "identity/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "identity/floating.h"

#define DUMP_PART_MAX 32768 /* the kernel sends no more at once */

/* How long a server can be expected to have an address, the longest first. */
enum tenure {
	TENURE_PERMANENT,
	TENURE_RENEWED,	 /* by DHCP or by router advertisements */
	TENURE_FLOATING, /* configured as keepalived and Pacemaker do it */
	TENURE_EXPIRING, /* temporary (RFC 8981), or deprecated */
	TENURE_VIRTUAL,	 /* keepalived's configuration names it */
	TENURE_LINK,	 /* 169.254.0.0/16: the link to the BMC has the same one on every server */
	TENURE_UNUSABLE, /* link-local IPv6, or it has not passed duplicate address detection */
};

struct local_address {
	char text[INET6_ADDRSTRLEN];
	unsigned char bytes[sizeof(struct in6_addr)];
	struct ifaddrmsg info;
	char place[ADDRESS_PLACE_MAX];
	uint32_t created;
	enum tenure tenure;
};

struct address_survey {
	struct local_address *all;
	size_t n;
};

static bool is_host_prefix(const struct ifaddrmsg *info)
{
	return info->ifa_prefixlen == (info->ifa_family == AF_INET ? 32 : 128);
}

static enum tenure tenure_of(const struct local_address *a)
{
	unsigned flags = a->info.ifa_flags;
	bool six = a->info.ifa_family == AF_INET6;

	if ((flags & IFA_F_TENTATIVE) || (six && a->info.ifa_scope == RT_SCOPE_LINK))
		return TENURE_UNUSABLE;
	if (text_starts(a->text, "169.254."))
		return TENURE_LINK;
	/* IFA_F_TEMPORARY of IPv6 and IFA_F_SECONDARY of IPv4 are the same bit */
	if (!(flags & IFA_F_PERMANENT) &&
		(flags & (IFA_F_DEPRECATED | (six ? IFA_F_TEMPORARY : 0))))
		return TENURE_EXPIRING;
	if (flags & (IFA_F_SECONDARY | IFA_F_DEPRECATED | IFA_F_NODAD))
		return TENURE_FLOATING;
	if (!(flags & IFA_F_PERMANENT))
		return TENURE_RENEWED;
	return is_host_prefix(&a->info) ? TENURE_FLOATING : TENURE_PERMANENT;
}

/* The kernel's macros IFA_RTA, RTA_NEXT and NLMSG_NEXT cast in a way that -Wcast-align rejects. */
static void *netlink_skip(void *at, size_t size, int *left)
{
	*left -= (int)NLMSG_ALIGN(size);
	return (char *)at + NLMSG_ALIGN(size);
}

static void local_address_parse(struct local_address *a, struct nlmsghdr *message)
{
	struct ifaddrmsg *info = NLMSG_DATA(message);
	int len = (int)NLMSG_PAYLOAD(message, 0);
	struct rtattr *at = netlink_skip(info, sizeof(*info), &len);

	*a = (struct local_address){.info = *info};
	for (; RTA_OK(at, len); at = netlink_skip(at, at->rta_len, &len)) {
		/* on a point-to-point link IFA_ADDRESS is that of the other end */
		if (at->rta_type == IFA_LOCAL || (at->rta_type == IFA_ADDRESS && !*a->text)) {
			memcpy(a->bytes, RTA_DATA(at), MIN(RTA_PAYLOAD(at), sizeof(a->bytes)));
			inet_ntop(info->ifa_family, a->bytes, a->text, sizeof(a->text));
		} else if (at->rta_type == IFA_CACHEINFO) {
			a->created = ((const struct ifa_cacheinfo *)RTA_DATA(at))->cstamp;
		}
	}
	a->tenure = tenure_of(a);
}

/* Sets the place. False: the interface is loopback or down, and so leads to no other server. */
static bool local_address_find_place(struct local_address *a, int fd)
{
	struct ifreq request = {.ifr_ifindex = (int)a->info.ifa_index};

	if (ioctl(fd, SIOCGIFNAME, &request) < 0 || ioctl(fd, SIOCGIFFLAGS, &request) < 0)
		return false;
	snprintf(a->place, sizeof(a->place), "%.15s/%u", request.ifr_name, a->info.ifa_prefixlen);
	return (request.ifr_flags & (IFF_UP | IFF_LOOPBACK)) == IFF_UP;
}

static void mark_virtual(struct local_address *all, size_t n)
{
	struct floating floating;

	floating_read_active(&floating);
	for (size_t i = 0; i < n; i++) {
		if (floating_has(&floating, all[i].text))
			all[i].tenure = TENURE_VIRTUAL;
	}
}

/* Reads the usable addresses of all interfaces from the kernel's table; getifaddrs() would omit their flags. The caller frees
 * *ret. */
static size_t kernel_addresses(int fd, struct local_address **ret)
{
	const struct {
		struct nlmsghdr head;
		struct ifaddrmsg info;
	} request = {.head = {.nlmsg_len = sizeof(request),
			     .nlmsg_type = RTM_GETADDR,
			     .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP}};
	CLEANUP(freep) struct nlmsghdr *part = xmalloc(DUMP_PART_MAX);
	bool more = send(fd, &request, sizeof(request), 0) > 0;
	int len;
	size_t n = 0;

	while (more && (len = (int)recv(fd, part, DUMP_PART_MAX, MSG_DONTWAIT)) > 0) {
		for (struct nlmsghdr *m = part; NLMSG_OK(m, (size_t)len);
			m = netlink_skip(m, m->nlmsg_len, &len)) {
			more = m->nlmsg_type == RTM_NEWADDR;
			if (!more)
				break;
			*ret = xrealloc(*ret, n + 1, sizeof(**ret));
			local_address_parse(*ret + n, m);
			if (*(*ret)[n].text && (*ret)[n].tenure != TENURE_UNUSABLE)
				n++;
		}
	}
	return n;
}

static int netlink_open(void)
{
	return socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
}

/* Reads those addresses that may lead to other servers. The caller frees *ret. */
static size_t local_addresses(struct local_address **ret)
{
	CLEANUP(closep) int fd = netlink_open();
	size_t all = fd < 0 ? 0 : kernel_addresses(fd, ret), n = 0;

	for (size_t i = 0; i < all; i++) {
		if (local_address_find_place(*ret + i, fd))
			(*ret)[n++] = (*ret)[i];
	}
	mark_virtual(*ret, n);
	return n;
}

static bool network_contains(const struct local_address *a, const unsigned char *bytes)
{
	unsigned whole = a->info.ifa_prefixlen / 8, rest = a->info.ifa_prefixlen % 8;

	return memcmp(a->bytes, bytes, whole) == 0 &&
	       (!rest || (a->bytes[whole] ^ bytes[whole]) >> (8 - rest) == 0);
}

/* True: whoever reaches `of` can be expected to reach `a`. */
static bool is_alternative(const struct local_address *a, const struct local_address *of)
{
	if (a->info.ifa_family != of->info.ifa_family)
		return false;
	/* the subnet of one interface may contain that of another */
	if (a->info.ifa_index != of->info.ifa_index && !is_host_prefix(&of->info))
		return false;
	if (network_contains(a, of->bytes))
		return true;
	/* it has no subnet, or one that is being renumbered */
	return a->info.ifa_index == of->info.ifa_index && a->tenure < of->tenure &&
	       (is_host_prefix(&of->info) || (of->info.ifa_flags & IFA_F_DEPRECATED));
}

/* A server that hands a whole subnet to keepalived talks to the others in another one, most likely on the same wire. */
static const struct local_address *fixed_substitute(
	const struct local_address *all, size_t n, const struct local_address *of)
{
	const struct local_address *best = of;

	for (const struct local_address *a = all; a < all + n; a++) {
		if (a->tenure > TENURE_RENEWED || a->info.ifa_family != of->info.ifa_family)
			continue;
		if (a->info.ifa_index == of->info.ifa_index)
			return a;
		if (best == of)
			best = a;
	}
	return best;
}

static const struct local_address *lasting_of(
	const struct local_address *all, size_t n, const struct local_address *given)
{
	const struct local_address *best = given;

	for (const struct local_address *a = all; a < all + n; a++) {
		/* a floating address without any mark is added after the server's own */
		bool alike = MAX(a->tenure, best->tenure) <= TENURE_RENEWED ||
			     (a->tenure == TENURE_FLOATING && best->tenure == TENURE_FLOATING);

		if (is_alternative(a, given) &&
			(alike ? a->created < best->created : a->tenure < best->tenure))
			best = a;
	}
	return best->tenure == TENURE_VIRTUAL ? fixed_substitute(all, n, best) : best;
}

struct address_survey *address_survey_new(void)
{
	struct address_survey *s = xcalloc(1, sizeof(*s));

	s->n = local_addresses(&s->all);
	return s;
}

void address_survey_free(struct address_survey *s)
{
	if (!s)
		return;
	free(s->all);
	free(s);
}

static const struct local_address *survey_find(const struct address_survey *s, const char *address)
{
	for (size_t i = 0; i < s->n; i++) {
		if (text_eq(s->all[i].text, address))
			return &s->all[i];
	}
	return NULL;
}

const char *address_survey_place(const struct address_survey *s, const char *address)
{
	const struct local_address *found = survey_find(s, address);

	return found ? found->place : NULL;
}

const char *address_survey_successor(const struct address_survey *s, const char *address)
{
	const struct local_address *given = survey_find(s, address), *best;

	if (!given || given->tenure != TENURE_EXPIRING)
		return NULL;
	best = lasting_of(s->all, s->n, given);
	return best == given ? NULL : best->text;
}

const char *address_survey_near(
	const struct address_survey *s, const char *address, const char *place)
{
	const int family = address && strchr(address, ':') ? AF_INET6 : AF_INET;
	const struct local_address *in_network = NULL, *on_interface = NULL;
	unsigned char bytes[sizeof(struct in6_addr)] = {0};
	const char *prefix = strchr(place, '/');

	if (!address || inet_pton(family, address, bytes) != 1)
		return NULL;
	for (size_t i = 0; i < s->n; i++) {
		const struct local_address *a = &s->all[i];
		/* A larger network, such as that of the campus, may contain the home's. */
		bool same_size = !prefix || text_eq(strchr(a->place, '/'), prefix);

		if (a->info.ifa_family != family || a->tenure > TENURE_RENEWED)
			continue;
		if (!in_network && same_size && network_contains(a, bytes))
			in_network = a;
		if (!on_interface && prefix &&
			strncmp(a->place, place, (size_t)(prefix - place) + 1) == 0)
			on_interface = a;
	}
	if (!in_network && !on_interface)
		return NULL;
	return lasting_of(s->all, s->n, in_network ? in_network : on_interface)->text;
}

uint64_t address_survey_digest(const struct address_survey *s)
{
	static const struct hash_key fixed;
	uint64_t sum = 0;

	for (size_t i = 0; i < s->n; i++)
		sum += hash_bytes(&fixed, s->all[i].text, strlen(s->all[i].text));
	return sum;
}

const char *address_survey_lasting(const struct address_survey *s, const char *address)
{
	const struct local_address *given = survey_find(s, address);

	return given ? lasting_of(s->all, s->n, given)->text : address;
}

char *address_lasting(const char *address)
{
	CLEANUP(address_survey_freep) struct address_survey *s = address_survey_new();

	return xstrdup(address_survey_lasting(s, address));
}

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

/* Finds the address from which the kernel would route to a numeric host: the local address of a connected UDP socket.
 * Returns 0, 1 if the host or that address is not usable as text, or the kernel's error. */
static int route_source(const char *host, char ret[INET6_ADDRSTRLEN])
{
	const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_DGRAM};
	struct addrinfo *ai = NULL;
	struct sockaddr_storage local;
	socklen_t len = sizeof(local);
	CLEANUP(closep) int fd = -1;
	int rc;

	if (getaddrinfo(host, "2379", &hints, &ai) != 0)
		return 1;
	fd = socket(ai->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0 || connect(fd, ai->ai_addr, ai->ai_addrlen) < 0 ||
		getsockname(fd, (struct sockaddr *)&local, &len) < 0)
		rc = -errno;
	else
		rc = address_text((struct sockaddr *)&local, ret) ? 0 : 1;
	freeaddrinfo(ai);
	return rc;
}

bool address_lacks_route(const char *address)
{
	char from[INET6_ADDRSTRLEN];

	return route_source(address, from) < 0;
}

/* Begins the list with the source of the route to the endpoint. other: not if the endpoint is on this host. */
static void add_route_to(
	const struct address_survey *s, struct address_list *list, const char *endpoint, bool other)
{
	char from[INET6_ADDRSTRLEN];
	struct url url;

	if (url_parse(&url, endpoint) < 0 || route_source(url.host, from) != 0)
		return;
	if (!other || !text_eq(from, url.host))
		list->at[list->n++] = xstrdup(other ? address_survey_lasting(s, from) : from);
}

void address_survey_list(const struct address_survey *s, struct address_list *list,
	const char *configured, const char *const *endpoints, size_t n_endpoints)
{
	const struct local_address *all = s->all;
	const size_t n = s->n;

	memset(list, 0, sizeof(*list));
	if (configured)
		address_add(list, configured);
	for (size_t i = 0; i < n_endpoints && !list->n; i++)
		add_route_to(s, list, endpoints[i], true);
	list->guessed = !list->n;
	for (size_t i = 0; i < n_endpoints && !list->n; i++)
		add_route_to(s, list, endpoints[i], false);
	/* Interfaces keep their order: a bridge for containers has a permanent address, but leads to no other server. */
	for (size_t i = 0; i < n && !list->n; i++) {
		if (all[i].tenure < TENURE_EXPIRING)
			list->at[list->n++] = xstrdup(lasting_of(all, n, &all[i])->text);
	}
	for (enum tenure tenure = 0; tenure < TENURE_UNUSABLE; tenure++) {
		for (size_t i = 0; i < n; i++) {
			if (all[i].tenure == tenure)
				address_add(list, all[i].text);
		}
	}
	if (!list->n)
		address_add(list, "127.0.0.1");
}

void address_list_init(struct address_list *list, const char *configured,
	const char *const *endpoints, size_t n_endpoints)
{
	CLEANUP(address_survey_freep) struct address_survey *s = address_survey_new();

	address_survey_list(s, list, configured, endpoints, n_endpoints);
}

void address_list_done(struct address_list *list)
{
	for (size_t i = 0; i < list->n; i++)
		free(list->at[i]);
	memset(list, 0, sizeof(*list));
}

/* Returns 1 if an interface has the address, 0 if none has, and a negative errno for a name or if the kernel can't be asked. A
 * trial with bind() would succeed for a broadcast address, and with ip_nonlocal_bind for any. */
static int address_look_up(const char *address)
{
	const int family = strchr(address, ':') ? AF_INET6 : AF_INET;
	unsigned char bytes[sizeof(struct in6_addr)] = {0};
	CLEANUP(freep) struct local_address *all = NULL;
	CLEANUP(closep) int fd = netlink_open();
	size_t n;

	if (fd < 0)
		return -errno;
	if (inet_pton(family, address, bytes) != 1)
		return -EINVAL;
	n = kernel_addresses(fd, &all);
	for (const struct local_address *a = all; n--; a++) {
		/* The loopback interface has its whole network. */
		bool whole = text_starts(a->text, "127.");

		if (a->info.ifa_family != family)
			continue;
		if (whole ? network_contains(a, bytes) : !memcmp(a->bytes, bytes, sizeof(bytes)))
			return 1;
	}
	return 0;
}

bool address_is_here(const char *address)
{
	return address_look_up(address) > 0;
}

bool address_is_foreign(const char *address)
{
	return address && address_look_up(address) == 0;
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

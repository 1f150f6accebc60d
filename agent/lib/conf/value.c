/*
 * Two checks concern more than the form of a value: a URL with a user name is refused, because its password would be
 * logged with the endpoint; and the state folder must not be in /var/lib/confluent, which members may share over NFS.
 */
#include "config.h"
#include "conf/value.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "base/url.h"
#include "conf/conf.h"

#define LETTERS_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static bool is_printable(const char *s)
{
	for (; *s; s++)
		if ((unsigned char)*s < 0x20 || *s == 0x7f)
			return false;
	return true;
}

bool conf_is_ip(const char *s)
{
	struct in6_addr addr;

	return inet_pton(AF_INET, s, &addr) == 1 || inet_pton(AF_INET6, s, &addr) == 1;
}

/* True: a name of letters, digits, '-', '_' and dots. Digits and dots alone are a mistyped address. */
static bool is_host_name(const char *s)
{
	if (strlen(s) > 253 || s[strspn(s, "0123456789.")] == '\0')
		return false;
	while (*s) {
		size_t len = strspn(s, LETTERS_DIGITS "-_");

		if (len < 1 || len > 63 || *s == '-')
			return false;
		s += len;
		if (*s == '.' && s[1])
			s++;
		else if (*s)
			return false;
	}
	return true;
}

/* This is stricter than url_parse(), and says what is wrong. */
int check_url(const char *value, struct err *why)
{
	const char *rest = url_after_scheme(value);
	CLEANUP(freep) char *host = NULL;
	struct in6_addr addr;
	int port = 0;

	if (!rest)
		return err_set(why, -EINVAL, "is not a URL");
	if (strchr(rest, '@'))
		return err_set(why, -EINVAL,
			"contains credentials, which belong in etcd.user and etcd.password_file");
	if (rest[strcspn(rest, "/?#")])
		return err_set(why, -EINVAL, "has a path after the port");
	if (text_host_port(rest, &host, &port) < 0)
		return err_set(why, -EINVAL, "has no host or an invalid port");
	if (!port)
		return err_set(why, -EINVAL, "has no port");
	if (*rest == '[' ? inet_pton(AF_INET6, host, &addr) != 1
			 : !is_host_name(host) && inet_pton(AF_INET, host, &addr) != 1)
		return err_set(why, -EINVAL, "has an invalid host");
	return 0;
}

bool conf_host_is_loopback(const char *host)
{
	/* Enterprise Linux has the further names in /etc/hosts. */
	static const char *const names[] = {"localhost", "localhost.", "localhost.localdomain",
		"localhost4", "localhost4.localdomain4", "localhost6", "localhost6.localdomain6"};
	const char *domain = strrchr(host, '.');
	struct in6_addr six;
	struct in_addr four;

	/* Resolvers also take short forms, such as 127.1. */
	if (inet_aton(host, &four))
		return (ntohl(four.s_addr) >> 24) == IN_LOOPBACKNET || four.s_addr == INADDR_ANY;
	if (inet_pton(AF_INET6, host, &six) == 1)
		return IN6_IS_ADDR_LOOPBACK(&six) || IN6_IS_ADDR_UNSPECIFIED(&six) ||
		       (IN6_IS_ADDR_V4MAPPED(&six) && six.s6_addr[12] == IN_LOOPBACKNET);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		if (strcasecmp(host, names[i]) == 0)
			return true;
	}
	return domain && domain > host && strcasecmp(domain, ".localhost") == 0;
}

bool conf_url_is_loopback(const char *url)
{
	struct url parsed;

	return url_parse(&parsed, url) == 0 && conf_host_is_loopback(parsed.host);
}

int check_prefix(const char *value, struct err *why)
{
	size_t len = strlen(value);

	if (value[0] != '/')
		return err_set(why, -EINVAL, "does not start with '/'");
	if (value[len - 1] != '/')
		return err_set(why, -EINVAL, "does not end with '/'");
	if (len == 1)
		return err_set(why, -EINVAL, "would cover all keys in etcd");
	if (strstr(value, "//"))
		return err_set(why, -EINVAL, "has an empty path component");
	if (value[strspn(value, LETTERS_DIGITS "/-_.")])
		return err_set(why, -EINVAL,
			"contains characters other than letters, digits, '/', '-', '_' and '.'");
	return 0;
}

int check_path(const char *value, struct err *why)
{
	if (value[0] != '/')
		return err_set(why, -EINVAL, "is not an absolute path");
	if (!is_printable(value))
		return err_set(why, -EINVAL, "contains control characters");
	return 0;
}

int check_state_dir(const char *value, struct err *why)
{
	const char *rest = text_after(value, "/var/lib/confluent");

	if (rest && (*rest == '\0' || *rest == '/'))
		return err_set(
			why, -EINVAL, "is in /var/lib/confluent, which management servers share");
	return check_path(value, why);
}

int check_unit(const char *value, struct err *why)
{
	const char *type = strrchr(value, '.');

	if (value[0] == '/')
		return check_path(value, why);
	if (value[strspn(value, LETTERS_DIGITS ":-_.\\@")])
		return err_set(
			why, -EINVAL, "contains characters that are not allowed in a unit name");
	if (!type || type == value || (!text_eq(type, ".service") && !text_eq(type, ".scope")))
		return err_set(why, -EINVAL, "is not the name of a service");
	return 0;
}

int check_target(const char *value, struct err *why)
{
	if (text_eq(value, "stderr"))
		return 0;
	return check_path(value, why);
}

int check_user(const char *value, struct err *why)
{
	if (strchr(value, ' ') || !is_printable(value))
		return err_set(why, -EINVAL, "contains spaces or control characters");
	return 0;
}

int check_name(const char *value, struct err *why)
{
	if (!name_valid(value))
		return err_set(why, -EINVAL, "is not a valid member name");
	return 0;
}

int check_address(const char *value, struct err *why)
{
	struct in6_addr six;
	struct in_addr four;

	if (!conf_is_ip(value) && !is_host_name(value))
		return err_set(why, -EINVAL, "is not an address");
	if ((inet_pton(AF_INET, value, &four) == 1 && four.s_addr == INADDR_ANY) ||
		(inet_pton(AF_INET6, value, &six) == 1 && IN6_IS_ADDR_UNSPECIFIED(&six)))
		return err_set(why, -EINVAL, "is not an address that others can connect to");
	return 0;
}

int check_listen(const char *value, struct err *why)
{
	CLEANUP(freep) char *host = NULL;
	struct in6_addr addr;
	int port = 0;

	if (text_host_port(value, &host, &port) < 0)
		return err_set(why, -EINVAL, "has no address or an invalid port");
	if (inet_pton(*value == '[' || strchr(host, ':') ? AF_INET6 : AF_INET, host, &addr) != 1)
		return err_set(why, -EINVAL, "has no IP address");
	return port ? 0 : err_set(why, -EINVAL, "has no port");
}

static int (*silence_check)(const char *value, struct err *why);

void conf_set_silence_check(int (*check)(const char *value, struct err *why))
{
	silence_check = check;
}

int check_silence(const char *value, struct err *why)
{
	if (silence_check && silence_check(value, why) < 0)
		return err_wrap(why, -EINVAL, "is invalid");
	return 0;
}

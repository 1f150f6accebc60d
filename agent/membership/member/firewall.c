#include "config.h"
#include "member/firewall.h"

#include <arpa/inet.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/unit.h"
#include "conf/conf.h"

#define UFW_CONF_MAX ((size_t)64 << 10)
/* No command comes near it. */
#define COMMAND_MAX 4096
#define NFT_RULE    "nft --echo 'insert rule inet filter input "
#define RICH_RULE   " --add-rich-rule='rule family=%s source address=%s "
/* Those of etc/firewalld.xml. */
#define SERVICE_PORTS "13002,13003"

struct opening {
	int public_port; /* 0: none */
	const char *member;
	bool ipv6;
	const char *ports; /* for that member, separated by commas */
	const char *end;   /* of a command */
};

static void write_firewalld(const struct opening *o, struct buf *b)
{
	const char *family = o->ipv6 ? "ipv6" : "ipv4";

	(void)buf_str(b, "firewall-cmd --permanent");
	if (o->public_port)
		(void)buf_printf(
			b, " --add-port=%d/tcp && firewall-cmd --permanent", o->public_port);
	if (text_eq(o->ports, SERVICE_PORTS))
		(void)buf_printf(b, RICH_RULE "service name=collective accept'", family, o->member);
	else
		(void)buf_printf(b, RICH_RULE "port port='{%s}' protocol=tcp accept'", family,
			o->member, o->ports);
}

static void write_ufw(const struct opening *o, struct buf *b)
{
	if (o->public_port)
		(void)buf_printf(b, "ufw allow %d/tcp && ", o->public_port);
	(void)buf_printf(b, "ufw allow proto tcp from %s to any port %s", o->member, o->ports);
}

/* nft prints the rules only if they were accepted, in the form that the file for the next boot needs. Each gets
 * a call of its own: in a batch, it would print a handle that does not exist at the next boot. */
static void write_nftables(const struct opening *o, struct buf *b)
{
	if (o->public_port)
		(void)buf_printf(b, NFT_RULE "tcp dport %d accept'%s && ", o->public_port, o->end);
	(void)buf_printf(b, NFT_RULE "%s saddr %s tcp dport {%s} accept'", o->ipv6 ? "ip6" : "ip",
		o->member, o->ports);
}

static bool firewalld_is_off(void)
{
	return unit_is_unused("", "firewalld.service");
}

/* Its unit is enabled in any case. */
static bool ufw_is_off(void)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(UFW_CONF_MAX);

	return file_read("/etc/ufw/ufw.conf", &text, NULL) == 0 &&
	       strstr(buf_cstr(&text), "\nENABLED=no");
}

/* The first that is installed and not switched off manages the firewall; nftables is there on every system. */
static const struct {
	const char *name, *file;
	void (*write)(const struct opening *o, struct buf *b);
	const char *end;
	bool (*is_off)(void); /* NULL: never */
} firewalls[] = {
	{"firewalld", "/usr/bin/firewall-cmd", write_firewalld, " && firewall-cmd --reload",
		firewalld_is_off},
	{"ufw", "/usr/sbin/ufw", write_ufw, "", ufw_is_off},
	{"nftables-sysconfig", "/etc/sysconfig/nftables.conf", write_nftables,
		" >> /etc/sysconfig/nftables.conf"},
	{"nftables", NULL, write_nftables, " >> /etc/nftables.conf"},
};

const char *firewall_name(void)
{
	size_t i;

	for (i = 0; firewalls[i].file; i++) {
		if (access(firewalls[i].file, F_OK) < 0)
			continue;
		if (!firewalls[i].is_off || !firewalls[i].is_off())
			break;
	}
	return firewalls[i].name;
}

char *firewall_command(
	const char *name, const struct conf *conf, int member_port, int port, const char *member)
{
	const int client = conf->etcd.client_port, peer = conf->etcd.peer_port;
	const bool other = port && port != member_port && port != client && port != peer;
	CLEANUP(freep)
	char *ports = other ? xasprintf("%d,%d,%d", client, peer, port)
			    : xasprintf("%d,%d", client, peer);
	struct opening opening = {
		.public_port = member_port, .member = "MEMBER_ADDRESS", .ports = ports};
	struct buf b = BUF_INIT(COMMAND_MAX);
	struct in6_addr parsed;
	size_t i = 0;

	/* Root pastes the command, and the address may have come from another server. */
	opening.ipv6 = member && inet_pton(AF_INET6, member, &parsed) == 1;
	if (opening.ipv6 || (member && inet_pton(AF_INET, member, &parsed) == 1))
		opening.member = member;
	while (firewalls[i].file && !text_eq(firewalls[i].name, name))
		i++;
	opening.end = firewalls[i].end;
	firewalls[i].write(&opening, &b);
	(void)buf_str(&b, firewalls[i].end);
	return buf_take(&b);
}

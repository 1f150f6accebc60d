#include "config.h"
#include "member/firewall.h"

#include <stdbool.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"

#define COMMAND_MAX 4096
/* nft prints the rule only if it was accepted, in the form that the file for the next boot needs. */
#define NFT_INSERT "nft --echo insert rule inet filter input tcp dport { "

/* Those of etc/firewalld.xml. */
static const int service_ports[] = {13001, 13002, 13003};

/* The first that is installed manages the firewall; nftables is there on every system. */
static const struct {
	const char *name, *file;
	const char *begin, *before, *after, *between, *end;
	const char *service; /* the whole command, for the default ports */
} firewalls[] = {
	{"firewalld", "/usr/bin/firewall-cmd", "firewall-cmd --permanent", " --add-port=", "/tcp",
		"", " && firewall-cmd --reload",
		"firewall-cmd --permanent --add-service=collective && firewall-cmd --reload"},
	{"ufw", "/usr/sbin/ufw", "ufw allow ", "", "", ",", "/tcp"},
	{"nftables-sysconfig", "/etc/sysconfig/nftables.conf", NFT_INSERT, "", "", ", ",
		" } accept >> /etc/sysconfig/nftables.conf"},
	{"nftables", NULL, NFT_INSERT, "", "", ", ", " } accept >> /etc/nftables.conf"},
};

const char *firewall_name(void)
{
	size_t i = 0;

	while (firewalls[i].file && access(firewalls[i].file, F_OK) < 0)
		i++;
	return firewalls[i].name;
}

char *firewall_command(const char *name, const struct conf *conf, int member_port, int port)
{
	const int ports[] = {member_port, conf->etcd.client_port, conf->etcd.peer_port, port};
	bool other = port && port != ports[0] && port != ports[1] && port != ports[2];
	size_t n = ARRAY_SIZE(ports) - !other;
	CLEANUP(buf_done) struct buf b = BUF_INIT(COMMAND_MAX);
	size_t i = 0;
	int rc;

	while (firewalls[i].file && !text_eq(firewalls[i].name, name))
		i++;
	if (firewalls[i].service && !other &&
		memcmp(ports, service_ports, sizeof(service_ports)) == 0)
		return xstrdup(firewalls[i].service);
	rc = buf_str(&b, firewalls[i].begin);
	for (size_t first = !member_port, k = first; k < n && rc == 0; k++)
		rc = buf_printf(&b, "%s%s%d%s", k > first ? firewalls[i].between : "",
			firewalls[i].before, ports[k], firewalls[i].after);
	if (rc == 0)
		rc = buf_str(&b, firewalls[i].end);
	return xstrdup(rc == 0 ? buf_cstr(&b) : "");
}

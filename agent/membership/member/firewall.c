#include "config.h"
#include "member/firewall.h"

#include <unistd.h>

#include "base/buf.h"
#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"

#define COMMAND_MAX 4096

/* The first that is installed manages the firewall; nftables is there on every system. */
static const struct {
	const char *name, *program;
	const char *begin, *before, *after, *between, *end;
} firewalls[] = {
	{"firewalld", "/usr/bin/firewall-cmd", "firewall-cmd --permanent", " --add-port=", "/tcp",
		"", " && firewall-cmd --reload"},
	{"ufw", "/usr/sbin/ufw", "ufw allow ", "", "", ",", "/tcp"},
	{"nftables", NULL, "nft insert rule inet filter input tcp dport { ", "", "", ", ",
		" } accept"},
};

const char *firewall_name(void)
{
	size_t i = 0;

	while (firewalls[i].program && access(firewalls[i].program, X_OK) < 0)
		i++;
	return firewalls[i].name;
}

char *firewall_command(const char *name, const int *ports, size_t n)
{
	struct buf b = BUF_INIT(COMMAND_MAX);
	size_t i = 0;
	int rc;

	while (firewalls[i].program && !text_eq(firewalls[i].name, name))
		i++;
	rc = buf_str(&b, firewalls[i].begin);
	for (size_t k = 0; k < n && rc == 0; k++)
		rc = buf_printf(&b, "%s%s%d%s", k ? firewalls[i].between : "", firewalls[i].before,
			ports[k], firewalls[i].after);
	if (rc == 0)
		rc = buf_str(&b, firewalls[i].end);
	return rc == 0 ? buf_take(&b) : xstrdup("");
}

#include "config.h"
#include "probe/bmc.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "model/db.h"

#define IPMI_PORT  623
#define HTTPS_PORT 443
/* Links with two or four addresses would each be a network. */
#define PREFIX_V4_MAX 29
#define PREFIX_V6     64

/* Any other method is probed on HTTPS_PORT. */
static const struct {
	const char *name;
	int port; /* 0: the node has no BMC of its own */
} methods[] = {
	{"", IPMI_PORT}, /* the default of confluent 3 */
	{"ipmi", IPMI_PORT},
	{"deltapdu", 80},
	{"enclosure", 0},
	{"null", 0},
	{"pdu", 0},
	{"proxmox", 0},
	{"vcenter", 0},
};

static int method_port(const char *method)
{
	for (size_t i = 0; i < ARRAY_SIZE(methods); i++) {
		if (text_eq(method, methods[i].name))
			return methods[i].port;
	}
	return HTTPS_PORT;
}

/* Ends the text before the separator. Returns the number that follows it; 0: there is none up to max. */
static int cut_number(char *separator, int max)
{
	int64_t number;

	if (!separator)
		return 0;
	*separator = '\0';
	return num_i64_range(separator + 1, 1, max, &number) == 0 ? (int)number : 0;
}

static bool is_host(const char *text)
{
	const char *c = text;

	while (text_is_alnum(*c) || (*c && strchr(".-_:%", *c)))
		c++;
	return !*c && c > text && c - text <= BMC_HOST_MAX;
}

/* Like confluent, it takes the usual port in place of an invalid one. */
bool bmc_endpoint_parse(const char *manager, const char *method, struct bmc_endpoint *ret)
{
	CLEANUP(freep) char *text = xstrdup(manager);
	const int usual = method_port(method);
	const int prefix = cut_number(strchr(text, '/'), 128);
	char *rest = text, *host = text_take_word(&rest, " \t"), *bracket;
	int port = 0;

	if (!usual || !host || text_take_word(&rest, " \t"))
		return false;
	bracket = *host == '[' ? strchr(host, ']') : NULL;
	if (bracket) {
		port = cut_number(strchr(bracket, ':'), UINT16_MAX);
		*bracket = '\0';
		host++;
	} else if (strchr(host, ':') == strrchr(host, ':')) {
		port = cut_number(strchr(host, ':'), UINT16_MAX);
	}
	if (!is_host(host))
		return false;
	*ret = (struct bmc_endpoint){
		.host = xstrdup(host),
		.port = port ? port : usual,
		.ipmi = usual == IPMI_PORT,
		.prefix = (unsigned)prefix,
	};
	return true;
}

bool bmc_endpoint_of(const struct db *db, uint32_t node, struct bmc_endpoint *ret)
{
	CLEANUP(buf_done) struct buf manager = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	CLEANUP(buf_done) struct buf method = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct db_value value;

	if (!db_node_value(db, node, "hardwaremanagement.manager", &value) ||
		db_node_text(db, node, &value, &manager, NULL) < 0)
		return false;
	if (db_node_value(db, node, "hardwaremanagement.method", &value) &&
		db_node_text(db, node, &value, &method, NULL) < 0)
		return false;
	return bmc_endpoint_parse(buf_cstr(&manager), buf_cstr(&method), ret);
}

static unsigned prefix_length(const struct bmc_endpoint *endpoint, bool v4, enum bmc_guess guess)
{
	if (endpoint->prefix)
		return MIN(endpoint->prefix, v4 ? PREFIX_V4_MAX : (unsigned)PREFIX_V6);
	if (!v4)
		return PREFIX_V6;
	return guess == BMC_NARROW ? 26 : 24;
}

void bmc_subnet(const struct bmc_endpoint *endpoint, const struct host *addresses,
	enum bmc_guess guess, char ret[BMC_SUBNET_MAX])
{
	union host_address first = addresses->at[0];
	const bool v4 = first.any.sa_family == AF_INET;
	const unsigned length = prefix_length(endpoint, v4, guess);
	uint8_t *bytes = v4 ? (uint8_t *)&first.v4.sin_addr : first.v6.sin6_addr.s6_addr;
	const char *zone = strchr(endpoint->host, '%');
	char text[INET6_ADDRSTRLEN];

	if (!addresses->n) {
		snprintf(ret, BMC_SUBNET_MAX, "an unresolved network");
		return;
	}
	for (unsigned bit = length; bit < (v4 ? 32 : 128); bit++)
		bytes[bit / 8] &= (uint8_t) ~(0x80 >> bit % 8);
	inet_ntop(first.any.sa_family, bytes, text, sizeof(text));
	snprintf(ret, BMC_SUBNET_MAX, "%s%.16s/%u", text, zone ? zone : "", length);
}

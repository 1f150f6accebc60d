#include "config.h"
#include "bridge/node_report.h"

#include "base/text.h"
#include "bridge/message.h"
#include "expression/attribute.h"
#include "model/db.h"
#include "model/deployment.h"

static bool is_discovered(const char *name, bool alone)
{
	if (text_starts(name, "id.") || attribute_matches("net*.hwaddr", name))
		return true;
	/* A certificate alone is pinned during a user's command, which must not wait for quorum. */
	return !alone &&
	       (text_eq(name, "pubkeys.tls_hardwaremanager") || text_eq(name, DB_MANAGER) ||
		       text_eq(name, "hardwaremanagement.manager"));
}

/* What a user sets usually arrives as a bare string. Confluent wraps most of what it sets for a node in {"value":…}. */
static enum node_report report_of_attribute(const json *attribute, bool alone)
{
	const char *name = json_name(attribute), *wrapped = message_text(attribute, "value");

	if (text_eq(name, DEPLOYMENT_CLIENT))
		return REPORT_ADDRESS;
	if (text_starts(name, DEPLOYMENT_STATE))
		return REPORT_STATE;
	if (text_eq(name, APIKEY_ARMED) && text_eq(json_text(attribute), ""))
		return REPORT_DISARM;
	if (text_eq(name, APIKEY_SEALED) && wrapped)
		return REPORT_SEALED_KEY;
	if (text_eq(name, DEPLOYMENT_PENDING) && text_eq(wrapped, ""))
		return REPORT_PROFILE;
	if ((text_eq(name, DEPLOYMENT_STAGED) || text_eq(name, DEPLOYMENT_PROFILE)) && wrapped)
		return REPORT_PROFILE;
	if (text_eq(name, DEPLOYMENT_LOCK) && text_eq(json_text(attribute), "locked") && !alone)
		return REPORT_PROFILE;
	if (text_eq(name, APIKEY_HASH) && message_text(attribute, "hashvalue"))
		return REPORT_KEY;
	return json_text(attribute) && is_discovered(name, alone) ? REPORT_DISCOVERY : REPORT_NONE;
}

enum node_report node_report_of(const json *call, const json **ret_node)
{
	const json *tenant = json_first(json_get(call, "args"));
	const json *nodes = tenant ? json_next(tenant) : NULL;
	const json *node = json_first(nodes), *attribute;
	enum node_report all = REPORT_NONE;

	if (!text_eq(message_text(call, "function"), "_rpc_master_set_node_attributes") ||
		!json_is_object(nodes) || json_count(nodes) != 1 || !json_is_object(node))
		return REPORT_NONE;
	json_foreach (attribute, node) {
		const enum node_report one = report_of_attribute(attribute, json_count(node) == 1);

		if (one == REPORT_NONE || (all != REPORT_NONE && one != all))
			return REPORT_NONE;
		all = one;
	}
	*ret_node = node;
	return all;
}

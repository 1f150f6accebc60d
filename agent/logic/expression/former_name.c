#include "config.h"
#include "expression/former_name.h"

#include <stdio.h>

#include "base/text.h"

#define PLAIN  "custom."
#define SECRET "custom.nodesecret."

/* What confluent 4.0.4 and its development version had, and release 0.9.0 lacked. */
static const char *const renamed[] = {"deployment.clear_storage", "deployment.installedargs",
	"deployment.kernelargs", "net.lease_time", "secret.adminpassword", "secret.adminuser",
	"secret.initialhardwaremanagementpassword", "secret.initialhardwaremanagementuser",
	"snmp.authprotocol", NULL};

static bool was_renamed(const struct catalog *catalog, const char *name)
{
	char general[ATTRIBUTE_NAME_MAX + 1];

	if (text_starts(name, "crypted.") || !attribute_name_valid(name))
		return false;
	if (text_is_among(text_starts(name, "net.") ? attribute_general_name(name, general) : name,
		    renamed))
		return true;
	if (attribute_is_built_in(name))
		return false;
	/* No site chooses a name such as custom.nodesecret.secret.NAME, and nodes could read its value. */
	if (text_starts(name, "secret."))
		return catalog_is_listed(catalog, name);
	return catalog_has_former(catalog, name);
}

const char *former_name_meaning(const struct catalog *catalog, const char *name)
{
	const char *secret = text_after(name, SECRET), *plain = text_after(name, PLAIN);

	if (secret)
		return text_starts(secret, "secret.") && was_renamed(catalog, secret) ? secret
										      : NULL;
	return plain && !text_starts(plain, "secret.") && was_renamed(catalog, plain) ? plain
										      : NULL;
}

const char *former_name_of(
	const struct catalog *catalog, const char *name, char dst[ATTRIBUTE_NAME_MAX + 1])
{
	const char *prefix = text_starts(name, "secret.") ? SECRET : PLAIN;

	if (!was_renamed(catalog, name) ||
		snprintf(dst, ATTRIBUTE_NAME_MAX + 1, "%s%s", prefix, name) > ATTRIBUTE_NAME_MAX)
		return NULL;
	return dst;
}

const char *former_name_resolve(const struct catalog *catalog, const char *name)
{
	const char *meaning = former_name_meaning(catalog, name);

	return meaning ? meaning : name;
}

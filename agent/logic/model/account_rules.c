#include "config.h"
#include "model/account_rules.h"

#include <string.h>

#include "base/text.h"

bool account_role_is_built_in(const char *role)
{
	static const char *const roles[] = {ACCOUNT_BUILT_IN_ROLES, NULL};

	return role && text_is_among(role, roles);
}

bool account_attribute_is_secret(const char *name)
{
	return text_starts(name, "secret.") || text_starts(name, "crypted.");
}

bool account_name_fits_path(const char *name)
{
	return !strchr(name, '/') && *name != ' ' && !text_eq(strrchr(name, ' '), " ");
}

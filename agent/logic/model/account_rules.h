/* The rules for confluent's users and user groups that both the agent and the commands apply. */
#ifndef MODEL_ACCOUNT_RULES_H
#define MODEL_ACCOUNT_RULES_H

#define ACCOUNT_BUILT_IN_ROLES "Administrator", "Operator", "Monitor", "Stub"

/* Returns false for a role that the site defines, and for NULL. */
bool account_role_is_built_in(const char *role);
/* Returns true if the name can be a component of a path: it has no '/', and no space at either end. */
bool account_name_fits_path(const char *name);
/* Returns true for `secret.*` and `crypted.*`, whether the name is known or not. */
bool account_attribute_is_secret(const char *name);

#endif

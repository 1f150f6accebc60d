/*
 * confluentdbutil restores only some attributes of a user, and which ones depends on its version: 3.15 drops `webauthid`,
 * without which a user's passkeys don't work. This adds all others to the database that it has made.
 */
#ifndef CLI_HARDWARE_ACCOUNTS_H
#define CLI_HARDWARE_ACCOUNTS_H

#include "cli/enable/hardware_server.h"

/* database: the folder into which the dump was restored. No confluent may be using it. */
[[nodiscard]] int hardware_complete_accounts(
	const struct server_user *user, const char *database, const char *dump, struct err *err);

#endif

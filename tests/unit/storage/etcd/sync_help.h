/*
 * A core in virtual time, and its actions as text.
 */
#ifndef TESTS_UNIT_ETCD_SYNC_HELP_H
#define TESTS_UNIT_ETCD_SYNC_HELP_H

#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/macros.h"
#include "etcd/sync_core.h"

#define SEC USEC_PER_SEC

static struct etcd_sync_core core;
static usec_t now;
static char told[1024];

/* The actions since the last time, as text. */
static inline const char *actions(void)
{
	static const char *const names[] = {"drop", "list", "watch", "check", "compare", "expect",
		"skip", "END", "LIVE", "LOST", "OTHER"};
	struct etcd_sync_action action;

	told[0] = '\0';
	while (etcd_sync_core_next(&core, &action)) {
		size_t len = strlen(told);

		snprintf(told + len, sizeof(told) - len, "%s%s %" PRId64, len ? ", " : "",
			names[action.kind], action.revision);
	}
	return told;
}

#define INPUT(...)	       etcd_sync_core_input(&core, now, &(struct etcd_sync_input){__VA_ARGS__})
#define ASSERT_ACTIONS(wanted) ck_assert_str_eq(actions(), wanted)

static inline void start(int64_t known)
{
	now = 1000 * SEC;
	etcd_sync_core_init(&core, now, 0, 0, known, 1);
}

/* Moves the core to a live watch at revision 10. */
static inline void become_live(void)
{
	start(0);
	ASSERT_ACTIONS("list 0");
	INPUT(.kind = ETCD_SYNC_PAGE_DONE, .revision = 10, .sent_at = now);
	ASSERT_ACTIONS("END 10, watch 11");
	INPUT(.kind = ETCD_SYNC_CREATED, .revision = 10);
	ASSERT_ACTIONS("check 10");
	INPUT(.kind = ETCD_SYNC_CHECKED, .revision = 10);
	ASSERT_ACTIONS("LIVE 10");
	ck_assert_int_eq(core.state, ETCD_SYNC_LIVE);
}

/* Advances the time to the next wake-up. */
static inline void sleep_on(void)
{
	ck_assert(core.wake_at != USEC_NEVER);
	now = core.wake_at;
	INPUT(.kind = ETCD_SYNC_TICK);
}

#endif

#include "config.h"
#include "apikey/grant.h"

enum grant_step grant_next(const struct grant_facts *facts)
{
	if (!facts->current || !facts->listening)
		return GRANT_WAIT;
	if (facts->hash == GRANT_HASH_RIVAL)
		return GRANT_YIELD;
	if (facts->hash == GRANT_HASH_OWN && facts->disarmed)
		return GRANT_ANSWER;
	if (!facts->allowed)
		return GRANT_REFUSE;
	if (facts->hash == GRANT_HASH_FORMER)
		return GRANT_STORE;
	return facts->confirmed ? GRANT_DISARM : GRANT_CONFIRM;
}

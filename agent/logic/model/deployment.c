#include "config.h"
#include "model/deployment.h"

#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "model/candidates.h"
#include "model/db.h"

/* In the order in which a profile passes through them. */
static const char *const steps[] = {DEPLOYMENT_PENDING, DEPLOYMENT_STAGED, DEPLOYMENT_PROFILE};

/* Returns the revision of the node's value, or 0 if that is empty. */
static int64_t set_at(const struct db *db, uint32_t node, const char *attribute)
{
	struct db_value value;

	return db_node_value(db, node, attribute, &value) && value.len ? value.mod_revision : 0;
}

/* Returns the evaluated value, which is in `b`; "": there is none. */
static const char *evaluated(
	const struct db *db, uint32_t node, const char *attribute, struct buf *b)
{
	struct db_value value;

	if (!db_node_value(db, node, attribute, &value) ||
		db_node_text(db, node, &value, b, NULL) < 0)
		buf_reset(b);
	return buf_cstr(b);
}

char *deployment_profile(const struct db *db, uint32_t node)
{
	CLEANUP(buf_done) struct buf profile = BUF_INIT(ATTRIBUTE_VALUE_MAX);

	for (size_t i = 0; i < ARRAY_SIZE(steps) && !profile.len; i++)
		evaluated(db, node, steps[i], &profile);
	return xstrdup(buf_cstr(&profile));
}

struct deployment deployment_of(const struct db *db, uint32_t node)
{
	CLEANUP(freep) char *profile = NULL;
	/* The checksum has to outlast a restart of the agent, so the seed is fixed. */
	struct hash_key seed = {0};
	struct db_value key;
	int64_t ordered = set_at(db, node, APIKEY_TOKEN);

	db_node_value(db, node, APIKEY_HASH, &key);
	if (!key.len && !ordered)
		return (struct deployment){0};
	profile = deployment_profile(db, node);
	seed = (struct hash_key){hash_bytes(&seed, key.text, key.len)};
	ordered = MAX(ordered, set_at(db, node, APIKEY_ARMED));
	ordered = MAX(ordered, set_at(db, node, DEPLOYMENT_PENDING));
	return (struct deployment){
		.identity = (int64_t)(hash_bytes(&seed, profile, strlen(profile)) >> 1) | 1,
		.ordered = ordered > key.mod_revision ? ordered : 0,
	};
}

bool deployment_continues(struct deployment present, struct deployment former)
{
	return present.identity == former.identity && present.ordered <= former.ordered;
}

bool deployment_is_open(const struct db *db, uint32_t node)
{
	return set_at(db, node, DEPLOYMENT_PENDING) || set_at(db, node, APIKEY_ARMED);
}

bool deployment_is_unfinished(const struct db *db, uint32_t node)
{
	return set_at(db, node, DEPLOYMENT_PENDING) || set_at(db, node, DEPLOYMENT_STAGED);
}

bool deployment_awaits_key(const struct db *db, uint32_t node)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	const char *armed = evaluated(db, node, APIKEY_ARMED, &b);

	return *armed && !text_eq(armed, "continuous");
}

bool deployment_allows_pxe(const struct db *db, uint32_t node)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	const char *insecure = evaluated(db, node, "deployment.useinsecureprotocols", &b);

	return *insecure && !text_eq(insecure, "never");
}

bool deployment_is_offered(const struct db *db, uint32_t node, struct candidates *candidates,
	const struct bitset *members)
{
	uint32_t member;

	if (!set_at(db, node, DEPLOYMENT_PENDING))
		return false;
	bitset_foreach (member, members) {
		if (candidates_admit(candidates, node, member))
			return true;
	}
	return false;
}

bool deployment_accepts(
	const struct db *db, uint32_t node, const char *attribute, const char *value)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(ATTRIBUTE_VALUE_MAX);

	if (!*value ||
		(!text_eq(attribute, DEPLOYMENT_STAGED) && !text_eq(attribute, DEPLOYMENT_PROFILE)))
		return true;
	/* Confluent disarms a node at the beginning of each request, so this one was armed during the report. */
	if (text_eq(evaluated(db, node, APIKEY_ARMED, &b), "once"))
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
		if (text_eq(evaluated(db, node, steps[i], &b), value))
			return true;
		if (text_eq(steps[i], attribute))
			break;
	}
	return false;
}

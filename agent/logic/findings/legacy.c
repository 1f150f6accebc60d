#include "config.h"
#include "findings/legacy.h"

#include "base/text.h"
#include "model/db.h"

static const struct {
	const char *attribute, *value; /* "" also stands for no value */
	const char *beside;	       /* only where this attribute is set, unless it is NULL */
} settings[LEGACY_SETTINGS] = {
	[LEGACY_NO_METHOD] = {"hardwaremanagement.method", "", "hardwaremanagement.manager"},
	[LEGACY_MEGASOL] = {"console.method", "megasol"},
};

static bool node_value_is(const struct db *db, uint32_t node, const char *name, const char *wanted)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct db_value value;

	if (!db_node_value(db, node, name, &value))
		return !*wanted;
	return db_node_text(db, node, &value, &text, NULL) >= 0 && text_eq(buf_cstr(&text), wanted);
}

bool legacy_node_has(const struct db *db, uint32_t node, enum legacy_setting setting)
{
	const char *beside = settings[setting].beside;

	return node_value_is(db, node, settings[setting].attribute, settings[setting].value) &&
	       !(beside && node_value_is(db, node, beside, ""));
}

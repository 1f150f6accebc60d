#include "config.h"
#include "plan/backup_edit.h"

#include <errno.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "noderange/noderange.h"
#include "plan/plan_private.h"

/* Free text may well be JSON or a script. Anywhere else, a brace is a mistake. */
static bool edit_allows_braces(const struct attribute *attribute)
{
	return !attribute->expression || text_starts(attribute->name, "custom.") ||
	       text_eq(attribute->name, "info.note");
}

int backup_edit_check(const struct backup_edit *edit, struct err *err)
{
	const struct attribute *attribute =
		catalog_find(edit->catalog, attribute_unalias(edit->attribute));
	const struct plan_change change = {.name = edit->attribute,
		.how = edit->expression ? PLAN_EXPRESSION : PLAN_VALUE,
		.value = edit->text};
	CLEANUP(plan_request_done) struct plan_request request = {.how = change.how};
	int rc;

	/* No command sets id.index, but a restore does. */
	if (attribute && attribute->kind == ATTRIBUTE_INTEGER)
		return 0;
	rc = plan_request_init(
		&request, &change, attribute, false, edit->node ? edit->object : NULL, false, err);
	if (rc == 0 && request.attribute->kind == ATTRIBUTE_NODERANGE && *edit->text &&
		noderange_lacks_operand(edit->text, err))
		return -EINVAL;
	if (rc < 0 || edit->expression || !strpbrk(edit->text, "{}") ||
		edit_allows_braces(request.attribute))
		return rc;
	return err_set(err, -EINVAL,
		"braces in a \"value\" are not evaluated: write \"expression\", and double any "
		"literal braces");
}

char *backup_edit_mark(const struct backup_edit *edit)
{
	static const struct hash_key key = {1, 2};
	CLEANUP(freep)
	char *text = xasprintf("%s %d %s", edit->attribute, edit->expression, edit->text);

	return xasprintf("%08x", (unsigned)hash_bytes(&key, text, strlen(text)));
}

char *backup_edit_mark_account(const char *name, const char *role)
{
	const struct backup_edit edit = {.attribute = name, .text = role ? role : ""};

	return backup_edit_mark(&edit);
}

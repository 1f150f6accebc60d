#include "config.h"
#include "etcd/refusals.h"

#include "base/text.h"

#define REPEATS_MIN 3
/* Calls that are under way together are refused together, which is no repetition. */
#define DURATION_MIN (3 * USEC_PER_SEC)
/* Longer than the period of the pulse, and than the pauses between attempts to move nodes. */
#define GAP_MAX (20 * USEC_PER_SEC)

bool etcd_limit_lower(
	struct etcd_txn_size *limit, enum etcd_error_kind error, struct etcd_txn_size refused)
{
	size_t entries = ETCD_LIMIT_ENTRIES_MIN;

	/* the usual settings are powers of two, which this finds exactly */
	while (2 * entries < refused.entries)
		entries *= 2;
	if (error == ETCD_ERROR_TOO_MANY_OPS && entries < limit->entries) {
		limit->entries = entries;
		return true;
	}
	if (error == ETCD_ERROR_TOO_LARGE && refused.bytes <= limit->bytes) {
		limit->bytes = refused.bytes / 2;
		return true;
	}
	return false;
}

void etcd_refusals_note(struct etcd_refusals *r, usec_t now,
	const struct etcd_request_shape *request, enum etcd_error_kind kind, const char *text)
{
	bool comparable = text_eq(request->name, r->request.name) && request->len >= r->request.len;

	if (now - r->last_at > GAP_MAX || (kind == ETCD_ERROR_NONE && comparable))
		r->count = 0;
	if (!etcd_error_is_refusal(kind))
		return;
	if (!r->count)
		r->first_at = now;
	/* The text is shared through etcd, so it does not follow each change of a size or an endpoint. */
	if (!r->count || kind != r->kind)
		err_set(&r->error, 0, "%s", text);
	r->count++;
	r->last_at = now;
	r->request = *request;
	r->kind = kind;
}

const char *etcd_refusals_text(const struct etcd_refusals *r, usec_t now)
{
	if (r->count < REPEATS_MIN || r->last_at - r->first_at < DURATION_MIN)
		return NULL;
	return now - r->last_at <= GAP_MAX ? r->error.text : NULL;
}

/*
 * The rule behind all of this: data that etcd has once acknowledged are never replaced by an empty
 * folder under the same id, because such a member could vote twice. It gets a new id instead.
 */
#include "config.h"

#include "base/text.h"
#include "core/voters.h"

static size_t voters_find_id(const struct voters_own_view *view)
{
	for (size_t i = 0; view->id && i < view->n_members; i++)
		if (view->members[i].id == view->id)
			return i;
	return VOTERS_NOWHERE;
}

static size_t voters_find_url(const struct voters_own_view *view)
{
	for (size_t i = 0; i < view->n_members; i++)
		if (text_eq(view->members[i].url, view->url))
			return i;
	return VOTERS_NOWHERE;
}

/* The server has no data. An old list may not show that the member has started since, and a voter has
 * started in any case. */
static enum voters_own voters_begin(const struct voters_own_view *view, size_t member)
{
	if (!view->current || member == VOTERS_NOWHERE)
		return VOTERS_OWN_KEEP;
	if (view->members[member].started || !view->members[member].learner)
		return VOTERS_OWN_LOST;
	return VOTERS_OWN_JOIN;
}

enum voters_own voters_decide_own(const struct voters_own_view *view, size_t *ret_member)
{
	size_t listed = voters_find_id(view), at_url = voters_find_url(view);
	bool has = view->data || view->running;

	/* A crash after the first start may have prevented that the id was noted. The data have it, too:
	 * etcd ends by itself if they are not this member's. */
	if (!view->id && has && at_url != VOTERS_NOWHERE && view->members[at_url].started)
		listed = at_url;
	*ret_member = listed;
	if (listed == VOTERS_NOWHERE && has) {
		if (view->current)
			return VOTERS_OWN_LEAVE;
		return view->running || !view->id ? VOTERS_OWN_KEEP : VOTERS_OWN_RUN;
	}
	if (view->running)
		return VOTERS_OWN_KEEP;
	if (view->data)
		return VOTERS_OWN_RUN;
	if (listed == VOTERS_NOWHERE)
		*ret_member = listed = at_url;
	return voters_begin(view, listed);
}

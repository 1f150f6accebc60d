#include "config.h"
#include "api/outlets.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"

#define UNAVAILABLE 503

struct outlet {
	char *node, *inlet, *pdu, *number, *advice;
	json *state;   /* NULL: none is known */
	bool reported; /* the client has its state, or an error of its node */
};

struct api_outlets {
	struct outlet *all; /* by node until the last answer, and then by PDU and number */
	size_t n;
	size_t next; /* for api_outlets_next_missing() */
};

struct api_outlets *api_outlets_new(void)
{
	return xcalloc(1, sizeof(struct api_outlets));
}

void api_outlets_free(struct api_outlets *outlets)
{
	if (!outlets)
		return;
	for (size_t i = 0; i < outlets->n; i++) {
		struct outlet *outlet = &outlets->all[i];

		free(outlet->node);
		free(outlet->inlet);
		free(outlet->pdu);
		free(outlet->number);
		free(outlet->advice);
		json_free(outlet->state);
	}
	free(outlets->all);
	free(outlets);
}

void api_outlets_add(struct api_outlets *outlets, const struct api_outlet *outlet)
{
	assert(!outlets->n || strcmp(outlets->all[outlets->n - 1].node, outlet->node) <= 0);
	outlets->all = xgrow(outlets->all, outlets->n, sizeof(*outlets->all));
	outlets->all[outlets->n++] = (struct outlet){
		.node = xstrdup(outlet->node),
		.inlet = xstrdup(outlet->inlet),
		.pdu = xstrdup(outlet->pdu),
		.number = xstrdup(outlet->number),
		.advice = xstrdup(outlet->advice),
	};
}

static int compare_with_node(const void *node, const void *outlet)
{
	return strcmp(node, ((const struct outlet *)outlet)->node);
}

void api_outlets_note(struct api_outlets *outlets, const char *node, const json *answer)
{
	struct outlet *at;

	assert(!outlets->next);
	if (!outlets->n)
		return;
	at = bsearch(node, outlets->all, outlets->n, sizeof(*at), compare_with_node);
	if (!at)
		return;
	while (at > outlets->all && text_eq(at[-1].node, node))
		at--;
	for (; at < outlets->all + outlets->n && text_eq(at->node, node); at++) {
		const json *state = json_get(answer, at->inlet);

		if (state && !at->state)
			at->state = json_clone(state);
		if (state || json_get(answer, "error"))
			at->reported = true;
	}
}

static int compare_places(const struct outlet *x, const struct outlet *y)
{
	int rc = strcmp(x->pdu, y->pdu);

	return rc ? rc : strcmp(x->number, y->number);
}

/* Of the inlets that share an outlet, those with a state come first. */
static int compare_outlets(const void *a, const void *b)
{
	const struct outlet *x = a, *y = b;
	int rc = compare_places(x, y);

	return rc ? rc : !x->state - !y->state;
}

static json *outlet_error(const struct outlet *outlet)
{
	const char *name = text_after(outlet->inlet, "inlet_");
	CLEANUP(freep)
	char *text = xasprintf("%s: no answer from outlet %s of %s, which may be on or off: %s",
		name ? name : outlet->inlet, outlet->number, outlet->pdu, outlet->advice);
	json *error = json_new_object();

	json_set_number(error, "errorcode", UNAVAILABLE);
	json_set_str(error, "error", text);
	return error;
}

json *api_outlets_next_missing(struct api_outlets *outlets, const char **ret_node)
{
	if (outlets->n && !outlets->next)
		qsort(outlets->all, outlets->n, sizeof(*outlets->all), compare_outlets);
	while (outlets->next < outlets->n) {
		struct outlet *at = &outlets->all[outlets->next++];

		if (!at->state && at > outlets->all && at[-1].state && !compare_places(at - 1, at))
			at->state = json_clone(at[-1].state);
		if (at->reported)
			continue;
		*ret_node = at->node;
		if (!at->state)
			return outlet_error(at);
		return json_new_object_with(at->inlet, json_clone(at->state));
	}
	return NULL;
}

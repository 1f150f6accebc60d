/*
 * struct offers: finds out whether this member's confluent could offer a boot to any node, now or once that is pending. It goes
 * through the nodes in slices. In doubt, and while there are no nodes, the answer is yes.
 */
#ifndef CHECK_OFFERS_H
#define CHECK_OFFERS_H

#include "wire/json.h"

struct check_env;
struct offers;

/* The report is valid during the call, which may free the offers. */
typedef void offers_done_fn(const json *report, void *arg);

/* Adds "no_offers":true to a copy of an inspection's report if the member is not initialized, and need not be. If it lacks
 * boot files, "no_pxe":true says that no node may boot from it by PXE. done is called once, from the loop. */
struct offers *offers_new(
	const struct check_env *env, const json *report, offers_done_fn *done, void *arg);
/* At any time. NULL is fine. */
void offers_free(struct offers *o);

#endif

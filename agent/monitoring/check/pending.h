/*
 * struct pending: whether the nodes that have a deployment.pendingprofile can boot.
 *
 * It goes through the nodes in slices, and a second time if some are pending, to find other nodes with their UUID or MAC
 * address. The database may change between slices: the result is then right for the nodes that have not changed.
 */
#ifndef CHECK_PENDING_H
#define CHECK_PENDING_H

#include <stddef.h>

#include "wire/json.h"

struct db;
struct findings;
struct pending;

struct pending *pending_new(void);
void pending_free(struct pending *p); /* NULL is fine */
/* Before the first slice. report: the member's, with its profiles (check/inspect.h); NULL: it has none to judge. Neither is
 * copied. */
void pending_add_member(struct pending *p, const char *name, bool active, const json *report);
/* Does one slice. True: it has finished. */
bool pending_continue(struct pending *p, const struct db *db);

bool pending_finished(const struct pending *p);
size_t pending_count(const struct pending *p);
/* True: some node, pending or not, may boot by PXE, which needs TFTP. */
bool pending_allows_pxe(const struct pending *p);
void pending_add_findings(const struct pending *p, struct findings *list);

#endif

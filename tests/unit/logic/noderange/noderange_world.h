/*
 * Nodes and groups in memory, as a source (noderange/noderange.h) for tests of noderanges. Filters can use the attributes
 * of the fixture.
 */
#ifndef TESTS_UNIT_NODERANGE_NODERANGE_WORLD_H
#define TESTS_UNIT_NODERANGE_NODERANGE_WORLD_H

#include "noderange/noderange.h"

struct world;

struct world *world_new(void);
void world_free(struct world *world);
DEFINE_CLEANUP(struct world *, world_free)
/* Reads fixture.tsv. */
void world_load(struct world *world, const char *path);
uint32_t world_add_node(struct world *world, const char *name);
void world_add_group(struct world *world, const char *name, const char *noderange);
/* The group must exist. */
void world_add_member(struct world *world, const char *group, uint32_t node);
void world_add_value(struct world *world, uint32_t node, const char *name, const char *value);

/* Valid until the next change. */
struct noderange_source world_source(struct world *world);
/* For noderange_abbreviate(); valid until the next change. */
size_t world_groups(struct world *world, const struct noderange_group **ret);

#endif

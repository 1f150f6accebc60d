/*
 * Settings of a node that work with confluent 3, but not with confluent 4.
 *
 * Pure: no I/O, no clock.
 */
#ifndef FINDINGS_LEGACY_H
#define FINDINGS_LEGACY_H

#include <stdint.h>

struct db;

enum legacy_setting {
	LEGACY_NO_METHOD, /* it has a BMC and no hardwaremanagement.method: 3 uses IPMI, 4 nothing */
	LEGACY_MEGASOL,	  /* its console.method is megasol, which only 3.15.4 and later of 3 have */
	LEGACY_SETTINGS
};

/* An expression that does not evaluate is no such setting: it fails with any version. */
bool legacy_node_has(const struct db *db, uint32_t node, enum legacy_setting setting);

#endif

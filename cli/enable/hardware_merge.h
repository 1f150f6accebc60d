/*
 * Applies what a confluent has changed since `disable` to the collective's database. Pure.
 *
 * A change is a difference between two dumps of confluent, so whatever `disable` has left out or held back is none. Each attribute
 * counts alone, except for the deployment state of a node: it describes one machine, and comes from one side as a whole.
 * A key comes from confluent only if that has changed it, and an account that the collective has deleted never does.
 */
#ifndef CLI_HARDWARE_MERGE_H
#define CLI_HARDWARE_MERGE_H

#include <stddef.h>

#include "wire/json.h"

/* The contents of four main.json. The first two are NULL if `disable` has not recorded them: then every difference between the
 * other two counts as a change of both sides. */
struct hardware_sides {
	const json *handed_over; /* confluent's at the time of `disable` */
	const json *former;	 /* the collective's at that time */
	const json *confluent;
	const json *collective;
};

/* True: confluent's database is certainly the one that was handed over, and not the copy of another server. Each `disable`
 * encrypts the secrets with new nonces, so one equal ciphertext proves that. */
bool hardware_merge_descends(const json *handed_over, const json *confluent);
/* Removes the accounts that were confluent's own, so that they count as its changes. */
void hardware_merge_forget_own(json *handed_over, const json *former);
/* Returns the objects that confluent has changed, as the rows of a restore's preview. The caller frees them. */
json *hardware_merge_changes(const struct hardware_sides *sides);
/* Returns the collective's database with confluent's changes. The caller frees it. only_state: only with those of a node's
 * deployment state, unless the collective has changed that, too. */
json *hardware_merge(const struct hardware_sides *sides, bool only_state);
/* Removes from the merged database those secrets of users that confluent may have revoked, or without a record either side.
 * missing: the rows of the changes that the collective lacks. */
void hardware_merge_revoke(const struct hardware_sides *sides, const json *missing, json *merged);
/* True: the collective has changes of its own. That excludes objects in which it only has got confluent's changes, from an
 * interrupted command or from another server. All three are rows. */
bool hardware_merge_diverges(
	const json *of_collective, const json *of_confluent, const json *missing);

#endif

/*
 * struct status_share: keeps the key status/NAME, on this member's lease, equal to its own findings and confluent's version.
 * A member that has neither has no key, so a healthy one writes once at most.
 *
 *     {"confluent":"3.15.6","pyghmi":"1.6.2","site":"51c0…","unreached":"mgt2,mgt3",
 *      "findings":[{"id","level","text","remedy","command","silenced","parts"}]}
 *
 * A member that gets no data from etcd writes {"behind":true,"findings":[]}: small packets may still pass.
 *
 * The texts are in the key, so that a member can show the findings of a later release. The parts are there for
 * findings/merge.h. A write that fails is repeated by the next share_update().
 */
#ifndef STATUS_SHARE_H
#define STATUS_SHARE_H

#include "status/gather.h"

struct loop;
struct member;
struct status_share;

struct status_share *share_new(struct loop *loop, struct member *member);
/* Before the member; NULL is fine. */
void share_free(struct status_share *share);
/* own: after findings_finish(). */
void share_update(
	struct status_share *share, const struct findings *own, const struct own_facts *facts);

/* The value that the key should have; new. "": it should not exist. */
char *share_value(const struct findings *own, const struct own_facts *facts);
/* As in the answer of `status`; new. The key has the parts, too. */
json *finding_to_json(const struct finding *finding);
/* Adds one finding of that member's key. current: this member has quorum. False: the row is not valid. */
bool share_read_finding(const json *row, const char *member, bool current, struct findings *list);
/* Adds the findings of the other active members to g->findings, and what else they have shared to their facts. */
void share_read(struct gather *g);

/* Adds "merged", the lines of findings/merge.h, if they are fewer than the findings. */
void findings_set_merged(json *answer, const struct findings *list);

#endif

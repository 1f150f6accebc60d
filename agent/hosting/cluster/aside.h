/*
 * Data of etcd that were set aside stay in paths.etcd_dir, as data-TIME. Only the latest ones are kept, so that a server
 * which leaves etcd and joins it again and again does not fill its disk.
 *
 * The data of a member that ended soon after it had joined are data-TIME-attempt, and do not count among those. Of the ones
 * after the latest data-TIME, the first and the last are kept: the first may have been a complete member.
 */
#ifndef CLUSTER_ASIDE_H
#define CLUSTER_ASIDE_H

#include "base/usec.h"

struct worker;

#define ASIDE_KEPT    3
#define ASIDE_ATTEMPT "-attempt"

/* Removes older ones, in the background; worker: one for what takes longer than a small file. named: the wall clock when the
 * latest data got their name. Those stay, even if a wrong clock has given others a later one. */
void aside_sweep(struct worker *worker, const char *etcd_dir, usec_t named);

#endif

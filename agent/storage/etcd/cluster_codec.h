/*
 * Encodes requests about the etcd cluster and decodes their answers. Pure; rules as in codec.h.
 *
 * Nothing is allocated: an answer fills a struct of fixed size, and one that does not fit is
 * refused. So are ids that are 0 or repeated, and texts with characters that no name, version or
 * URL has.
 */
#ifndef ETCD_CLUSTER_CODEC_H
#define ETCD_CLUSTER_CODEC_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "etcd/cluster.h"
#include "etcd/codec.h"

#define ETCD_ALARMS_MAX 32

/* A request for the status is larger than a jumbo frame, so it fails on a path that passes only small packets. */
#define ETCD_STATUS_PADDING 9216

struct etcd_members {
	struct etcd_header header;
	struct etcd_member list[ETCD_MEMBERS_MAX];
	size_t n;
	uint64_t added; /* 0: none */
};

struct etcd_alarm {
	uint64_t member; /* 0: etcd does not know which */
	char name[16];
};

struct etcd_alarms {
	struct etcd_alarm list[ETCD_ALARMS_MAX];
	size_t n;
};

[[nodiscard]] int etcd_encode_cluster(struct buf *b, const struct etcd_cluster_request *request);
[[nodiscard]] int etcd_encode_disarm(struct buf *b, const struct etcd_alarm *alarm);

/* Answers to list, add, promote, remove and update. */
[[nodiscard]] int etcd_decode_members(
	struct etcd_members *ret, const char *body, size_t len, struct err *err);
[[nodiscard]] int etcd_decode_status(
	struct etcd_member_status *ret, const char *body, size_t len, struct err *err);
[[nodiscard]] int etcd_decode_alarms(
	struct etcd_alarms *ret, const char *body, size_t len, struct err *err);
/* One message of a snapshot. blob is emptied first and gets the bytes; *ret_remaining: how many follow, without the
 * checksum at the end. -EREMOTEIO: the message is an error; read it with etcd_decode_error(). */
[[nodiscard]] int etcd_decode_snapshot(
	struct buf *blob, uint64_t *ret_remaining, const char *line, size_t len, struct err *err);

#endif

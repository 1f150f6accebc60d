/*
 * Shared by the codec's files; not for other modules.
 */
#ifndef ETCD_CODEC_JSON_H
#define ETCD_CODEC_JSON_H

#include "etcd/codec.h"
#include "wire/json.h"

/* The caller frees *ret, also after an error. */
[[nodiscard]] int etcd_json_parse(json **ret, const char *body, size_t len, struct err *err);
[[nodiscard]] int etcd_json_header(struct etcd_header *ret, const json *object, struct err *err);
/* NULL: the array is absent. */
[[nodiscard]] int etcd_json_array(
	const json *object, const char *name, const json **ret, struct err *err);

#endif

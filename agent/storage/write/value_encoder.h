/*
 * struct value_encoder: encrypts or hashes a value before it is written to etcd, as the plan demands: plain text is
 * left as it is, secrets are sealed for their key, and crypted.* gets a salted hash. So no secret is in clear text
 * in etcd.
 *
 * Sealing takes microseconds. Hashing takes milliseconds on purpose, so it is done on a worker thread, once for each
 * attribute and value.
 */
#ifndef WRITE_VALUE_ENCODER_H
#define WRITE_VALUE_ENCODER_H

#include "base/err.h"

struct identity;
struct plan_op;
struct value_encoder;
struct worker;

/* ready is called from the loop when a hash was computed or has failed. It must not use the encoder: do that in a later
 * turn. */
struct value_encoder *value_encoder_new(struct worker *worker, const struct identity *identity,
	void (*ready)(void *arg), void *arg);
/* Overwrites the secrets that it holds. NULL is fine. */
void value_encoder_free(struct value_encoder *encoder);
/* Returns the encoded value in *ret, which the caller frees; NULL: write op->value as it is. -EAGAIN: a hash is being
 * computed, call again after `ready`. Other errors: the text names the attribute. */
[[nodiscard]] int value_encoder_value(
	struct value_encoder *encoder, const struct plan_op *op, char **ret, struct err *err);

#endif

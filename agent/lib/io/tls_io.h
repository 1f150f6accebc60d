/*
 * Moves bytes through a TLS session. For stream.c and tests only.
 *
 * Each call does what it can at once and never waits. -EAGAIN: the same call has to be repeated
 * when the descriptor is ready for *ret_want (LOOP_READ or LOOP_WRITE). Any other negative errno
 * ends the session and has a text: -EPROTO: the handshake failed; -ECONNRESET: the connection ended
 * without close_notify.
 */
#ifndef IO_TLS_IO_H
#define IO_TLS_IO_H

#include <stddef.h>
#include <sys/types.h>

#include "base/err.h"

struct tls;

/* The caller keeps the descriptor. */
[[nodiscard]] int tls_attach(struct tls *tls, int fd, struct err *err);
[[nodiscard]] int tls_handshake(struct tls *tls, int *ret_want, struct err *err);
/* 0: the peer sent close_notify. */
[[nodiscard]] ssize_t tls_read(
	struct tls *tls, void *dst, size_t len, int *ret_want, struct err *err);
/* After -EAGAIN the next call must begin with the same bytes; more may follow them. */
[[nodiscard]] ssize_t tls_write(
	struct tls *tls, const void *data, size_t len, int *ret_want, struct err *err);
/* Sends close_notify; does not wait for the peer's. */
[[nodiscard]] int tls_close_notify(struct tls *tls, int *ret_want, struct err *err);

#endif

/*
 * A scripted gateway on a loopback port, in the loop of the test. It answers as a healthy etcd
 * would, except for the requests that the test's script takes over.
 */
#ifndef TESTS_LIB_ETCD_FAKE_H
#define TESTS_LIB_ETCD_FAKE_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"

struct loop;
struct fake;
struct fake_request;

/* True: the script took the request over, and answers it now, later, or never. */
typedef bool fake_script(struct fake *fake, struct fake_request *request, const char *path,
	const char *body, void *arg);

struct fake {
	uint64_t cluster_id;
	uint64_t term;
	int64_t revision;
	unsigned requests; /* all */
	unsigned calls;	   /* all but /version and reads of the identity */
	unsigned logins;
	char headers[2048]; /* of the last request */
	char body[65536];   /* of the last call */
	fake_script *script;
	void *arg;
	/* private */
	struct loop *loop;
	int fd;
	int reserved; /* keeps the port from other tests while the fake is killed */
	struct loop_io *io;
	struct fake_request *connections;
	char url[64];
	int port;
};

void fake_open(struct fake *fake, struct loop *loop);
void fake_close(struct fake *fake);
/* Stops listening and cuts every connection; the port stays known and refuses. */
void fake_kill(struct fake *fake);
void fake_revive(struct fake *fake);

void fake_answer(struct fake_request *request, int status, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
/* "header":{…} with the fake's facts; static storage. */
const char *fake_header(const struct fake *fake);
/* A streamed answer: begin, pieces, and an orderly end or a cut. */
void fake_stream(struct fake_request *request);
void fake_piece(struct fake_request *request, const char *data, size_t len);
void fake_text(struct fake_request *request, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));
void fake_end(struct fake_request *request);
void fake_cut(struct fake_request *request);

/* Runs the loop until *flag, or fails the test after some seconds. */
void fake_run_until(struct loop *loop, const bool *flag, const char *what);
/* Runs the loop for so long: for events that must not happen. */
void fake_run_for(struct loop *loop, usec_t time);

#endif

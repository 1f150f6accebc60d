/*
 * Connects to a local socket as another user. Confluent takes the user from SO_PEERCRED, which has the effective uid of
 * the thread that has called connect(). A worker thread changes its own for that call, so the other threads keep their
 * credentials, and the main thread its PR_SET_PDEATHSIG.
 */
#ifndef HARDWARE_USER_CONNECT_H
#define HARDWARE_USER_CONNECT_H

struct worker;
struct worker_job;

/* Takes over the descriptor. A negative one is an errno; -EPERM: it can't be done as this user. */
typedef void user_connect_fn(int fd, const char *why, void *arg);

/* done is called once, from the loop, unless worker_forget() is called before. The name service may delay that for ever. */
struct worker_job *user_connect(struct worker *worker, const char *user, const char *socket,
	user_connect_fn *done, void *arg);

#endif

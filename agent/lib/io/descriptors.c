#include "config.h"
#include "io/descriptors.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/macros.h"
#include "io/spawn.h"

/* ---- closing ---- */

static void *descriptor_close_run(void *arg)
{
	close((int)(intptr_t)arg);
	return NULL;
}

void descriptor_close(int fd)
{
	pthread_t thread;

	if (fd < 0)
		return;
	if (spawn_thread(&thread, descriptor_close_run, (void *)(intptr_t)fd) == 0)
		pthread_detach(thread);
	else
		close(fd);
}

static void *descriptor_close_all_run(void *fds)
{
	for (const int *fd = fds; *fd >= 0; fd++)
		close(*fd);
	free(fds);
	return NULL;
}

void descriptor_close_all(int *fds)
{
	pthread_t thread;

	if (*fds >= 0 && spawn_thread(&thread, descriptor_close_all_run, fds) == 0)
		pthread_detach(thread);
	else
		descriptor_close_all_run(fds);
}

/* ---- receiving ---- */

static void descriptors_keep(struct descriptors *ret, const struct cmsghdr *control)
{
	size_t n = (control->cmsg_len - CMSG_LEN(0)) / sizeof(int);

	for (size_t i = 0; i < n; i++) {
		int fd;

		memcpy(&fd, CMSG_DATA(control) + i * sizeof(int), sizeof(int));
		if (ret->n < DESCRIPTORS_MAX)
			ret->at[ret->n++] = fd;
		else
			descriptor_close(fd);
	}
}

ssize_t descriptors_receive(int socket, void *dst, size_t len, struct descriptors *ret)
{
	union {
		struct cmsghdr align;
		char space[CMSG_SPACE(DESCRIPTORS_MAX * sizeof(int))];
	} control;
	struct iovec bytes = {.iov_base = dst, .iov_len = len};
	struct msghdr message = {
		.msg_iov = &bytes,
		.msg_iovlen = 1,
		.msg_control = &control,
		.msg_controllen = sizeof(control),
	};
	ssize_t n = recvmsg(socket, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);

	if (n < 0)
		return n;
	for (struct cmsghdr *c = CMSG_FIRSTHDR(&message); c; c = CMSG_NXTHDR(&message, c)) {
		if (c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_RIGHTS)
			descriptors_keep(ret, c);
	}
	if ((message.msg_flags & MSG_CTRUNC) && ret->n < DESCRIPTORS_MAX)
		ret->at[ret->n++] = -EMFILE;
	return n;
}

int descriptors_take(struct descriptors *descriptors)
{
	int fd;

	if (!descriptors->n)
		return -1;
	fd = descriptors->at[0];
	descriptors->n--;
	memmove(descriptors->at, descriptors->at + 1, descriptors->n * sizeof(*descriptors->at));
	return fd;
}

void descriptors_done(struct descriptors *descriptors)
{
	while (descriptors->n)
		descriptor_close(descriptors_take(descriptors));
}

/* ---- sending ---- */

int descriptors_queue_add(struct descriptors_queue *queue, int fd, uint64_t begin, uint64_t end)
{
	int copy;

	if (queue->n == DESCRIPTORS_MAX)
		return -ENOBUFS;
	copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	if (copy < 0)
		return -errno;
	queue->at[queue->n].fd = copy;
	queue->at[queue->n].begin = begin;
	queue->at[queue->n].end = end;
	queue->n++;
	return 0;
}

void descriptors_queue_drop_last(struct descriptors_queue *queue)
{
	descriptor_close(queue->at[--queue->n].fd);
}

static ssize_t descriptor_send(int socket, const void *data, size_t len, int fd)
{
	union {
		struct cmsghdr header;
		char space[CMSG_SPACE(sizeof(int))];
	} control = {.space = {0}};
	struct iovec bytes = {.iov_base = (void *)data, .iov_len = len};
	struct msghdr message = {
		.msg_iov = &bytes,
		.msg_iovlen = 1,
		.msg_control = &control,
		.msg_controllen = sizeof(control),
	};

	control.header.cmsg_level = SOL_SOCKET;
	control.header.cmsg_type = SCM_RIGHTS;
	control.header.cmsg_len = CMSG_LEN(sizeof(int));
	memcpy(CMSG_DATA(&control.header), &fd, sizeof(int));
	return sendmsg(socket, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
}

ssize_t descriptors_queue_send(struct descriptors_queue *queue, int socket, const void *data,
	size_t len, uint64_t position)
{
	ssize_t n;

	if (queue->n && position < queue->at[0].begin)
		len = (size_t)MIN(len, queue->at[0].begin - position);
	if (!queue->n || position < queue->at[0].begin)
		return send(socket, data, len, MSG_NOSIGNAL | MSG_DONTWAIT);
	len = (size_t)MIN(len, queue->at[0].end - position);
	n = descriptor_send(socket, data, len, queue->at[0].fd);
	if (n > 0) {
		descriptor_close(queue->at[0].fd);
		queue->n--;
		memmove(queue->at, queue->at + 1, queue->n * sizeof(*queue->at));
	}
	return n;
}

void descriptors_queue_done(struct descriptors_queue *queue)
{
	while (queue->n)
		descriptors_queue_drop_last(queue);
}

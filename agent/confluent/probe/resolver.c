#include "config.h"
#include "probe/resolver.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "io/clock.h"
#include "noderange/noderange_list.h"

#define THREADS 16
/* Of all calls together, in case a name service never answers. */
#define THREADS_MAX 128
#define POLL_MSEC   5
#define BLANKS	    " \t\r\n"
#define NO_NAME	    UINT32_MAX

struct entry {
	struct host host;
	atomic_bool resolved;
};

/* Shared by the caller and its threads. The last of them frees it. */
struct batch {
	struct noderange_list names;
	struct entry *entries; /* by the number of the name */
	atomic_size_t taken, open, users;
	bool lacks_threads;
};

static atomic_uint threads;

static int address_compare(const union host_address *a, const union host_address *b)
{
	if (a->any.sa_family != b->any.sa_family)
		return a->any.sa_family == AF_INET ? -1 : 1;
	if (a->any.sa_family == AF_INET)
		return memcmp(&a->v4.sin_addr, &b->v4.sin_addr, sizeof(a->v4.sin_addr));
	return memcmp(&a->v6.sin6_addr, &b->v6.sin6_addr, sizeof(a->v6.sin6_addr));
}

static void host_add(struct host *host, const union host_address *address)
{
	unsigned place = 0;

	while (place < host->n && address_compare(&host->at[place], address) < 0)
		place++;
	if (place == HOST_ADDRESSES_MAX ||
		(place < host->n && address_compare(&host->at[place], address) == 0))
		return;
	host->n = MIN(host->n + 1, (unsigned)HOST_ADDRESSES_MAX);
	for (unsigned i = host->n - 1; i > place; i--)
		host->at[i] = host->at[i - 1];
	host->at[place] = *address;
}

bool resolver_is_shortage(int error)
{
	return error == EMFILE || error == ENFILE || error == ENOMEM || error == ENOBUFS;
}

static void host_look_up(struct host *host, const char *name, int flags)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = flags};
	struct addrinfo *found;
	int rc;

	/* Without a descriptor, glibc may report an unknown name, and only errno has the cause. */
	errno = 0;
	rc = getaddrinfo(name, NULL, &hints, &found);
	host->starved = rc != 0 && !host->n && (rc == EAI_MEMORY || resolver_is_shortage(errno));
	host->late = host->starved;
	if (rc != 0)
		return;
	for (const struct addrinfo *ai = found; ai; ai = ai->ai_next) {
		union host_address address = {};

		memcpy(&address, ai->ai_addr, MIN(ai->ai_addrlen, sizeof(address)));
		host_add(host, &address);
	}
	freeaddrinfo(found);
}

static void batch_finish(struct batch *b, struct entry *entry)
{
	if (!atomic_exchange(&entry->resolved, true))
		b->open--;
}

static void batch_read_line(struct batch *b, char *line)
{
	const char *address;
	char *rest = line, *name;
	uint32_t number;

	line[strcspn(line, "#")] = '\0';
	address = text_take_word(&rest, BLANKS);
	while (address && (name = text_take_word(&rest, BLANKS))) {
		if (!noderange_list_find(
			    &b->names, text_lower_all(name, strlen(name)), strlen(name), &number))
			continue;
		host_look_up(&b->entries[number].host, address, AI_NUMERICHOST);
		if (b->entries[number].host.n)
			batch_finish(b, &b->entries[number]);
	}
}

static void batch_read_hosts(struct batch *b)
{
	FILE *file = fopen(_PATH_HOSTS, "re");
	CLEANUP(freep) char *line = NULL;
	size_t size = 0;

	if (!file)
		return;
	while (getline(&line, &size, file) >= 0)
		batch_read_line(b, line);
	fclose(file);
}

static void batch_release(struct batch *b)
{
	if (--b->users > 0)
		return;
	noderange_list_done(&b->names);
	free(b->entries);
	free(b);
}

static void *batch_thread(void *arg)
{
	struct batch *b = arg;

	for (size_t i; (i = b->taken++) < b->names.n;) {
		if (!b->entries[i].resolved)
			host_look_up(&b->entries[i].host, noderange_list_name(&b->names, i), 0);
		batch_finish(b, &b->entries[i]);
	}
	batch_release(b);
	threads--;
	return NULL;
}

static void batch_run(struct batch *b, usec_t until)
{
	pthread_t thread;

	b->entries = xcalloc(b->names.n, sizeof(*b->entries));
	b->open = b->names.n;
	batch_read_hosts(b);
	for (size_t left = MIN(b->open, (size_t)THREADS); left && threads < THREADS_MAX; left--) {
		b->users++;
		threads++;
		if (pthread_create(&thread, NULL, batch_thread, b) == 0) {
			pthread_detach(thread);
		} else {
			b->lacks_threads = true;
			b->users--;
			threads--;
		}
	}
	while (b->open && clock_boot() < until)
		poll(NULL, 0, POLL_MSEC);
	b->taken = b->names.n;
}

/* Returns the number of the name in the batch; NO_NAME: *ret is complete. */
static uint32_t batch_add(struct batch *b, const char *name, struct host *ret)
{
	CLEANUP(freep) char *folded = text_lower_all(xstrdup(name), strlen(name));
	uint32_t number;

	*ret = (struct host){};
	host_look_up(ret, name, AI_NUMERICHOST);
	/* With a colon it is an address, even if this server lacks its interface. */
	if (ret->n || strchr(name, ':'))
		return NO_NAME;
	ret->late = noderange_list_add(&b->names, folded, strlen(folded), &number) < 0;
	return ret->late ? NO_NAME : number;
}

void resolver_resolve(const char *const *names, size_t n, usec_t until, struct host *ret)
{
	CLEANUP(freep) uint32_t *numbers = xcalloc(n + 1, sizeof(*numbers));
	struct batch *b = xcalloc(1, sizeof(*b));

	b->users = 1;
	for (size_t i = 0; i < n; i++)
		numbers[i] = batch_add(b, names[i], &ret[i]);
	if (b->names.n)
		batch_run(b, until);
	for (size_t i = 0; i < n; i++) {
		if (numbers[i] == NO_NAME)
			continue;
		if (b->entries[numbers[i]].resolved)
			ret[i] = b->entries[numbers[i]].host;
		else
			ret[i] = (struct host){.late = true, .starved = b->lacks_threads};
	}
	batch_release(b);
}

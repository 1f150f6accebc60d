#include "config.h"
#include "tests/lib/names.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"

#define NAMES_MAX 8

static struct name {
	char name[64];
	char addresses[128];
	int rc;
	bool silent;
	int asked;
} names[NAMES_MAX];

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t released = PTHREAD_COND_INITIALIZER;
static int waiting;
static unsigned releases;

/* Creates a missing name, as long as there is room. */
static struct name *find(const char *name)
{
	for (size_t i = 0; i < NAMES_MAX; i++) {
		if (!*names[i].name) {
			names[i].rc = EAI_NONAME;
			snprintf(names[i].name, sizeof(names[i].name), "%s", name);
		}
		if (strcmp(names[i].name, name) == 0)
			return &names[i];
	}
	abort();
}

void names_set(const char *name, const char *addresses, int rc)
{
	struct name *n;

	pthread_mutex_lock(&lock);
	n = find(name);
	snprintf(n->addresses, sizeof(n->addresses), "%s", addresses ? addresses : "");
	n->rc = addresses ? 0 : rc;
	n->silent = false;
	pthread_mutex_unlock(&lock);
}

void names_silent(const char *name)
{
	pthread_mutex_lock(&lock);
	find(name)->silent = true;
	pthread_mutex_unlock(&lock);
}

void names_release(void)
{
	pthread_mutex_lock(&lock);
	releases++;
	pthread_cond_broadcast(&released);
	while (waiting)
		pthread_cond_wait(&released, &lock);
	pthread_mutex_unlock(&lock);
}

int names_waiting(void)
{
	int n;

	pthread_mutex_lock(&lock);
	n = waiting;
	pthread_mutex_unlock(&lock);
	return n;
}

int names_asked(const char *name)
{
	int n;

	pthread_mutex_lock(&lock);
	n = find(name)->asked;
	pthread_mutex_unlock(&lock);
	return n;
}

/* A result for one address, as the C library builds it; freed with the function below. */
static struct addrinfo *address_new(const char *address, int port)
{
	struct addrinfo *ai = xcalloc(1, sizeof(*ai));
	struct sockaddr_in6 *sin6 = xcalloc(1, sizeof(*sin6));
	struct sockaddr_in *sin = (void *)sin6;

	ai->ai_socktype = SOCK_STREAM;
	ai->ai_protocol = IPPROTO_TCP;
	ai->ai_addr = (void *)sin6;
	if (inet_pton(AF_INET, address, &sin->sin_addr) == 1) {
		ai->ai_family = sin->sin_family = AF_INET;
		ai->ai_addrlen = sizeof(*sin);
		sin->sin_port = htons((uint16_t)port);
	} else if (inet_pton(AF_INET6, address, &sin6->sin6_addr) == 1) {
		ai->ai_family = sin6->sin6_family = AF_INET6;
		ai->ai_addrlen = sizeof(*sin6);
		sin6->sin6_port = htons((uint16_t)port);
	} else {
		free(sin6);
		free(ai);
		return NULL;
	}
	return ai;
}

static struct addrinfo *addresses_new(const char *addresses, int port)
{
	struct addrinfo *first = NULL, **next = &first;
	char copy[sizeof(names[0].addresses)];
	char *rest = NULL;

	snprintf(copy, sizeof(copy), "%s", addresses);
	for (char *a = strtok_r(copy, " ", &rest); a; a = strtok_r(NULL, " ", &rest)) {
		*next = address_new(a, port);
		next = &(*next)->ai_next;
	}
	return first;
}

static void answer(const char *name, char addresses[128], int *ret_rc)
{
	struct name *n;
	bool silent;
	unsigned asked_at;

	pthread_mutex_lock(&lock);
	n = find(name);
	n->asked++;
	silent = n->silent;
	*ret_rc = n->rc;
	snprintf(addresses, sizeof(n->addresses), "%s", n->addresses);
	asked_at = releases;
	waiting += silent;
	while (silent && releases == asked_at)
		pthread_cond_wait(&released, &lock);
	waiting -= silent;
	pthread_cond_broadcast(&released);
	pthread_mutex_unlock(&lock);
}

int getaddrinfo(
	const char *node, const char *service, const struct addrinfo *hints, struct addrinfo **ret)
{
	int port = service ? (int)strtol(service, NULL, 10) : 0;
	char addresses[sizeof(names[0].addresses)];
	int rc;

	*ret = node ? address_new(node, port) : NULL;
	if (*ret)
		return 0;
	if (!node || (hints && hints->ai_flags & AI_NUMERICHOST))
		return EAI_NONAME;
	answer(node, addresses, &rc);
	if (rc == 0)
		*ret = addresses_new(addresses, port);
	return rc;
}

void freeaddrinfo(struct addrinfo *ai)
{
	while (ai) {
		struct addrinfo *next = ai->ai_next;

		free(ai->ai_addr);
		free(ai);
		ai = next;
	}
}

#include "config.h"
#include "check/resolver.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"
#include "io/clock.h"
#include "noderange/noderange_list.h"

#define THREADS 16
#define POLL	(5 * USEC_PER_MSEC)
#define BLANKS	" \t\r\n"

struct host {
	char address[INET6_ADDRSTRLEN];
	atomic_bool resolved;
};

/* The threads may outlive resolver_run(). */
static struct noderange_list names;
static struct host *hosts; /* by the number of the name */
static atomic_size_t taken, finished;

/* IPv4 comes first, because servers differ in whether they ask for IPv6. */
static void host_offer(struct host *host, const char *address)
{
	const int order = !strchr(host->address, ':') - !strchr(address, ':');

	if (!*host->address || order < 0 || (order == 0 && strcmp(address, host->address) < 0))
		snprintf(host->address, sizeof(host->address), "%s", address);
}

static void host_look_up(struct host *host, const char *name, int flags)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = flags};
	char address[INET6_ADDRSTRLEN];
	struct addrinfo *found;

	if (getaddrinfo(name, NULL, &hints, &found) != 0)
		return;
	for (const struct addrinfo *ai = found; ai; ai = ai->ai_next) {
		if (getnameinfo(ai->ai_addr, ai->ai_addrlen, address, sizeof(address), NULL, 0,
			    NI_NUMERICHOST) == 0)
			host_offer(host, address);
	}
	freeaddrinfo(found);
}

static char *lower(char *text)
{
	for (char *c = text; *c; c++)
		*c = (char)tolower((unsigned char)*c);
	return text;
}

static void resolver_read_line(char *line)
{
	const char *address, *name;
	uint32_t number;
	char *rest = lower(line);

	line[strcspn(line, "#")] = '\0';
	address = text_take_word(&rest, BLANKS);
	while (address && (name = text_take_word(&rest, BLANKS))) {
		if (!noderange_list_find(&names, name, strlen(name), &number))
			continue;
		host_look_up(&hosts[number], address, AI_NUMERICHOST);
		hosts[number].resolved = *hosts[number].address != '\0';
	}
}

static void resolver_read_hosts(void)
{
	FILE *file = fopen(_PATH_HOSTS, "re");
	CLEANUP(freep) char *line = NULL;
	size_t size = 0;

	if (!file)
		return;
	while (getline(&line, &size, file) >= 0)
		resolver_read_line(line);
	fclose(file);
}

static void *resolver_thread(void *arg UNUSED)
{
	for (size_t i; (i = taken++) < names.n; finished++) {
		if (!hosts[i].resolved)
			host_look_up(&hosts[i], noderange_list_name(&names, i), 0);
		hosts[i].resolved = true;
	}
	return NULL;
}

json *resolver_run(const json *wanted, usec_t until)
{
	CLEANUP(freep) uint32_t *numbers = xcalloc(json_count(wanted) + 1, sizeof(*numbers));
	json *result = json_new_object();
	pthread_t thread;
	const json *it;
	size_t n = 0;

	json_foreach (it, wanted) {
		CLEANUP(freep) char *name = lower(xstrdup(json_text(it) ? json_text(it) : ""));

		if (noderange_list_add(&names, name, strlen(name), &numbers[n++]) < 0)
			return result;
	}
	hosts = xcalloc(names.n + 1, sizeof(*hosts));
	resolver_read_hosts();
	for (size_t i = 0; i < MIN(names.n, (size_t)THREADS); i++) {
		if (pthread_create(&thread, NULL, resolver_thread, NULL) == 0)
			pthread_detach(thread);
	}
	while (finished < names.n && clock_boot() < until)
		poll(NULL, 0, (int)(POLL / USEC_PER_MSEC));
	n = 0;
	json_foreach (it, wanted) {
		const struct host *host = &hosts[numbers[n++]];

		json_set_str(result, json_name(it), host->resolved ? host->address : NULL);
	}
	return result;
}

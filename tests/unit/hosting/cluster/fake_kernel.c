#include "config.h"
#include "tests/unit/hosting/cluster/fake_kernel.h"

#include <check.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "identity/address.h"
#include "io/worker.h"

const char *interfaces[4];
bool no_way;

void fake_kernel_reset(const char *address)
{
	memset(interfaces, 0, sizeof(interfaces));
	interfaces[0] = address;
	no_way = false;
}

static bool has(const char *address)
{
	for (size_t i = 0; i < ARRAY_SIZE(interfaces) && interfaces[i]; i++) {
		if (text_eq(interfaces[i], address))
			return true;
	}
	return false;
}

void address_survey_list(const struct address_survey *survey UNUSED, struct address_list *list,
	const char *configured, const char *const *endpoints UNUSED, size_t n_endpoints UNUSED)
{
	*list = (struct address_list){.guessed = no_way};
	if (configured)
		list->at[list->n++] = xstrdup(configured);
	for (size_t i = 0; i < ARRAY_SIZE(interfaces) && interfaces[i]; i++)
		list->at[list->n++] = xstrdup(interfaces[i]);
	if (!list->n)
		list->at[list->n++] = xstrdup("127.0.0.1");
}

void address_list_init(struct address_list *list, const char *configured,
	const char *const *endpoints, size_t n_endpoints)
{
	address_survey_list(NULL, list, configured, endpoints, n_endpoints);
}

void address_list_done(struct address_list *list)
{
	while (list->n)
		free(list->at[--list->n]);
}

const char *address_survey_lasting(const struct address_survey *survey UNUSED, const char *address)
{
	return text_eq(address, "fd00::7e") ? "fd00::1" : address;
}

bool address_is_foreign(const char *address)
{
	return !has(address) && !text_starts(address, "127.");
}

struct address_survey *address_survey_new(void)
{
	return NULL;
}

void address_survey_free(struct address_survey *survey UNUSED)
{
}

const char *address_survey_place(const struct address_survey *survey UNUSED, const char *address)
{
	return has(address) && !text_starts(address, "127.") ? "eth0/24" : NULL;
}

const char *address_survey_successor(
	const struct address_survey *survey UNUSED, const char *address)
{
	return text_eq(address, "fd00::7e") ? "fd00::1" : NULL;
}

/* An address that is added goes first, so the last one is the oldest. */
const char *address_survey_near(
	const struct address_survey *survey UNUSED, const char *address, const char *place UNUSED)
{
	const char *dot = address ? strrchr(address, '.') : NULL, *near = NULL;

	for (size_t i = 0; dot && i < ARRAY_SIZE(interfaces) && interfaces[i]; i++) {
		if (strncmp(interfaces[i], address, (size_t)(dot - address) + 1) == 0)
			near = interfaces[i];
	}
	return near;
}

uint64_t address_survey_digest(const struct address_survey *survey UNUSED)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < ARRAY_SIZE(interfaces) && interfaces[i]; i++) {
		for (const char *c = interfaces[i]; *c; c++)
			sum = sum * 31 + (uint64_t)*c;
	}
	return sum;
}

struct worker_job *__wrap_worker_write(
	struct worker *worker, struct writes *writes, worker_done_fn *done, void *arg);
struct worker_job *__wrap_worker_write(
	struct worker *worker UNUSED, struct writes *writes, worker_done_fn *done, void *arg)
{
	struct err err = {""};
	int rc = writes_carry_out(writes, &err);

	writes_free(writes);
	done(rc, err.text, arg);
	return NULL;
}

#include "config.h"
#include "io/worker_pool.h"

#include <errno.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"

#define WORKERS_MAX 512

struct entry {
	struct list link;
	char *key;
	struct worker *worker;
};

struct worker_pool {
	struct loop *loop;
	struct list entries;
};

static void entry_free(struct entry *entry)
{
	list_del(&entry->link);
	worker_abandon(entry->worker);
	free(entry->key);
	free(entry);
}

struct worker_pool *worker_pool_new(struct loop *loop)
{
	struct worker_pool *pool = xcalloc(1, sizeof(*pool));

	pool->loop = loop;
	list_init(&pool->entries);
	return pool;
}

void worker_pool_free(struct worker_pool *pool)
{
	struct entry *entry, *next;

	list_foreach_safe (entry, next, &pool->entries, link)
		entry_free(entry);
	free(pool);
}

int worker_pool_get(struct worker_pool *pool, const char *key, struct worker **ret, struct err *err)
{
	struct entry *entry, *next;
	unsigned busy = 0;
	int rc;

	*ret = NULL;
	list_foreach_safe (entry, next, &pool->entries, link) {
		if (text_eq(entry->key, key))
			*ret = entry->worker;
		else if (worker_is_idle(entry->worker))
			entry_free(entry);
		else
			busy++;
	}
	if (*ret)
		return 0;
	if (busy >= WORKERS_MAX)
		return err_set(err, -EBUSY, "%d other lookups are still waiting", WORKERS_MAX);
	rc = worker_new(ret, pool->loop, err);
	if (rc < 0)
		return rc;
	entry = xmalloc(sizeof(*entry));
	*entry = (struct entry){.key = xstrdup(key), .worker = *ret};
	list_add_tail(&pool->entries, &entry->link);
	return 0;
}

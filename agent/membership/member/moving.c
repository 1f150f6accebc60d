#include "config.h"
#include "member/moving.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"

struct moving {
	int64_t own_revision;
	struct migration_record record;
	int64_t create; /* create_revision of its key; 0: there is none */
	char *moved;
	char why[256];
	bool listed_record, listed_moved; /* since moving_begin() */
};

static void moving_explain(struct moving *m)
{
	m->why[0] = '\0';
	if (m->moved)
		snprintf(m->why, sizeof(m->why),
			"the collective has moved to another etcd, and this member is switching "
			"over: try again in a moment");
	else if (m->create && m->record.fence)
		snprintf(m->why, sizeof(m->why),
			"nothing can be changed while %s moves the collective to another etcd: try "
			"again in a moment, or cancel the migration with: collective migrate stop",
			m->record.by);
}

static void moving_take_record(struct moving *m, const struct etcd_kv *kv)
{
	m->create = 0;
	if (!kv)
		return;
	/* without a lease it would stay for ever; one that can't be read is nobody's */
	if (kv->lease && migration_record_decode(&m->record, kv->value, kv->value_len, NULL) == 0)
		m->create = kv->create_revision;
}

static void moving_take_moved(struct moving *m, const struct etcd_kv *kv)
{
	free(m->moved);
	m->moved = kv ? xstrndup(kv->value, kv->value_len) : NULL;
}

bool moving_key(struct moving *m, const char *path, const struct etcd_kv *kv, bool deleted)
{
	if (text_eq(path, KEY_ETCD_MIGRATION)) {
		m->listed_record = true;
		moving_take_record(m, deleted ? NULL : kv);
	} else if (text_eq(path, KEY_ETCD_MOVED)) {
		m->listed_moved = true;
		moving_take_moved(m, deleted ? NULL : kv);
	} else {
		return false;
	}
	moving_explain(m);
	return true;
}

void moving_begin(struct moving *m)
{
	m->listed_record = m->listed_moved = false;
}

void moving_end(struct moving *m)
{
	if (!m->listed_record)
		moving_take_record(m, NULL);
	if (!m->listed_moved)
		moving_take_moved(m, NULL);
	moving_explain(m);
}

void moving_own_record(struct moving *m, int64_t revision)
{
	m->own_revision = revision;
}

int64_t moving_own_revision(const struct moving *m)
{
	return m->own_revision;
}

const char *moving_why(const struct moving *m)
{
	return *m->why ? m->why : NULL;
}

const struct migration_record *moving_record(const struct moving *m, int64_t *ret_create)
{
	if (ret_create)
		*ret_create = m->create;
	return m->create ? &m->record : NULL;
}

const char *moving_moved(const struct moving *m)
{
	return m->moved;
}

struct moving *moving_new(void)
{
	return xcalloc(1, sizeof(struct moving));
}

void moving_free(struct moving *m)
{
	if (!m)
		return;
	free(m->moved);
	free(m);
}

/*
 * A pause or drain counts even if its value is invalid: an administrator who writes the key by hand
 * wants to stop something, whatever the value says.
 */
#include "config.h"
#include "record/orders.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "core/roster.h"
#include "etcd/codec.h"
#include "model/keys.h"
#include "noderange/natsort.h"
#include "wire/fields.h"

#define VALUE_MAX 8192 /* bytes of a value */
/* An order to rebalance also has a noderange, and JSON needs up to six bytes for a character. */
#define REBALANCE_MAX (VALUE_MAX + 6 * ORDERS_RANGE_MAX)

enum order_kind { ORDER_PAUSE, ORDER_REBALANCE, ORDER_DRAIN, ORDER_OUTAGE, ORDER_KINDS };

struct orders {
	/* Of struct order, in natural order of the members; the first two have one at most. */
	struct list lists[ORDER_KINDS];
};

struct orders *orders_new(void)
{
	struct orders *o = xcalloc(1, sizeof(*o));

	for (size_t i = 0; i < ORDER_KINDS; i++)
		list_init(&o->lists[i]);
	return o;
}

static void orders_drop(struct order *order)
{
	list_del(&order->link);
	free(order);
}

void orders_free(struct orders *o)
{
	if (!o)
		return;
	/* no order is listed any more */
	orders_begin(o);
	orders_end(o);
	free(o);
}

/* ---- the value of a key ---- */

/* The member is left out, because the key names it. */
static const struct field order_fields[] = {
	FIELD(struct order, by, "by", FIELD_NAME, FIELD_SPARSE),
	FIELD(struct order, actor, "actor", FIELD_STRING, FIELD_SPARSE),
	FIELD(struct order, at, "at", FIELD_TIME, FIELD_SPARSE),
	FIELD(struct order, reason, "reason", FIELD_STRING, FIELD_SPARSE),
	FIELD(struct order, force, "force", FIELD_BOOL, FIELD_SPARSE),
	FIELD(struct order, stop, "stop", FIELD_BOOL, FIELD_SPARSE),
	FIELD(struct order, drain.exists, "drained", FIELD_BOOL, FIELD_SPARSE),
	FIELD(struct order, drain.by, "drain_by", FIELD_NAME, FIELD_SPARSE),
	FIELD(struct order, drain.actor, "drain_actor", FIELD_STRING, FIELD_SPARSE),
	FIELD(struct order, drain.at, "drain_at", FIELD_TIME, FIELD_SPARSE),
	FIELD(struct order, drain.reason, "drain_reason", FIELD_STRING, FIELD_SPARSE),
	FIELD(struct order, drain.force, "drain_force", FIELD_BOOL, FIELD_SPARSE),
	FIELD(struct order, failed, "failed", FIELD_BOOL, FIELD_SPARSE),
	FIELD(struct order, starting, "starting", FIELD_BOOL, FIELD_SPARSE),
	FIELD(struct order, no_program, "no_program", FIELD_BOOL, FIELD_SPARSE),
	FIELD(struct order, failing, "failing", FIELD_BOOL, FIELD_SPARSE),
	FIELD(struct order, id, "id", FIELD_STRING, FIELD_SPARSE),
	FIELD(struct order, strict_id, "strict_id", FIELD_STRING, FIELD_SPARSE),
	FIELD(struct order, noderange, "noderange", FIELD_STRING, FIELD_SPARSE),
	FIELD(struct order, max, "max", FIELD_COUNT64, FIELD_SPARSE),
	FIELD(struct order, left, "left", FIELD_COUNT64, FIELD_SPARSE),
	{NULL},
};

/* The member that a key is about; NULL: it is about none. */
static const char *orders_member_of(const char *path)
{
	const char *member = text_after(path, KEY_DRAINS);

	return member ? member : text_after(path, KEY_OUTAGES);
}

int order_decode(struct order *ret, const char *path, const struct etcd_kv *kv, struct err *err)
{
	const char *member = orders_member_of(path);
	CLEANUP(json_freep) json *object = NULL;
	struct order order = {.mod_revision = kv->mod_revision, .lease = kv->lease};
	bool rebalance = text_eq(path, KEY_REBALANCE);
	size_t max = rebalance ? REBALANCE_MAX : VALUE_MAX;
	int rc;

	if (member)
		snprintf(order.member, sizeof(order.member), "%s", member);
	*ret = order;
	if (kv->value_len > max)
		return err_set(err, -EINVAL, "the value is larger than %zu bytes", max);
	rc = json_parse(kv->value, kv->value_len, &object, err);
	if (rc == 0 && !json_is_object(object))
		rc = err_set(err, -EINVAL, "the value is not an object");
	if (rc == 0)
		rc = fields_read(object, order_fields, &order, err);
	if (!rebalance)
		*order.noderange = '\0';
	if (*order.strict_id)
		memcpy(order.id, order.strict_id, sizeof(order.id));
	if (rc == 0)
		*ret = order;
	return rc < 0 ? -EINVAL : 0;
}

char *order_encode(const struct order *order)
{
	/* the value fits even if every character of the longest texts is escaped */
	return fields_encode(order_fields, order, REBALANCE_MAX);
}

json *order_to_json(const struct order *order)
{
	json *object = fields_write(json_new_object(), order_fields, order);

	if (*order->member)
		json_set_str(object, "member", order->member);
	return object;
}

char *order_text(const struct order *order)
{
	struct buf b = BUF_INIT(VALUE_MAX);
	char when[NUM_UTC_MAX];
	int rc = 0;

	if (*order->actor)
		rc = buf_printf(&b, "by %s", order->actor);
	if (rc == 0 && *order->by)
		rc = buf_printf(&b, "%son %s", b.len ? " " : "", order->by);
	if (order->at && rc == 0)
		rc = buf_printf(&b, "%sat %s", b.len ? " " : "", num_format_local(order->at, when));
	if (rc == 0 && *order->reason)
		rc = buf_printf(&b, "%s%s", b.len ? ": " : "", order->reason);
	if (rc < 0)
		buf_done(&b);
	return buf_take(&b);
}

void order_keep_drain(struct order *stop, const struct order *drain)
{
	stop->drain.exists = true;
	stop->drain.force = drain->force;
	stop->drain.at = drain->at;
	memcpy(stop->drain.by, drain->by, sizeof(drain->by));
	memcpy(stop->drain.actor, drain->actor, sizeof(drain->actor));
	memcpy(stop->drain.reason, drain->reason, sizeof(drain->reason));
}

bool order_plain_drain(const struct order *order, struct order *ret)
{
	if (!order->stop) {
		*ret = *order;
		return true;
	}
	*ret = (struct order){.force = order->drain.force, .at = order->drain.at};
	memcpy(ret->member, order->member, sizeof(ret->member));
	memcpy(ret->by, order->drain.by, sizeof(ret->by));
	memcpy(ret->actor, order->drain.actor, sizeof(ret->actor));
	memcpy(ret->reason, order->drain.reason, sizeof(ret->reason));
	return order->drain.exists;
}

/* ---- input from etcd ---- */

void orders_begin(struct orders *o)
{
	struct order *order;

	for (size_t i = 0; i < ORDER_KINDS; i++) {
		list_foreach (order, &o->lists[i], link)
			order->listed = false;
	}
}

void orders_end(struct orders *o)
{
	struct order *order, *tmp;

	for (size_t i = 0; i < ORDER_KINDS; i++) {
		list_foreach_safe (order, tmp, &o->lists[i], link) {
			if (!order->listed)
				orders_drop(order);
		}
	}
}

static struct order *orders_find(const struct list *list, const char *member)
{
	struct order *order;

	list_foreach (order, list, link) {
		if (text_eq(order->member, member))
			return order;
	}
	return NULL;
}

/* Adds the order at its place in natural order. */
static void orders_add(struct list *list, const struct order *new)
{
	struct list *before = list;
	struct order *order;

	list_foreach (order, list, link) {
		if (natsort_compare(order->member, new->member) > 0) {
			before = &order->link;
			break;
		}
	}
	order = xmemdup(new, sizeof(*new));
	order->listed = true;
	list_add_tail(before, &order->link);
}

static size_t orders_count(const struct list *list)
{
	const struct order *order;
	size_t n = 0;

	list_foreach (order, list, link)
		n++;
	return n;
}

static int orders_put(const struct orders *o, struct list *list, const char *member,
	const char *path, const struct etcd_kv *kv, struct err *err)
{
	struct order *known = orders_find(list, member);
	struct order order;
	int rc;

	if (orders_member_of(path) && !name_valid(member))
		return name_check(member, err);
	if (!known && orders_count(list) == ROSTER_MAX)
		return err_set(err, -EINVAL, "there are more than %d %s", ROSTER_MAX,
			list == &o->lists[ORDER_DRAIN] ? "drains" : "outages");
	rc = order_decode(&order, path, kv, err);
	if (rc == 0 && list == &o->lists[ORDER_REBALANCE] && !*order.id)
		rc = err_set(err, -EINVAL, "'id' is missing");
	if (known && known->mod_revision == order.mod_revision) {
		known->listed = true;
		return rc;
	}
	if (known)
		orders_drop(known);
	if (rc == 0 || list != &o->lists[ORDER_REBALANCE])
		orders_add(list, &order);
	return rc;
}

bool orders_key(struct orders *o, const char *path, const struct etcd_kv *kv, bool deleted,
	int *ret_rc, struct err *err)
{
	const char *named = orders_member_of(path);
	const char *member = named ? named : "";
	struct list *list;
	struct order *known;

	if (text_eq(path, KEY_PAUSE))
		list = &o->lists[ORDER_PAUSE];
	else if (text_eq(path, KEY_REBALANCE))
		list = &o->lists[ORDER_REBALANCE];
	else if (named)
		list = text_starts(path, KEY_DRAINS) ? &o->lists[ORDER_DRAIN]
						     : &o->lists[ORDER_OUTAGE];
	else
		return false;
	*ret_rc = 0;
	known = orders_find(list, member);
	if (!deleted)
		*ret_rc = orders_put(o, list, member, path, kv, err);
	else if (known)
		orders_drop(known);
	return true;
}

/* ---- reading ---- */

const struct order *orders_pause(const struct orders *o)
{
	return list_first(&o->lists[ORDER_PAUSE], struct order, link);
}

const struct order *orders_rebalance(const struct orders *o)
{
	return list_first(&o->lists[ORDER_REBALANCE], struct order, link);
}

const struct order *orders_drain(const struct orders *o, const char *member)
{
	return orders_find(&o->lists[ORDER_DRAIN], member);
}

const struct order *orders_stop(const struct orders *o, const char *member)
{
	const struct order *order = orders_drain(o, member);

	return order && order->stop ? order : NULL;
}

const struct list *orders_drains(const struct orders *o)
{
	return &o->lists[ORDER_DRAIN];
}

const struct order *orders_outage_key(const struct orders *o, const char *member)
{
	return orders_find(&o->lists[ORDER_OUTAGE], member);
}

const struct order *orders_outage(const struct orders *o, const char *member)
{
	const struct order *order = orders_outage_key(o, member);

	return order && !order->no_program ? order : NULL;
}

const struct order *orders_no_program(const struct orders *o, const char *member)
{
	const struct order *order = orders_outage_key(o, member);

	return order && order->no_program && !order->failing ? order : NULL;
}

bool orders_is_failing(const struct orders *o, const char *member)
{
	const struct order *order = orders_outage_key(o, member);

	return order && order->failing;
}

const struct list *orders_outages(const struct orders *o)
{
	return &o->lists[ORDER_OUTAGE];
}

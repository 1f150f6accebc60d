#include "config.h"
#include "inspect/show_managers.h"

#include "command/env.h"
#include "failover/executor.h"
#include "hardware/hardware.h"
#include "record/orders.h"

void show_managers(const struct command_env *env, json *answer, bool verbose)
{
	json *draining = json_set(answer, "draining", json_new_array());
	json *drains = json_set(answer, "drains", json_new_array());
	struct failover_executor_counts counts;
	const struct order *order;

	list_foreach (order, orders_drains(env->parts->orders), link) {
		json_add_str(draining, order->member);
		json_add(drains, order_to_json(order));
	}
	failover_executor_counts(env->parts->executor, &counts);
	if (counts.known) {
		json_set_number(answer, "orphaned", (int64_t)counts.orphaned);
		json_set_number(answer, "left_alone", (int64_t)counts.alone);
	}
	if (hardware_is_outdated(env->parts->hardware))
		json_set_bool(answer, "repeat_enable", true);
	if (!verbose)
		return;
	failover_executor_to_json(env->parts->executor, answer);
}

/*
 * struct web: the HTTP listener of status.listen, with the metrics, the checks for load balancers, and the status page
 * (docs/monitoring.md). It answers from memory, changes nothing, and does not read nodes.
 *
 * The agent does its work without the listener. So an address that can't be used is a finding, and is tried again.
 */
#ifndef WEB_WEB_H
#define WEB_WEB_H

struct database;
struct member_parts;
struct runtime;
struct status;
struct web;

/* All of these must outlive it. */
struct web_config {
	const struct runtime *rt;
	const struct member_parts *parts;
	const struct database *database;
	struct status *status;
};

/* Copies config. */
struct web *web_new(const struct web_config *config);
void web_free(struct web *web); /* NULL is fine */
/* Call it after the configuration was read again. */
void web_reload(struct web *web);

#endif

/*
 * struct health: owns the table of etcd's members (etcd/health.h), logs which of them do not work, and keeps the result
 * for `collective show`. Also owns the usage of the database (etcd/usage.h).
 */
#ifndef HEALTH_HEALTH_H
#define HEALTH_HEALTH_H

struct etcd_health;
struct etcd_usage;
struct health;
struct loop;
struct member;

/* The member must outlive it. own: the collective runs etcd itself. compacts: it may compact an external one. */
struct health *health_new(struct loop *loop, struct member *member, bool own, bool compacts);
void health_free(struct health *health); /* NULL is fine */
/* "an etcd member does not answer: e3 (…)", or "2 etcd members do not answer: …"; NULL: all answer. An alarm of the
 * collective's own etcd comes first, with what to do about it. Valid until control returns to the loop. */
const char *health_etcd(const struct health *health);
/* True: that text also names a server that answers, but does not work. */
bool health_has_fault(const struct health *health);
struct etcd_health *health_table(const struct health *health);
struct etcd_usage *health_usage(const struct health *health);

#endif

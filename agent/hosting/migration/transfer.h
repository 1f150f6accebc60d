/*
 * struct transfer: makes the keys of another etcd below its prefix equal to those of the present etcd.
 *
 * It reads the present etcd page by page at one revision, and the same range of the other one, and writes what differs.
 * Each write compares the revision that the key had there, so one that is carried out late changes nothing. If all were
 * confirmed, both are equal, in number, keys and values. Otherwise make another transfer.
 *
 * Left out is what belongs to one etcd: keys on a lease, `active/`, `leader`, `pulse` and `etcd/`.
 */
#ifndef MIGRATION_TRANSFER_H
#define MIGRATION_TRANSFER_H

#include <stddef.h>
#include <stdint.h>

struct etcd;
struct transfer;

struct transfer_result {
	int64_t revision; /* of the present etcd */
	size_t keys;	  /* that both have */
	size_t changed;	  /* of these, and deleted ones */
	size_t unsure;	  /* of the changed ones: nobody knows what the other etcd has */
};

/* A key in the other etcd, and its mod_revision. Each write compares it, so none is applied after that has changed. */
struct transfer_guard {
	const char *key; /* must outlive the transfer */
	int64_t revision;
};

struct transfer_config {
	struct etcd *from, *to;
	const char *from_prefix, *to_prefix;
	struct transfer_guard guard;
	void (*progress)(size_t keys, void *arg); /* now and then */
	/* Called once, from the loop. Free the transfer then. */
	void (*done)(int rc, const char *why, const struct transfer_result *result, void *arg);
	void *arg;
};

/* Copies the prefixes. */
struct transfer *transfer_new(const struct transfer_config *config);
/* What was sent may still be written. Before the clients; NULL is fine. */
void transfer_free(struct transfer *transfer);

#endif

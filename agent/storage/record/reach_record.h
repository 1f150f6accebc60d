/*
 * The value of reach/MEMBER: the networks of BMCs that answer other candidates, and not this member.
 *
 * It lists their nodes, so that a reader need not resolve names, and need not divide the BMCs into the same networks.
 */
#ifndef RECORD_REACH_RECORD_H
#define RECORD_REACH_RECORD_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "core/reach_state.h"
#include "wire/json.h"

/* A transaction takes 1 MiB. */
#define REACH_RECORD_MAX ((size_t)960 << 10)

struct reach_network {
	const char *network;	/* "10.1.3.0/24"; several entries may have the same */
	enum reach_state state; /* REACH_HELD or a later one */
	usec_t since; /* of the first round without an answer, or of the hold-down; on the wall clock */
	const char *nodes; /* a noderange, whichever member manages them */
	int64_t count;	   /* of these */
	/* An example: the BMC of this node answers the member `witness`. */
	const char *node, *witness;
	const char *host; /* a name or an address, without brackets */
	int port;
	bool ipmi; /* else TCP */
};

/* Begins zeroed. */
struct reach_record {
	bool probing; /* see REACH_PROBING */
	struct reach_network *networks;
	size_t n;
	json *texts; /* owns the texts after decoding */
};

void reach_record_done(struct reach_record *record);
/* Returns the value, which the caller frees. Networks that do not fit are left out. */
char *reach_record_encode(const struct reach_record *record);
/* False: it is no record. Invalid entries are skipped. */
bool reach_record_decode(struct reach_record *ret, const char *value, size_t len);

#endif

/*
 * What the agent of another member can do. Members of different releases run beside each other during an upgrade, and this
 * is the only C module that knows which release has brought what. The status page has one such test, for its links.
 *
 * A new service of the channel needs no row, because a member that lacks it says so. A row is for a decision that has to be
 * made without asking.
 */
#ifndef CORE_FEATURES_H
#define CORE_FEATURES_H

struct roster_member;

enum feature {
	FEATURE_CHANNEL,       /* it takes connections of other members */
	FEATURE_BUILT_IN_ETCD, /* it can run etcd, and follow a migration to another one */
	FEATURE_FOLLOWING,     /* a confluent can follow it */
	FEATURE_FINDINGS,      /* it shares its findings */
	FEATURE_FORWARDING,    /* it forwards streams between nonvoting members */
	FEATURE_CIPHER_SUITES, /* it offers more than one in the TLS handshake */
	FEATURE_PREFERENCES, /* as the leader, it rebalances by a noderange and by preferred managers */
	FEATURE_PLAIN_PROBES, /* it does not count a connection without TLS as a joiner that was refused */
	FEATURE_FLOATING, /* it shares which floating addresses it holds */
	FEATURE_REJOIN,	  /* a join asks its server for the present endpoints of etcd */
	FEATURES
};

/* Judges by the version of the running agent, or else by the last known one. */
bool member_can(const struct roster_member *member, enum feature feature);
/* The same for a server that is not in the roster. An unknown version, "", counts as the present one. */
bool release_can(const char *version, enum feature feature);

#endif

/*
 * struct channel: the connections from this member to the others.
 *
 * channel_open() opens a stream to another member. The first one connects to the member's port for joiners, where the
 * TLS handshake names the protocol CHANNEL_PROTOCOL; later ones use the same connection, which is closed when it has had
 * no streams for CHANNEL_IDLE. Connections in the other direction come from that port's listener through
 * channel_accept(), so two members that use each other have two.
 *
 * Each side has to show a certificate with the public key that the registry of members has for it; nothing else in the
 * certificate counts. Call channel_members_changed() after each change of the registry: connections to deleted members
 * end at once. Without quorum the last known registry counts.
 *
 * Two nonvoting members need not reach each other: the voting members forward their streams, in turn. If no connection to
 * one of these can be made, the waiting streams go to the next. Only without any of them is the connection direct.
 *
 * A server that knows no registry, or a very old one, can call channel_dial(): whoever answers at the address has to show
 * a certificate of the collective's CA instead. The other side checks this server as always.
 */
#ifndef CHANNEL_CHANNEL_H
#define CHANNEL_CHANNEL_H

#include <errno.h>

#include "base/err.h"
#include "base/name.h"
#include "base/usec.h"
#include "channel/link.h"
#include "trust/privkey.h"

#define CHANNEL_PROTOCOL  "collective-member/1"
#define CHANNEL_TIMEOUT	  (4 * USEC_PER_SEC) /* until the other side has said who it is */
#define CHANNEL_IDLE	  (60 * USEC_PER_SEC)
#define CHANNEL_IDLE_RARE (2 * USEC_PER_SEC)

struct channel;
struct loop;
struct stream;

struct channel_member {
	char name[NAME_MAX_LEN + 1];
	char address[256];
	int port;
	char key[PRIVKEY_HASH_LEN + 1];
	bool forwarded; /* streams to it go through one of channel_ops.forwarders */
};

struct channel_ops {
	/* The member with this name, or with this key; the other argument is NULL. False: there is none. */
	bool (*find)(const char *name, const char *key, struct channel_member *ret, void *arg);
	/* Stores the names of the other members that can forward streams, at most max, and returns their number. May be
	 * NULL if no member is `forwarded`. */
	unsigned (*forwarders)(const char **ret, unsigned max, void *arg);
	/* False: this server has not seen the registry yet, so `find` finds nobody. */
	bool (*has_registry)(void *arg);
	/* This server's registry is the present one, so whom `find` does not find is no member. NULL: that is never
	 * known. */
	bool (*has_present_registry)(void *arg);
	/* For channel_dial(): 0 if a server with this certificate, in PEM, is taken for a member. */
	int (*trust)(const char *certificate, struct err *err, void *arg);
	/* What this server shows to others, in PEM. The certificate is not copied; secret_free() *ret_key. */
	int (*identify)(const char **ret_certificate, char **ret_key, struct err *err, void *arg);
	/* As link_ops.open; member: who opens the stream. */
	int (*open)(struct link_stream *stream, const char *member, const json *subject,
		struct err *err, void *arg);
};

struct channel_config {
	struct loop *loop;
	const char *name; /* of this member */
	const char *version;
	const char *collective; /* its id */
	unsigned epoch;		/* of its etcd, see trust/bundle.h */
	struct channel_ops ops;
	void *arg;
};

/* Copies config and its texts. */
struct channel *channel_new(const struct channel_config *config);
/* Ends all connections without a call. NULL is fine. */
void channel_free(struct channel *channel);

/* Takes a connection that another member has made; call it when the stream's handshake is complete. */
void channel_accept(struct channel *channel, struct stream *stream);
void channel_members_changed(struct channel *channel);
/* A stream ends with this error if the other member is certain that this one was deleted. */
#define CHANNEL_DELETED (-EKEYREVOKED)
/* Returns the address of a server that has lately connected with a certificate of the collective, while this member had no
 * current registry, and that its last one lacks. NULL: there is none. A deleted member has such a certificate, too, so
 * only an administrator may decide to trust it. */
const char *channel_unknown_member(const struct channel *channel);

/* Opens a stream to the member. It can be used at once; if the member can't be reached, its `closed` is called with the
 * reason, after CHANNEL_TIMEOUT at the latest. Fails if there is no such member. */
[[nodiscard]] int channel_open(struct link_stream **ret, struct channel *channel,
	const char *member, const json *subject, const struct link_stream_ops *ops, void *arg,
	struct err *err);

/* As channel_open(), for a question that is answered with up to max bytes. link_stream_free() cancels it. */
[[nodiscard]] int channel_ask(struct link_stream **ret, struct channel *channel, const char *member,
	const json *subject, size_t max, link_answer_fn *done, void *arg, struct err *err);

enum channel_flag {
	/* At the address that the host's resolver has for the member's name: the registry may have a former one. */
	CHANNEL_BY_NAME = 1,
	/* No further stream is expected soon, so a connection that has no others is closed after CHANNEL_IDLE_RARE: the pings
	 * of idle connections from all members would keep the voters busy. */
	CHANNEL_RARE = 2,
	/* For a forwarder that does not reach the member: through another one, which is the last. */
	CHANNEL_DETOUR = 4,
};
[[nodiscard]] int channel_open_with(struct link_stream **ret, struct channel *channel,
	const char *member, unsigned flags, const json *subject, const struct link_stream_ops *ops,
	void *arg, struct err *err);

/* True: a TCP connection to the member has been begun, and is not established yet. */
bool channel_is_connecting(const struct channel *channel, const char *member);

/* As channel_open(), to the member at this address. Its connection is not shared with channel_open(). */
[[nodiscard]] int channel_dial(struct link_stream **ret, struct channel *channel,
	const char *address, int port, const json *subject, const struct link_stream_ops *ops,
	void *arg, struct err *err);

/* Tests a new connection to the member, and closes it again. done is called once, from the loop, unless the channel is freed or
 * the probe cancelled before. hello: the other side's, with "time" (microseconds since 1970) and what channel_announce() has
 * added there; NULL after an error. -ENOKEY: the other member has no current registry, and its last one lacks this member. */
typedef void channel_probe_fn(int rc, const char *why, const json *hello, void *arg);
[[nodiscard]] int channel_probe(struct channel *channel, const char *member, channel_probe_fn *done,
	void *arg, struct err *err);
/* Cancels the probe with this argument, if there is one. */
void channel_probe_cancel(struct channel *channel, const void *arg);
/* Sets a field of this member's hello. Takes over the value. */
void channel_announce(struct channel *channel, const char *name, json *value);

struct channel_status {
	unsigned made, accepted; /* connections */
	unsigned streams;
	const char *error; /* the last connection that was refused or failed, and why; "": none */
	usec_t error_at;   /* CLOCK_BOOTTIME */
};
void channel_status(const struct channel *channel, struct channel_status *ret);

#endif

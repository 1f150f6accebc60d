/*
 * Runs collectived: creates its parts, runs the loop, and frees them.
 *
 * A server that is no member of a collective is standalone: it has no bundle (identity/identity.h), and the agent
 * consists of little more than its configuration and its socket. A member also follows etcd (member/member.h),
 * accepts joiners (join/join_listener.h) and renews its certificate (member/renewal.h).
 */
#ifndef APP_AGENT_H
#define APP_AGENT_H

struct agent_options {
	const char *config_path; /* NULL: the default, which need not exist */
	bool debug;		 /* log everything */
};

/* Runs the agent until a signal stops it. Returns the exit status of the program. */
int agent_run(const struct agent_options *options);

#endif

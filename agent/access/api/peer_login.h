/*
 * The login from which a process descends, as the kernel knows it. sudo and su change neither its uid nor its session.
 *
 * Both only name who has given a command. They decide no access.
 */
#ifndef API_PEER_LOGIN_H
#define API_PEER_LOGIN_H

#include <stdint.h>
#include <sys/types.h>

/* Returns the uid that has logged in; 0: root has, or it is unknown, as for a service or in a container. */
uid_t peer_login_uid(pid_t pid);
/* Returns a number that all processes of this login session have, and none of another session or boot; 0: unknown. */
int64_t peer_login_session(pid_t pid);

#endif

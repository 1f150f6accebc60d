/*
 * What `collective hardware enable` tries before it stops anything. Confluent may have the socket and the member's port
 * then, so no agent can be asked: each trial is a process that reads one JSON value from standard input, prints one, and
 * changes nothing. Both return an exit status, which is a failure only if there is no answer.
 */
#ifndef APP_TRIAL_H
#define APP_TRIAL_H

struct conf;

/* `collectived --try-restore`: reads the list of the requests of one restore (backup/command_restore.c), and prints
 * the answer of a collective without nodes to a dry run. */
int trial_restore(const struct conf *conf);

/* `collectived --try-server`: reads {"founds":true,"follows":true,"members":{NAME:{"address":…,"role":…},…}}, each optional, with the
 * members of confluent's own collective, and prints {"problems":[TEXT,…],"warnings":[TEXT,…]} about etcd's program, the
 * ports and the name of this server. */
int trial_server(const struct conf *conf);

#endif

/*
 * Whether confluent on this server follows the agent. `collective hardware enable` decides that: it puts confluent's
 * master key, 32 bytes in base64 on one line, into the agent's folder. Without that file the program is fed.
 */
#ifndef BRIDGE_ENABLED_H
#define BRIDGE_ENABLED_H

#define BRIDGE_MASTER_KEY_FILE "confluent-master.key"

struct conf;

bool bridge_enabled(const struct conf *conf);

#endif

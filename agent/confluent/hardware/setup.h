/*
 * Whether this server is meant to have a program for hardware. The socket can't tell: /run is empty after a boot, and systemd
 * removes the folder of a service that is stopped. For confluent the drop-in of `collective hardware enable` tells. A program at
 * another socket is remembered in the state folder once it has answered.
 */
#ifndef HARDWARE_SETUP_H
#define HARDWARE_SETUP_H

#include <stdbool.h>

struct conf;
struct worker;

bool setup_exists(const struct conf *conf);
/* The program at hardware.socket has answered. */
void setup_remember(const struct conf *conf, struct worker *disk);
/* Confluent is fed only because `collective hardware enable` was not repeated after the upgrade from 0.2.0. */
bool setup_is_outdated(const struct conf *conf);

#endif

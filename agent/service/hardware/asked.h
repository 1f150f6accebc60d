/* Logs changes that clients ask the program on this server for. */
#ifndef HARDWARE_ASKED_H
#define HARDWARE_ASKED_H

struct envelope;

/* client: who has sent the request. */
void asked_log(const struct envelope *e, const char *client);

#endif

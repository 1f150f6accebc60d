/*
 * The command that opens TCP ports in a server's firewall, for messages. A server can ask for that of another one, whose
 * firewall it knows by name only.
 */
#ifndef MEMBER_FIREWALL_H
#define MEMBER_FIREWALL_H

#include <stddef.h>

/* The program that manages the firewall of this server: "firewalld", "ufw" or "nftables". */
const char *firewall_name(void);
/* "firewall-cmd --permanent --add-port=13002/tcp && firewall-cmd --reload"; new. An unknown name counts as nftables. */
char *firewall_command(const char *name, const int *ports, size_t n);

#endif

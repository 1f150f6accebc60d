/*
 * The command that opens TCP ports in a server's firewall, for messages. A server can ask for that of another one, whose
 * firewall it knows by name only.
 */
#ifndef MEMBER_FIREWALL_H
#define MEMBER_FIREWALL_H

struct conf;

/* The program that manages the firewall of this server: "firewalld", "ufw", "nftables" or "nftables-sysconfig". */
const char *firewall_name(void);
/* Opens all ports in conf, and `port` unless it is 0, now and after a boot; new. An unknown name counts as nftables. */
char *firewall_command(const char *name, const struct conf *conf, int port);

#endif

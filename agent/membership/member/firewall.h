/*
 * The command that opens TCP ports in a server's firewall, for messages. A server can ask for that of another one, whose
 * firewall it knows by name only.
 */
#ifndef MEMBER_FIREWALL_H
#define MEMBER_FIREWALL_H

struct conf;

/* The program that manages the firewall of this server: "firewalld", "ufw", "nftables" or "nftables-sysconfig". */
const char *firewall_name(void);
/* Opens member_port to everybody, and etcd's ports in conf and `port` to the address `member` only, now and after a boot;
 * new. A port that is 0 is left out. An unknown name counts as nftables, and anything but an address becomes a placeholder. */
char *firewall_command(
	const char *name, const struct conf *conf, int member_port, int port, const char *member);

#endif

/*
 * What a following confluent has beside the contents of the database. The bridge adds it (bridge/mirror.h), and a restore
 * removes it from a dump of that confluent.
 */
#ifndef MODEL_PLACEHOLDERS_H
#define MODEL_PLACEHOLDERS_H

/* The name and address under which confluent knows its leader, the only voter. */
#define MIRROR_LEADER	      "localhost"
#define MIRROR_LEADER_ADDRESS "127.13.0.1"
/* The attribute that one node of each call gets, with the number of the call. */
#define MIRROR_MARK "custom.collective.mark"
/* After the node's name, these make its candidates on a confluent that must not serve it: a noderange that selects nothing, is
 * valid in every version, and costs no search of the other nodes. The web interface shows it. */
#define MIRROR_UNSERVED	     "@~not-served-"
#define MIRROR_UNSERVED_HERE MIRROR_UNSERVED "by-this-member"
#define MIRROR_UNSERVED_NOW  MIRROR_UNSERVED "at-the-moment"
/* The console.method of a console that has to be closed. Confluent shows it to the console's users, and appends "is not a
 * supported plugin". For an empty value it would advise them to set the attribute. */
#define MIRROR_CLOSED                                                                              \
	"this console is suspended, and comes back by itself (see collective status); 'suspended'"
/* The beginning of that advice. A load gives consoles the empty value, so it also appears for nodes that have a method. */
#define MIRROR_NO_METHOD "[The console.method attribute for this node is not configured"

#endif

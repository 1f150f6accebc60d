/*
 * The path of a request to `collective on --all`. Below /discovery it has pairs of a filter and its value, and may end with
 * by-id or by-mac, which lists the devices, or with one of these and a device:
 *
 *     /discovery/by-state/unidentified/by-id/02:d1:00:00:00:07
 */
#ifndef CLI_ALL_PATH_H
#define CLI_ALL_PATH_H

struct all_path {
	char *whole;  /* with one slash before, between and after its parts */
	char *filter; /* the same up to by-id or by-mac; NULL: the path is not of that form */
	char *device; /* NULL: it names none */
	bool by_id;
	bool filtered; /* there is a filter before by-id or by-mac */
};

struct all_path all_path_parse(const char *text);
void all_path_done(struct all_path *path);
/* Returns the same path with by-mac, for one that has `filter`. The caller frees it. */
char *all_path_by_mac(const struct all_path *path);

#endif

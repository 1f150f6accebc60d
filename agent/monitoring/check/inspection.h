/*
 * Inside the inspection (check/inspect.h): what its parts share. Each part adds its facts and problems to one report.
 */
#ifndef CHECK_INSPECTION_H
#define CHECK_INSPECTION_H

#include <dirent.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/macros.h"
#include "base/usec.h"
#include "wire/json.h"

#define SITE	      "public/site"
#define SITE_FILE_MAX ((size_t)1 << 20)

struct inspection {
	const json *order;
	const char *name, *files, *etc;
	usec_t until; /* long work ends then, so that there is a report */
	json *report, *problems;
	json *full; /* has the names of the problems whose lists take no more items */
};

DEFINE_CLEANUP(DIR *, closedir)

/* Adds an item to the list of that problem, which keeps the first few. */
void inspect_problem(struct inspection *in, const char *problem, const char *fmt, ...)
	PRINTF_LIKE(3, 4);
/* Replaces the contents of b by those of a regular file. */
int inspect_read(struct buf *b, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Returns the next name in a folder; NULL at its end, and for a NULL folder. */
const char *inspect_next(DIR *folder);
uint64_t inspect_checksum(uint64_t seed, const void *data, size_t len);
void inspect_set_checksum(json *object, const char *name, const char *prefix, uint64_t checksum);
/* Returns a new object whose names are the paths that the installed confluent tells nodes to load by TFTP. */
json *inspect_offered_files(void);

/* The parts. inspect_site() comes first, because the others need the UUID in its report. */
void inspect_site(struct inspection *in);
void inspect_keys(struct inspection *in);
void inspect_boot_files(struct inspection *in);
void inspect_floating(struct inspection *in);
/* full: it also sends requests, and tries the ports for UDP. */
void inspect_ports(struct inspection *in, bool full);
void inspect_tree(struct inspection *in);
/* It runs alone. */
void inspect_start(struct inspection *in);

#endif

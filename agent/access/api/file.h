/*
 * Files that a client has passed over the socket: an open descriptor, and how later requests of the same connection name
 * it. They are kept until the connection ends, as far as the limit of open files allows.
 */
#ifndef API_FILE_H
#define API_FILE_H

#include "base/err.h"
#include "base/list.h"
#include "wire/json.h"

struct api_request;

struct api_file {
	struct list link;
	char *name;
	char *announcement; /* the client's message, {"filename":NAME,"mode":…} */
	bool read_only;	    /* by that mode */
	int fd;
};

/* The passed file that the value of a parameter names; NULL: it names none. */
const struct api_file *api_request_file(const struct api_request *req, const char *name);
bool api_request_has_files(const struct api_request *req);
/* An error: the client may have passed this file, but it did not arrive, or was not kept. Confluent would open whatever has that
 * name on the manager. */
[[nodiscard]] int api_request_check_file(
	const struct api_request *req, const char *name, struct err *err);
bool api_parameter_names_file(const json *parameter);
/* True: a client that only has a role may name this file also where confluent takes the request for root's, and opens
 * it with other rights than the client's. writes: confluent would write there. */
bool api_request_file_is_harmless(const struct api_request *req, const char *name, bool writes);

#endif

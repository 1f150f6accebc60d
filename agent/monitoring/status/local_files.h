/*
 * struct local_files: polls what this member has on its disks: free space, the files that the next start needs, hooks, the file
 * of roles, and the certificates for an external etcd. It has a thread of its own, so a file system that hangs holds up nothing
 * else.
 *
 * A hook that has failed is forgotten when its program has changed or is gone: its event may not come again for months.
 */
#ifndef STATUS_LOCAL_FILES_H
#define STATUS_LOCAL_FILES_H

#include "base/usec.h"

struct facts;
struct local_files;
struct status_env;

struct local_files *local_files_new(const struct status_env *env);
/* NULL is fine. */
void local_files_free(struct local_files *files);
/* Sets what the last poll has found. confluent_unused: confluent is installed. The strings are valid until control returns to
 * the loop. */
void local_files_facts(const struct local_files *files, struct facts *ret);
/* As status_refresh(). */
bool local_files_refresh(struct local_files *files, usec_t since);

#endif

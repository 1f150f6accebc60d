/*
 * Inside supervisor/: what the supervisor reads in paths.etcd_dir before it starts etcd. The agent adds members to etcd.json
 * that etcd ignores; etcd itself reports a file that is missing or malformed.
 */
#ifndef SUPERVISOR_ETCD_FOLDER_H
#define SUPERVISOR_ETCD_FOLDER_H

#include <stdbool.h>

#include "core/etcd_version.h"

/* "collective-setup", by which the agent knows whether a process has its present configuration. New; NULL: there is none. */
char *etcd_folder_setup(const char *etcd_json);
/* Updates what a program has to fit. running: etcd has been running since the last call. */
void etcd_folder_versions(const char *folder, bool running, struct etcd_versions *versions);

#endif

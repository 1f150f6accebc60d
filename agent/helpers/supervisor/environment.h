/*
 * Inside supervisor/: the environment for a program that this process starts, without what was meant for this process.
 */
#ifndef SUPERVISOR_ENVIRONMENT_H
#define SUPERVISOR_ENVIRONMENT_H

/* This process's environment without the variables of systemd for one process. NULL-terminated; free() the array, the strings
 * stay where they are. */
const char **environment_new(void);

/* The whole environment of etcd, NULL-terminated. Nothing is inherited: https_proxy would divert its connections to the other
 * servers, and ETCD_* and Go's variables change its behaviour. */
extern const char *const environment_of_etcd[];

#endif

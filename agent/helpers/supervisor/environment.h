/*
 * Inside supervisor/: the environment for a program that this process starts, without what was meant for this process.
 */
#ifndef SUPERVISOR_ENVIRONMENT_H
#define SUPERVISOR_ENVIRONMENT_H

/* This process's environment without the variables of systemd for one process, and without those whose name begins with
 * `without` (NULL: none). NULL-terminated; free() the array, the texts stay where they are. */
const char **environment_new(const char *without);

#endif

/*
 * struct outcome_file: keeps the outcomes (hardware/outcomes.h) in the file `outcomes` of paths.state_dir. Confluent logs nothing
 * about a console that it has closed for a wrong password, so the next agent could not find that out again.
 *
 * The file is rewritten only when an outcome changes. Its modification time says when the logins were last seen. A file that
 * can't be read counts as missing, and a write that fails is repeated.
 */
#ifndef HARDWARE_OUTCOME_FILE_H
#define HARDWARE_OUTCOME_FILE_H

#include "base/hash.h"

struct outcome_file;
struct outcomes;
struct runtime;

/* Loads the file into the outcomes, which must outlive the result. */
struct outcome_file *outcome_file_new(const struct runtime *rt, struct outcomes *outcomes);
/* Saves what has changed. */
void outcome_file_free(struct outcome_file *f);
/* Saves the outcomes soon, on the thread for the disk. */
void outcome_file_changed(struct outcome_file *f);
/* For the checksums of logins. It comes from this server's private key, so the file does not help to guess a password. */
const struct hash_key *outcome_file_key(const struct outcome_file *f);

#endif

/*
 * Confluent's SSH keys in hardware.folder, whose passphrase is its master key in base64.
 */
#ifndef FOLLOW_SSH_KEY_H
#define FOLLOW_SSH_KEY_H

#include "base/macros.h"

#define SSH_KEYGEN "/usr/bin/ssh-keygen"

/* Blocks for a tenth of a second. 0: the key opens; -EKEYREJECTED: it does not; else SSH_KEYGEN can't be run. */
[[nodiscard]] int ssh_key_open(const char *path, const char *passphrase);

#endif

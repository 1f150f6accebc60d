/*
 * struct identity: the name, key and certificate of this server and, if it is a member, the bundle
 * of its collective. identity/install.h lists the files. Only this module reads them, and only this
 * module and install.c make their contents.
 */
#ifndef IDENTITY_IDENTITY_H
#define IDENTITY_IDENTITY_H

#include <stdint.h>

#include "base/err.h"
#include "base/name.h"
#include "base/usec.h"
#include "trust/bundle.h"
#include "trust/cert.h"
#include "trust/privkey.h"

struct writes;

struct identity {
	char name[NAME_MAX_LEN + 1];
	struct privkey *key;		     /* NULL: none yet */
	char key_hash[PRIVKEY_HASH_LEN + 1]; /* "" without a key */
	char *certificate;		     /* PEM; NULL: none */
	struct cert *facts;		     /* contents of the certificate */
	struct bundle *bundle;		     /* NULL: standalone */
	/* A file of confluent's own database, or INSTALL_STANDALONE; NULL: there is none.
	 * With it this server is standalone, and the
	 * key and the certificate, which are confluent's, were not read. */
	char *confluents;
	/* The mod_revision of rekey/state at which the bundle's current key is the right one to
	 * seal and authenticate with. identity/keyring.h sets it, and keyring_guard() compares
	 * it. */
	int64_t key_revision;
};

/*
 * Reads the files below config_dir. The name is configured_name or, if that is NULL, the text in
 * cfg/myname or, without that file, the short host name. Fails, with an error that names the
 * remedy, if other users can read a secret file, a file is invalid, or the name is. A certificate
 * for another key is ignored; *ret_warning then says so (free it), and is else NULL.
 */
[[nodiscard]] int identity_load(struct identity **ret, const char *config_dir,
	const char *configured_name, char **ret_warning, struct err *err);
/* Sets key and key_hash from this file below config_dir; they stay as they are if it does not exist. */
[[nodiscard]] int identity_load_key(
	struct identity *id, const char *config_dir, const char *file, struct err *err);
/* -EBUSY: the files of the identity are confluent's; the text has the remedy. */
[[nodiscard]] int identity_may_replace(const struct identity *id, struct err *err);
/* Returns the path of a bundle that was put in place after id was loaded; new. NULL: there is none. It reads no file on a member
 * of several, whose lease a slow disk could cost. */
char *identity_find_restored(const struct identity *id, const char *config_dir);
/* -EBUSY: there is such a bundle, or a key that id lacks, and only a restart takes it up. */
[[nodiscard]] int identity_check_files(
	const struct identity *id, const char *config_dir, struct err *err);
/* The public key in the form of privkey_public(); "" without a key. */
void identity_public(const struct identity *id, char ret[PRIVKEY_PUBLIC_MAX + 1]);
/* Wipes the secrets. */
void identity_free(struct identity *id);

/*
 * The functions below do not write to disk. They return the file changes (*ret, base/writes.h),
 * which the caller carries out, directly or on the worker thread.
 */

/* The files of a founding. The new bundle is saved as cfg/founding before the collective is written
 * to etcd, and becomes cfg/collective afterwards. An interrupted founding can therefore be resumed,
 * and never leaves a collective in etcd whose keys are lost. identity_founding_load() does not
 * change *ret if there is no such file. */
[[nodiscard]] int identity_founding_load(
	const char *config_dir, struct bundle **ret, struct err *err);
[[nodiscard]] int identity_founding_save(
	const char *config_dir, const struct bundle *bundle, struct writes **ret, struct err *err);
[[nodiscard]] int identity_founding_commit(const struct identity *id, const char *config_dir,
	const struct bundle *bundle, struct writes **ret, struct err *err);
/* The founding is on disk: takes over the bundle. */
void identity_founded(struct identity *id, struct bundle *bundle);

/* Gives id a new key at once. The changes write it to this file in cfg/, or fail if none could be made. */
struct writes *identity_make_key(struct identity *id, const char *config_dir, const char *file);

/* Writes the bundle after a change of its keys. */
[[nodiscard]] int identity_bundle_save(
	const struct identity *id, const char *config_dir, struct writes **ret, struct err *err);

DEFINE_CLEANUP(struct identity *, identity_free)

#endif

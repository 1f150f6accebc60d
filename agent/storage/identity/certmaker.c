/*
 * The certificate is written before the key that it is for. If the key can't be written, the old
 * key stays, in memory and on disk, and the next start ignores the certificate that does not fit
 * it.
 */
#include "config.h"
#include "identity/certmaker.h"

#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/writes.h"
#include "conf/conf.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "identity/runtime.h"
#include "io/clock.h"
#include "io/worker.h"
#include "trust/ca.h"

struct certmaker {
	struct identity *identity;
	struct privkey *key; /* new; NULL: the identity keeps its key */
	char *certificate;
	struct cert *facts;
	struct worker_job *job;
	certmaker_done_fn *done;
	void *arg;
};

struct certmaker_config certmaker_config_of(
	const struct runtime *rt, const struct address_list *addresses)
{
	return (struct certmaker_config){
		.worker = rt->worker,
		.identity = rt->identity,
		.config_dir = rt->conf->paths.config_dir,
		.addresses = (const char *const *)addresses->at,
		.address_count = addresses->n,
		.now = clock_wall(),
	};
}

void certmaker_free(struct certmaker *maker)
{
	if (!maker)
		return;
	worker_forget(maker->job);
	privkey_free(maker->key);
	free(maker->certificate);
	cert_free(maker->facts);
	free(maker);
}

/* A member's certificate is issued by the collective's CA, any other is self-signed. */
static int certmaker_issue(const struct certmaker_config *config, const struct privkey *key,
	char **ret_pem, struct err *err)
{
	const struct identity *id = config->identity;
	CLEANUP(ca_freep) struct ca *ca = NULL;
	int rc;

	if (!id->bundle)
		return cert_self_sign(key, id->name, config->now, ret_pem, err);
	rc = ca_open(&ca, id->bundle->ca_key, id->bundle->ca_certificate, err);
	return rc < 0 ? rc
		      : ca_renew(ca, key, id->name, config->addresses, config->address_count,
				config->now, ret_pem, err);
}

/* Returns the present certificate if it can't be the site's own; else NULL. */
static const char *certmaker_disposable(const struct certmaker_config *config)
{
	const struct identity *id = config->identity;

	if (config->provisional)
		return id->certificate;
	if (id->certificate && id->bundle &&
		cert_check_issuer(id->certificate, id->bundle->ca_certificate, NULL) == 0)
		return id->certificate;
	return NULL;
}

/* Makes the certificate and, if needed, the key. *ret gets the file changes for them. */
static int certmaker_prepare(struct certmaker *maker, const struct certmaker_config *config,
	struct writes **ret, struct err *err)
{
	const struct identity *id = config->identity;
	CLEANUP(freep) char *key_path = file_join(config->config_dir, INSTALL_KEY);
	CLEANUP(freep) char *path = file_join(config->config_dir, INSTALL_CERTIFICATE);
	CLEANUP(freep) char *archive = file_join(config->config_dir, CERTMAKER_ARCHIVE);
	CLEANUP(secret_freep) char *pem = NULL;
	int rc = 0;

	maker->identity = config->identity;
	if (!id->key || (config->new_key && !id->bundle)) {
		rc = privkey_generate(&maker->key, err);
		if (rc == 0)
			rc = privkey_pem(maker->key, &pem, err);
	}
	if (rc == 0)
		rc = certmaker_issue(
			config, maker->key ? maker->key : id->key, &maker->certificate, err);
	if (rc == 0)
		rc = cert_parse(&maker->facts, maker->certificate, err);
	if (rc < 0)
		return rc;
	*ret = writes_new();
	writes_folder(*ret, config->config_dir, 0755);
	writes_archive(*ret, path, archive, certmaker_disposable(config));
	if (pem)
		writes_archive(*ret, key_path, archive, NULL);
	writes_replace(*ret, path, maker->certificate, strlen(maker->certificate), 0644);
	if (pem)
		writes_replace(*ret, key_path, pem, strlen(pem), 0600);
	return 0;
}

/* The files are written, or rc and why say what failed: updates the identity and frees the
 * maker. */
static int certmaker_finish(struct certmaker *maker, int rc, struct err *err)
{
	struct identity *id = maker->identity;

	if (rc < 0) {
		err_wrap(err, rc, "cannot create a certificate");
	} else {
		if (maker->key) {
			privkey_free(id->key);
			id->key = TAKE(maker->key);
			memcpy(id->key_hash, maker->facts->hash, sizeof(id->key_hash));
		}
		free(id->certificate);
		cert_free(id->facts);
		id->certificate = TAKE(maker->certificate);
		id->facts = TAKE(maker->facts);
	}
	certmaker_free(maker);
	return rc;
}

int certmaker_run(const struct certmaker_config *config, struct err *err)
{
	struct certmaker *maker = xcalloc(1, sizeof(*maker));
	CLEANUP(writes_freep) struct writes *writes = NULL;
	int rc = certmaker_prepare(maker, config, &writes, err);

	if (rc == 0)
		rc = writes_carry_out(writes, err);
	return certmaker_finish(maker, rc, err);
}

static void certmaker_on_written(int rc, const char *why, void *arg)
{
	struct certmaker *maker = arg;
	certmaker_done_fn *done = maker->done;
	void *done_arg = maker->arg;
	struct err err = {""};

	maker->job = NULL;
	if (rc < 0)
		err_set(&err, rc, "%s", why);
	certmaker_finish(maker, rc, &err);
	done(rc, err.text, done_arg);
}

struct certmaker *certmaker_new(
	const struct certmaker_config *config, certmaker_done_fn *done, void *arg)
{
	struct certmaker *maker = xcalloc(1, sizeof(*maker));
	struct writes *writes = NULL;
	struct err err = {""};
	int rc = certmaker_prepare(maker, config, &writes, &err);

	maker->done = done;
	maker->arg = arg;
	if (rc < 0)
		writes = writes_failed(rc, err.text);
	maker->job = worker_write(config->worker, writes, certmaker_on_written, maker);
	return maker;
}

#include "config.h"
#include "member/etcdconf.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/textfile.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "trust/etcd_ca.h"

static int etcdconf_read_text(
	const char *path, bool secret, size_t max, char **ret, struct err *err)
{
	struct buf b = BUF_INIT(max);
	int rc = secret ? file_check_secret(path, err) : 0;

	if (rc == 0)
		rc = textfile_read(path, &b, err);
	if (rc == 0 && b.len && strlen(b.data) != b.len)
		rc = err_set(err, -EINVAL, "%s contains a NUL byte", path);
	if (rc == 0)
		*ret = buf_take(&b);
	buf_wipe(&b);
	return rc;
}

int etcdconf_read_password(const char *path, char **ret, struct err *err)
{
	int rc = etcdconf_read_text(path, true, BUNDLE_WORD_MAX, ret, err);

	if (rc == 0)
		(*ret)[strcspn(*ret, "\r\n")] = '\0';
	return rc;
}

static int put_in_memory(int *ret_fd, const char *pem)
{
	size_t len = strlen(pem);
	int fd = memfd_create("pem", MFD_CLOEXEC | MFD_ALLOW_SEALING);

	*ret_fd = fd;
	if (fd < 0)
		return -errno;
	for (size_t done = 0; done < len;) {
		ssize_t n = write(fd, pem + done, len - done);

		if (n < 0 && errno != EINTR)
			return -errno;
		done += n > 0 ? (size_t)n : 0;
	}
	return fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK) < 0 ? -errno : 0;
}

/* Returns the path of a PEM file: conf_path, or that of a file in memory when the bundle has a text
 * (pem). */
static int pem_path(
	char **ret, int *ret_fd, const char *conf_path, const char *pem, struct err *err)
{
	int rc;

	if (!pem) {
		*ret = xstrdup_null(conf_path);
		return 0;
	}
	rc = put_in_memory(ret_fd, pem);
	if (rc < 0)
		return err_errno(err, rc, "cannot keep etcd's certificates in memory");
	*ret = xasprintf("/proc/self/fd/%d", *ret_fd);
	return 0;
}

static int take_pems(
	struct etcdconf *ec, const struct conf *conf, const struct bundle *bundle, struct err *err)
{
	bool own_ca = !bundle || conf_given(conf, CONF_ETCD_CA);
	bool own_pair = !bundle || conf_given(conf, CONF_ETCD_CERTIFICATE);
	int rc;

	rc = pem_path(
		&ec->ca, &ec->in_memory[0], conf->etcd.ca, own_ca ? NULL : bundle->etcd_ca, err);
	if (rc == 0)
		rc = pem_path(&ec->certificate, &ec->in_memory[1], conf->etcd.certificate,
			own_pair ? NULL : bundle->etcd_certificate, err);
	if (rc == 0)
		rc = pem_path(&ec->key, &ec->in_memory[2], conf->etcd.key,
			own_pair ? NULL : bundle->etcd_key, err);
	return rc;
}

/* The collective's own etcd: the certificates follow from the collective keys. */
static int etcdconf_issue(struct etcdconf *ec, const struct bundle *bundle,
	const struct identity *id, struct err *err)
{
	CLEANUP(etcd_ca_freep) struct etcd_ca *ca = NULL;
	CLEANUP(freep) char *trusted = NULL;
	CLEANUP(secret_freep) char *pair = NULL;
	const char *name = id->name;
	int rc = etcd_ca_trusted(bundle, &trusted, err);

	if (rc == 0)
		rc = etcd_ca_new(&ca, bundle->key, bundle->id, err);
	if (rc == 0)
		rc = etcd_ca_issue(ca, id->key_hash, &name, 1, clock_wall(), &pair, err);
	if (rc == 0)
		rc = pem_path(&ec->ca, &ec->in_memory[0], NULL, trusted, err);
	if (rc == 0)
		rc = pem_path(&ec->certificate, &ec->in_memory[1], NULL, pair, err);
	ec->key = xstrdup_null(ec->certificate);
	return rc;
}

void etcdconf_take_endpoints(
	struct etcdconf *ec, const struct conf *conf, const struct bundle *bundle)
{
	bool from_conf = !bundle || (!bundle->own_etcd && conf_given(conf, CONF_ETCD_ENDPOINTS));
	size_t n = from_conf ? conf->etcd.endpoints.n : bundle->endpoint_count;

	while (ec->n_endpoints)
		free(ec->endpoints[--ec->n_endpoints]);
	for (size_t i = 0; i < n && i < CONF_ENDPOINTS_MAX; i++)
		ec->endpoints[ec->n_endpoints++] =
			xstrdup(from_conf ? conf->etcd.endpoints.url[i] : bundle->endpoints[i]);
}

static int etcdconf_take_login(
	struct etcdconf *ec, const struct conf *conf, const struct bundle *bundle, struct err *err)
{
	if (!bundle || conf_given(conf, CONF_ETCD_USER)) {
		ec->user = xstrdup_null(conf->etcd.user);
		if (conf->etcd.password_file)
			return etcdconf_read_password(conf->etcd.password_file, &ec->password, err);
		return 0;
	}
	ec->user = xstrdup_null(bundle->etcd_user);
	ec->password = xstrdup_null(bundle->etcd_password);
	return 0;
}

int etcdconf_make(struct etcdconf **ret, const struct conf *conf, const struct bundle *bundle,
	const struct identity *id, struct err *err)
{
	bool own = bundle && bundle->own_etcd;
	struct etcdconf *ec = xcalloc(1, sizeof(*ec));
	int rc;

	for (size_t i = 0; i < ARRAY_SIZE(ec->in_memory); i++)
		ec->in_memory[i] = -1;
	ec->builtin = own;
	etcdconf_take_endpoints(ec, conf, bundle);
	/* the options are for an etcd that somebody has configured, perhaps for a move to it */
	ec->prefix =
		xstrdup(own || (bundle && !conf_given(conf, CONF_ETCD_PREFIX)) ? bundle->prefix
									       : conf->etcd.prefix);
	rc = own ? etcdconf_issue(ec, bundle, id, err) : etcdconf_take_login(ec, conf, bundle, err);
	if (rc == 0 && !own)
		rc = take_pems(ec, conf, bundle, err);
	if (rc < 0)
		etcdconf_free(ec);
	else
		*ret = ec;
	return rc;
}

const char *etcdconf_trouble(const struct conf *conf, const struct bundle *bundle)
{
	if (!bundle->own_etcd || !conf_given(conf, CONF_ETCD_ENDPOINTS))
		return NULL;
	return "etcd.endpoints in collective.conf has no effect, because this "
	       "collective uses the built-in etcd: remove the line";
}

struct etcd_config etcdconf_client(const struct etcdconf *ec)
{
	return (struct etcd_config){
		.endpoints = (const char *const *)ec->endpoints,
		.n_endpoints = ec->n_endpoints,
		.user = ec->user,
		.password = ec->password,
		.ca = ec->ca,
		.certificate = ec->certificate,
		.key = ec->key,
		.builtin = ec->builtin,
	};
}

void etcdconf_free(struct etcdconf *ec)
{
	if (!ec)
		return;
	for (size_t i = 0; i < ec->n_endpoints; i++)
		free(ec->endpoints[i]);
	free(ec->prefix);
	free(ec->ca);
	free(ec->certificate);
	free(ec->key);
	free(ec->user);
	secret_free(ec->password);
	for (size_t i = 0; i < ARRAY_SIZE(ec->in_memory); i++) {
		if (ec->in_memory[i] >= 0)
			close(ec->in_memory[i]);
	}
	free(ec);
}

/* A file that the configuration names belongs to the administrator, wherever it is. */
static bool is_configured(const struct conf *conf, const char *path)
{
	return text_eq(conf->etcd.ca, path) || text_eq(conf->etcd.certificate, path) ||
	       text_eq(conf->etcd.key, path);
}

void etcdconf_sweep(const struct conf *conf)
{
	static const char *const names[] = {"etcd-ca.pem", "etcd-certificate.pem", "etcd-key.pem",
		"join-ca.pem", "join-certificate.pem", "join-key.pem"};

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEANUP(freep) char *path = file_join(conf->paths.state_dir, names[i]);

		/* a file that can't be removed does no harm: only root can read the folder */
		if (!is_configured(conf, path))
			(void)file_remove_unsynced(path, NULL);
	}
}

int etcdconf_check_reachable(const struct conf *conf, struct err *err)
{
	for (size_t i = 0; i < conf->etcd.endpoints.n && !conf->etcd.allow_loopback; i++) {
		if (conf_url_is_loopback(conf->etcd.endpoints.url[i]))
			return err_set(err, -EADDRNOTAVAIL,
				"the etcd endpoint %s is a loopback address, which the invited "
				"server can't reach: set etcd.endpoints to an address that all "
				"members can reach (or, for several agents on one host, set "
				"etcd.allow_loopback = true)",
				conf->etcd.endpoints.url[i]);
	}
	return 0;
}

int etcdconf_fill_bundle(struct bundle *bundle, const struct conf *conf, struct err *err)
{
	int rc = 0;

	/* the endpoints of the collective's own etcd change, and are not configured */
	for (size_t i = 0; i < conf->etcd.endpoints.n && !bundle->own_etcd; i++)
		bundle_add_endpoint(bundle, conf->etcd.endpoints.url[i]);
	bundle->prefix = xstrdup(conf->etcd.prefix);
	bundle->allow_loopback = conf->etcd.allow_loopback;
	bundle->etcd_user = xstrdup_null(conf->etcd.user);
	if (conf->etcd.password_file)
		rc = etcdconf_read_password(conf->etcd.password_file, &bundle->etcd_password, err);
	if (rc == 0 && conf->etcd.ca)
		rc = etcdconf_read_text(
			conf->etcd.ca, false, BUNDLE_PEM_MAX, &bundle->etcd_ca, err);
	if (rc == 0 && conf->etcd.certificate)
		rc = etcdconf_read_text(conf->etcd.certificate, false, BUNDLE_PEM_MAX,
			&bundle->etcd_certificate, err);
	if (rc == 0 && conf->etcd.key)
		rc = etcdconf_read_text(
			conf->etcd.key, true, BUNDLE_PEM_MAX, &bundle->etcd_key, err);
	return rc;
}

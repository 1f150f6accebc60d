#include "config.h"
#include "member/etcd_access.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "etcd/health.h"
#include "identity/identity.h"
#include "member/etcdconf.h"

#define PEM_MAX	   ((size_t)1 << 20) /* etcd.ca may name all authorities of the system */
#define ACCESS_MAX (4 * PEM_MAX)

static int access_add_pem(json *access, const char *name, const char *path, struct err *err)
{
	struct buf pem = BUF_INIT(PEM_MAX);
	int rc = path ? file_read(path, &pem, err) : 0;

	if (path && rc == 0)
		json_set_str(access, name, buf_cstr(&pem));
	buf_wipe(&pem);
	return rc;
}

/* Those that work come first. One of another cluster is left out: a change there would not reach the collective. */
static void access_add_endpoints(json *urls, const struct etcd *client)
{
	static const enum endpoint_state order[] = {ENDPOINT_GOOD, ENDPOINT_NEW, ENDPOINT_BAD};
	struct etcd_status status;

	etcd_status(client, &status);
	for (size_t k = 0; k < ARRAY_SIZE(order); k++) {
		for (size_t i = 0; i < status.n; i++) {
			if (status.endpoints[i].state == order[k])
				json_add_str(urls, status.endpoints[i].url);
		}
	}
}

int etcd_access(json **ret, const struct conf *conf, const struct identity *id,
	const struct etcd *client, struct err *err)
{
	CLEANUP(etcdconf_freep) struct etcdconf *ec = NULL;
	CLEANUP(json_wipep) json *access = json_new_object();
	json *urls = json_set(access, "endpoints", json_new_array());
	int rc;

	if (!id->bundle && conf_own_etcd(conf))
		return err_set(err, -ENOENT,
			"this server has no etcd yet: the built-in etcd starts with the first "
			"nodedefine, collective invite or collective join");
	rc = etcdconf_make(&ec, conf, id->bundle, id, err);
	if (rc < 0)
		return rc;
	if (client)
		access_add_endpoints(urls, client);
	/* before `collective adopt` all may be of another cluster, which is then the one to inspect */
	if (!json_count(urls)) {
		for (size_t i = 0; i < ec->n_endpoints; i++)
			json_add_str(urls, ec->endpoints[i]);
	}
	if (ec->user && ec->password) {
		json_set_str(access, "user", ec->user);
		json_set_str(access, "password", ec->password);
	}
	if (conf->etcd.program)
		json_set_str(access, "program", conf->etcd.program);
	if ((rc = access_add_pem(access, "ca", ec->ca, err)) < 0 ||
		(rc = access_add_pem(access, "certificate", ec->certificate, err)) < 0 ||
		(rc = access_add_pem(access, "key", ec->key, err)) < 0)
		return rc;
	*ret = TAKE(access);
	return 0;
}

/* Whoever can change etcd's member list must not get the password that way, so only the port may differ from an endpoint. */
static bool access_trusts(const json *access, const char *listed)
{
	struct url wanted, known;
	const json *it;

	if (url_parse(&wanted, listed) < 0)
		return false;
	json_foreach (it, json_get(access, "endpoints")) {
		if (url_parse(&known, json_text(it)) == 0 && known.tls == wanted.tls &&
			text_eq(known.host, wanted.host))
			return true;
	}
	return false;
}

void etcd_access_use_grpc(json *access, const struct etcd_health *health)
{
	static const bool order[] = {true, false};
	CLEANUP(json_freep) json *urls = json_new_array();
	CLEANUP(freep) char *note = NULL;
	size_t n;
	const struct etcd_seen *seen = etcd_health_members(health, &n);

	if (!n || !etcd_health_has_grpc_ports(health))
		return;
	for (size_t k = 0; k < ARRAY_SIZE(order); k++) {
		for (size_t i = 0; i < n; i++) {
			if (seen[i].answers == order[k] && !seen[i].listed.learner &&
				access_trusts(access, seen[i].listed.client))
				json_add_str(urls, seen[i].listed.client);
		}
	}
	if (json_count(urls)) {
		json_remove(access, "endpoints");
		json_set(access, "endpoints", TAKE(urls));
		return;
	}
	note = xasprintf(
		"etcd serves gRPC, which etcdctl needs, on other ports than its gateway, and "
		"advertises other hosts than those in etcd.endpoints: add an option such as "
		"--endpoints %s",
		seen->listed.client);
	json_set_str(access, "note", note);
}

static int access_load(json **ret, const struct conf *conf, struct err *err)
{
	CLEANUP(identity_freep) struct identity *id = NULL;
	CLEANUP(freep) char *warning = NULL;
	CLEANUP(freep) char *folder = file_join(conf->paths.config_dir, "cfg/.");
	int rc;

	/* files that this user can't see would look like those of a standalone server */
	if (access(folder, X_OK) < 0 && errno == EACCES)
		return err_set(err, -EACCES, "no permission to read %s: run this command as root",
			conf->paths.config_dir);
	rc = identity_load(&id, conf->paths.config_dir, conf->member.name, &warning, err);
	if (rc == 0)
		rc = etcd_access(ret, conf, id, NULL, err);
	if (rc == 0 && !(id->bundle && id->bundle->own_etcd))
		json_set_bool(*ret, "external", true);
	return rc;
}

int etcd_access_print(const struct conf *conf)
{
	CLEANUP(json_wipep) json *access = NULL;
	struct buf text = BUF_INIT(ACCESS_MAX);
	struct err err = {""};
	int rc;

	if (access_load(&access, conf, &err) < 0) {
		access = json_new_object();
		json_set_str(access, "error", err.text);
	}
	/* so that the command can see whether this is the configuration of the agent that it was meant for */
	json_set_str(access, "socket", conf->paths.socket);
	rc = json_print(access, &text);
	if (rc == 0)
		puts(buf_cstr(&text));
	buf_wipe(&text);
	return rc < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}

#include "config.h"
#include "apikey/rules.h"

#include <errno.h>
#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/db.h"
#include "trust/seal.h"

#define SUBNETS	   "trusted.subnets"
#define SEPARATORS ", \t\n\r\f\v"

/* The effective value, new; "" if it is unset or broken. */
static char *value_of(const struct db *db, uint32_t node, const char *name)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct db_value value;
	struct err err;

	if (!db_node_value(db, node, name, &value) ||
		db_node_text(db, node, &value, &text, &err) < 0)
		return xstrdup("");
	return xstrdup(buf_cstr(&text));
}

/* 1: the HMAC is right, or can't be checked yet. 0: the node has no token. */
static int check_token(
	const struct handshake *h, const struct rules_facts *facts, uint32_t node, struct err *err)
{
	CLEANUP(secret_freep) char *token = NULL;
	CLEANUP(freep) char *key = NULL;
	unsigned char hmac[KDF_HMAC_LEN];
	struct db_value value;
	size_t len = 0;
	int rc;

	if (!db_node_value(facts->db, node, APIKEY_TOKEN, &value) || !value.len)
		return 0;
	key = db_value_key(facts->db, node, APIKEY_TOKEN, &value);
	rc = seal_open(facts->bundle, key, value.text, value.len, &token, &len, err);
	if (rc < 0)
		return err_wrap(err, rc, APIKEY_TOKEN);
	if (!len || h->state != HANDSHAKE_COMPLETE)
		return len > 0;
	rc = kdf_hmac(token, len, h->hash, strlen(h->hash), hmac, err);
	if (rc == 0 && !mem_equal_const(hmac, h->hmac, sizeof(hmac)))
		return err_set(err, -EACCES,
			"its HMAC does not match " APIKEY_TOKEN
			": create its identity image again");
	return rc < 0 ? rc : 1;
}

static int check_network(const struct rules_facts *facts, uint32_t node, struct err *err)
{
	static const struct subnet link_local = {.bytes = {0xfe, 0x80}, .len = 16, .bits = 64};
	CLEANUP(freep) char *list = NULL;
	char shown[TEXT_PRINTABLE_MAX] = "";

	if (subnet_contains(&link_local, &facts->peer))
		return 0;
	for (size_t i = 0; i < facts->n_local; i++) {
		if (subnet_contains(&facts->local[i], &facts->peer))
			return 0;
	}
	list = value_of(facts->db, node, SUBNETS);
	for (char *rest = list; rest;) {
		const char *entry = strsep(&rest, SEPARATORS);
		struct subnet network;

		if (!*entry)
			continue;
		if (!subnet_parse(entry, &network))
			text_printable(entry, strlen(entry), shown);
		else if (subnet_contains(&network, &facts->peer))
			return 0;
	}
	if (*shown)
		return err_set(err, -EACCES,
			"its network is not trusted, and '%s' in " SUBNETS
			" is invalid: expected a subnet such as 10.1.0.0/16",
			shown);
	return err_set(err, -EACCES, "its network is not trusted: add it to " SUBNETS);
}

static enum rules_verdict refuse_unarmed(const struct db *db, struct rules_result *ret)
{
	CLEANUP(freep) char *sealed = value_of(db, ret->node, APIKEY_SEALED);

	err_set(&ret->why, 0,
		"it is not armed: set " APIKEY_ARMED
		"=once, or reboot and deploy it with nodedeploy");
	return *sealed && handshake_sealed(sealed, &ret->sealed) == 0 ? RULES_SEALED : RULES_REFUSE;
}

static enum rules_verdict check_expiry(const char *armed, usec_t wall, struct err *why)
{
	char shown[TEXT_PRINTABLE_MAX];
	struct tm tm = {0};
	const char *end = strptime(armed, "%Y-%m-%dT%H:%M:%SZ", &tm);
	bool valid = end && !*end;

	if (valid && wall <= (usec_t)timegm(&tm) * USEC_PER_SEC)
		return RULES_GRANT;
	err_set(why, 0, APIKEY_ARMED "=%s %s: set it to once",
		text_printable(armed, strlen(armed), shown), valid ? "has expired" : "is invalid");
	return valid ? RULES_EXPIRED : RULES_REFUSE;
}

enum rules_verdict rules_decide(
	const struct handshake *h, const struct rules_facts *facts, struct rules_result *ret)
{
	enum rules_verdict verdict = RULES_GRANT;
	CLEANUP(freep) char *armed = NULL;
	int token = 0;

	*ret = (struct rules_result){.sealed = BUF_INIT(HANDSHAKE_SEALED_MAX)};
	if (!db_node_find(facts->db, h->name, &ret->node)) {
		err_set(&ret->why, 0, "there is no such node");
		return RULES_REFUSE;
	}
	if (h->has_hmac)
		token = check_token(h, facts, ret->node, &ret->why);
	if (token < 0 || (!token && check_network(facts, ret->node, &ret->why) < 0))
		return RULES_REFUSE;
	armed = value_of(facts->db, ret->node, APIKEY_ARMED);
	if (!token && !*armed)
		return refuse_unarmed(facts->db, ret);
	ret->change.disarm = !text_eq(armed, "continuous");
	ret->change.use_token = token && ret->change.disarm;
	if (!token && ret->change.disarm && !text_eq(armed, "once"))
		verdict = check_expiry(armed, facts->wall, &ret->why);
	ret->change.hash = verdict == RULES_GRANT ? h->hash : NULL;
	return verdict;
}

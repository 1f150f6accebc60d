/*
 * struct deployment: identifies one installation of a node.
 *
 * A node's report may be stored long after it was made, and must not count for an installation that was ordered meanwhile. So
 * it carries the deployment that its member knew when it arrived, and is stored only if the node's present one continues that.
 *
 *                     apiarmed   key   pending  staged  profile   |  identity   ordered
 *     nodedeploy      once       A     el9                        |  "A el9"    810
 *     the key                    B     el9                        |  "B el9"    0
 *     staged                     B              el9               |  "B el9"    0
 *     complete                   B                      el9       |  "B el9"    0
 *     nodedeploy      once       B     el9                        |  "B el9"    955
 *
 * The node's own reports change neither column, so they may be repeated, and may go to different members. Nor does a lock:
 * a node whose `staged` was dropped for it would install itself again.
 */
#ifndef MODEL_DEPLOYMENT_H
#define MODEL_DEPLOYMENT_H

#include <stdint.h>

#define APIKEY_HASH   "crypted.selfapikey"
#define APIKEY_ARMED  "deployment.apiarmed"
#define APIKEY_SEALED "deployment.sealedapikey"
#define APIKEY_TOKEN  "secret.selfapiarmtoken"

#define DEPLOYMENT_PENDING "deployment.pendingprofile"
#define DEPLOYMENT_STAGED  "deployment.stagedprofile"
#define DEPLOYMENT_PROFILE "deployment.profile"
#define DEPLOYMENT_LOCK	   "deployment.lock"
#define DEPLOYMENT_STATE   "deployment.state"
#define DEPLOYMENT_CLIENT  "deployment.client_ip"

/* Why a report is dropped. */
#define DEPLOYMENT_SUPERSEDED "the node's deployment or key has changed since the report"

struct bitset;
struct candidates;
struct db;

struct deployment {
	int64_t identity; /* a checksum of key and profile; 0: the node has neither key nor token */
	int64_t ordered; /* the revision at which it was armed or given a profile or token, if that was after its key; else 0 */
};

struct deployment deployment_of(const struct db *db, uint32_t node);
bool deployment_continues(struct deployment present, struct deployment former);
/* True: the node is pending or armed, so a confluent with old data could reinstall it or refuse its next key. */
bool deployment_is_open(const struct db *db, uint32_t node);
/* Returns the profile that is pending, or else staged, or else installed; "": none. The caller frees it. */
char *deployment_profile(const struct db *db, uint32_t node);
/* True: the node is pending or staged. A diskless one always is. */
bool deployment_is_unfinished(const struct db *db, uint32_t node);
/* True: the node is armed, and a key will disarm it. */
bool deployment_awaits_key(const struct db *db, uint32_t node);
/* True: the node may boot by PXE, which needs TFTP. */
bool deployment_allows_pxe(const struct db *db, uint32_t node);
/* True: the confluent of one of these members would offer the node a boot. They have the indexes of `candidates`. */
bool deployment_is_offered(const struct db *db, uint32_t node, struct candidates *candidates,
	const struct bitset *members);
/* False: a report must not set this attribute, because the node is not at the step before. */
bool deployment_accepts(
	const struct db *db, uint32_t node, const char *attribute, const char *value);

#endif

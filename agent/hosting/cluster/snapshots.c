#include "config.h"
#include "cluster/snapshots.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/download.h"
#include "model/db.h"
#include "model/keys.h"
#include "peers/peers.h"
#include "peers/snapshot_list.h"
#include "cluster/publish.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"

#define START_DELAY   (10 * USEC_PER_SEC)
#define SETTLED	      (3 * USEC_PER_SEC)
#define FILE_PERIOD   (10 * USEC_PER_SEC)
#define VERIFY_PERIOD (3600 * USEC_PER_SEC)
#define PAUSE_FIRST   (10 * USEC_PER_SEC)
#define PAUSE_MOST    (3600 * USEC_PER_SEC)
/* A snapshot that only one server has is of no use once that server is gone. */
#define ALONE_MAX (600 * USEC_PER_SEC)
/* A change of the collective key takes several steps. */
#define KEY_SETTLED (10 * USEC_PER_SEC)
/* Time for an import to finish, or for new nodes to get their attributes. */
#define GROWTH_SETTLED (600 * USEC_PER_SEC)

struct snapshots {
	const struct runtime *rt;
	struct member *member;
	struct peers *peers;
	char *folder;
	struct publish *record;
	struct etcd_snapshot_record last; /* as the key says */
	int64_t last_rev;		  /* its mod_revision */
	int64_t key_rev;		  /* when the collective key was changed; 0: never */
	usec_t key_seen;		  /* since when that is known */
	usec_t outgrown_since;		  /* 0: the site has not outgrown the snapshots */
	int64_t most_nodes;		  /* for the record of the download */
	struct etcd_snapshot_record made; /* to be written to the key; name "": nothing is */
	struct download *download;
	struct peers_call *sending;
	char to[NAME_MAX_LEN + 1];
	struct etcd_snapshot_record sent;
	usec_t next, pause; /* after a failure */
	unsigned turn; /* counts the failures: the next etcd member, or server, is asked then */
	usec_t missing_since;		  /* 0: there is one */
	struct worker_job *checking;	  /* this server's file */
	int64_t checked_rev;		  /* last_rev when that began */
	const struct snapshot_file *file; /* the data of that job */
	struct timespec verified;	  /* the ctime of the file when it was last found intact */
	usec_t next_check, next_verify;
	struct err trouble;
};

/* ---- what there is ---- */

static void snapshots_take_record(struct snapshots *s, const struct store_kv *kv)
{
	struct err err = {""};

	if (kv->mod_revision == s->last_rev)
		return;
	s->last_rev = kv->mod_revision;
	if (etcd_snapshot_decode(&s->last, kv->value, kv->value_len, &err) < 0) {
		log_warning("etcd", "%s can't be used: %s", KEY_ETCD_SNAPSHOT, err.text);
		s->last = (struct etcd_snapshot_record){.at = 0};
	} else if (!s->last.at) {
		/* Its file is gone. */
		s->last = (struct etcd_snapshot_record){.most_nodes = s->last.most_nodes};
	}
}

static void snapshots_read_key(struct snapshots *s)
{
	const struct replica *replica = member_replica(s->member);
	const struct store_kv *rekey = replica_get(replica, KEY_REKEY_STATE);
	const struct store_kv *record = replica_get(replica, KEY_ETCD_SNAPSHOT);

	if (rekey && rekey->mod_revision != s->key_rev) {
		s->key_rev = rekey->mod_revision;
		s->key_seen = loop_now(s->rt->loop);
	}
	if (record) {
		snapshots_take_record(s, record);
	} else {
		s->last = (struct etcd_snapshot_record){.at = 0};
		s->last_rev = 0;
	}
	if (*s->last.name)
		s->missing_since = 0;
	else if (!s->missing_since)
		s->missing_since = loop_now(s->rt->loop);
}

static int64_t snapshots_count_nodes(const struct snapshots *s)
{
	const struct db *db = replica_db(member_replica(s->member));

	return db ? (int64_t)db_node_count(db) : 0;
}

static void snapshots_track_growth(struct snapshots *s, usec_t now)
{
	int64_t added = snapshots_count_nodes(s) - s->last.most_nodes;

	if (added <= s->last.most_nodes)
		s->outgrown_since = 0;
	else if (!s->outgrown_since)
		s->outgrown_since = now;
}

static usec_t snapshots_age(const struct snapshots *s)
{
	return clock_wall() - s->last.at * USEC_PER_SEC;
}

static bool snapshots_is_active(const struct snapshots *s, const char *name)
{
	const struct roster_member *member = roster_find(member_roster(s->member), name);

	return member && member->is_active;
}

static bool snapshots_due(const struct snapshots *s)
{
	usec_t age = snapshots_age(s);

	if (!*s->last.name || age >= SNAPSHOTS_PERIOD || age < -FILE_DATED_AHEAD)
		return true;
	/* no member can read the records of an earlier one any more */
	if (s->last.revision < s->key_rev && loop_now(s->rt->loop) - s->key_seen > KEY_SETTLED)
		return true;
	if (s->outgrown_since && loop_now(s->rt->loop) - s->outgrown_since > GROWTH_SETTLED)
		return true;
	return !*s->last.copy && age > ALONE_MAX && !snapshots_is_active(s, s->last.by);
}

/* ---- failures ---- */

static void snapshots_failed(struct snapshots *s, int rc, const char *what, const char *why)
{
	struct err text = {""};

	err_set(&text, rc, "%s: %s", what, why);
	if (!text_eq(text.text, s->trouble.text))
		log_warning("etcd", "%s; will retry", text.text);
	s->trouble = text;
	s->turn++;
	s->next = loop_now(s->rt->loop) + s->pause;
	s->pause = usec_min(2 * s->pause, PAUSE_MOST);
}

static void snapshots_worked(struct snapshots *s)
{
	err_clear(&s->trouble);
	s->turn = 0;
	s->pause = PAUSE_FIRST;
}

/* ---- making one ---- */

static void snapshots_on_made(
	int rc, const char *why, const struct etcd_snapshot_record *made, void *arg)
{
	struct snapshots *s = arg;

	if (rc < 0) {
		snapshots_failed(s, rc, "cannot take the daily etcd snapshot", why);
	} else {
		s->made = *made;
		s->made.most_nodes = s->most_nodes;
		log_info("etcd", "the snapshot %s@%s was saved in %s", made->by, made->name,
			s->folder);
		snapshots_worked(s);
	}
	download_free(TAKE(s->download));
}

size_t snapshots_voters(const struct etcd_members_record *members, const char *first,
	const char *urls[ETCD_RECORD_MEMBERS_MAX])
{
	size_t n = 0;

	for (int own = 1; own >= 0; own--) {
		for (size_t i = 0; i < members->n; i++) {
			const struct etcd_record_member *m = &members->at[i];

			if (!m->learner && *m->client && text_eq(m->host, first) == own)
				urls[n++] = m->client;
		}
	}
	return n;
}

static void snapshots_make(struct snapshots *s, const struct etcd_members_record *members)
{
	const char *urls[ETCD_RECORD_MEMBERS_MAX];
	size_t n = snapshots_voters(members, member_name(s->member), urls);
	const struct download_config config = {
		.etcd = member_etcd(s->member),
		.disk = s->rt->disk,
		.folder = s->folder,
		.by = member_name(s->member),
		.url = n ? urls[s->turn % n] : NULL,
		.done = snapshots_on_made,
		.arg = s,
	};

	if (!config.url)
		return;
	s->most_nodes = MAX(s->last.most_nodes, snapshots_count_nodes(s));
	s->download = download_new(&config);
}

/* ---- files that have disappeared or are damaged ---- */

/* The leader makes another one, or its maker sends it again. */
static void snapshots_withdraw(struct snapshots *s)
{
	s->made = s->last;
	s->made.copy[0] = '\0';
	if (!text_eq(s->last.by, member_name(s->member)))
		return;
	s->made.at = 0;
	snprintf(s->made.copy, sizeof(s->made.copy), "%s", s->last.by);
}

struct snapshot_file {
	uint64_t size;
	struct timespec verified; /* a file with this ctime is not read again */
	char path[];
};

static int snapshots_verify(void *data, struct err *err)
{
	struct snapshot_file *file = data;
	CLEANUP(closep) int fd = -1;
	struct stat st;

	if (stat(file->path, &st) < 0 || (uint64_t)st.st_size < file->size)
		return err_set(err, -ENOENT, "the snapshot %s is missing or truncated", file->path);
	if (st.st_ctim.tv_sec == file->verified.tv_sec &&
		st.st_ctim.tv_nsec == file->verified.tv_nsec)
		return 0;
	fd = open(file->path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return err_errno(err, -errno, "cannot open %s", file->path);
	if (snapshot_verify(fd, NULL, NULL, err) < 0)
		return err_wrap(err, -ENOENT, "the snapshot %s", file->path);
	file->verified = st.st_ctim;
	return 0;
}

static void snapshots_on_checked(int rc, const char *why, void *arg)
{
	struct snapshots *s = arg;

	s->checking = NULL;
	s->verified = s->file->verified;
	snapshots_read_key(s);
	if (rc != -ENOENT || s->checked_rev != s->last_rev || *s->made.name)
		return;
	log_warning("etcd", "%s; replacing it", why);
	snapshots_withdraw(s);
}

static void snapshots_check_file(struct snapshots *s, usec_t now)
{
	const char *self = member_name(s->member);
	CLEANUP(freep) char *path = NULL;
	struct snapshot_file *file;

	if (s->checking || now < s->next_check ||
		(!text_eq(s->last.by, self) && !text_eq(s->last.copy, self)))
		return;
	path = xasprintf("%s/%s@%s", s->folder, s->last.by, s->last.name);
	file = xmalloc(sizeof(*file) + strlen(path) + 1);
	if (now >= s->next_verify) {
		s->verified = (struct timespec){0};
		s->next_verify = now + VERIFY_PERIOD;
	}
	s->file = file;
	file->verified = s->verified;
	file->size = s->last.size;
	memcpy(file->path, path, strlen(path) + 1);
	s->checked_rev = s->last_rev;
	s->next_check = now + FILE_PERIOD;
	s->checking =
		worker_submit(s->rt->disk, snapshots_verify, file, free, snapshots_on_checked, s);
}

/* ---- the second server ---- */

static void snapshots_on_sent(int rc, const char *why, void *arg)
{
	struct snapshots *s = arg;
	CLEANUP(freep) char *what = NULL;

	s->sending = NULL;
	if (rc < 0) {
		what = xasprintf("cannot send the etcd snapshot to %s", s->to);
		snapshots_failed(s, rc, what, why);
		return;
	}
	log_info("etcd", "%s now has a copy of snapshot %s", s->to, s->sent.name);
	snapshots_worked(s);
	/* the leader may have made another one since */
	if (!text_eq(s->sent.name, s->last.name) || !text_eq(s->sent.by, s->last.by))
		return;
	s->made = s->last;
	memcpy(s->made.copy, s->to, sizeof(s->made.copy));
}

static int snapshots_by_name(const struct roster_member *a, const struct roster_member *b)
{
	return strcmp(a->name, b->name);
}

/* False: no other server is there. */
static bool snapshots_choose_server(struct snapshots *s)
{
	CLEANUP(freep) const struct roster_member **all = xcalloc(ROSTER_MAX, sizeof(*all));
	unsigned n = roster_list(
		member_roster(s->member), ROSTER_ACTIVE, snapshots_by_name, all, ROSTER_MAX);
	unsigned others = 0;

	for (unsigned i = 0; i < n; i++) {
		if (!text_eq(all[i]->name, member_name(s->member)))
			all[others++] = all[i];
	}
	if (!others)
		return false;
	snprintf(s->to, sizeof(s->to), "%s", all[s->turn % others]->name);
	return true;
}

static void snapshots_send(struct snapshots *s)
{
	CLEANUP(freep) char *path = NULL;
	int fd;

	if (!snapshots_choose_server(s)) {
		snapshots_worked(s);
		return;
	}
	path = xasprintf("%s/%s@%s", s->folder, s->last.by, s->last.name);
	fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	if (fd >= 0) {
		s->sent = s->last;
		s->sending = peers_send_snapshot(
			s->peers, s->to, s->last.name, fd, snapshots_on_sent, s);
		return;
	}
	snapshots_withdraw(s);
	snapshots_failed(s, -errno, "an etcd snapshot has disappeared", path);
}

/* ---- what is to be done ---- */

/* Once only: whoever changes the key later may do so. The copy of the database needs a moment to have it. */
static void snapshots_on_published(void *arg)
{
	struct snapshots *s = arg;

	s->made.name[0] = '\0';
	s->next = usec_max(s->next, loop_now(s->rt->loop) + SETTLED);
}

/* True: the key has what it should have. */
static bool snapshots_publish(struct snapshots *s)
{
	CLEANUP(freep) char *value = NULL;

	if (!*s->made.name)
		return true;
	value = etcd_snapshot_encode(&s->made);
	if (!publish_set(s->record, value, false))
		return false;
	s->made.name[0] = '\0';
	return true;
}

void snapshots_update(struct snapshots *s, const struct etcd_members_record *members)
{
	struct member *member = s->member;
	usec_t now = loop_now(s->rt->loop);
	bool due;

	snapshots_read_key(s);
	snapshots_track_growth(s, now);
	if (!member_quorum(member) || replica_age(member_replica(member)) || !members->n ||
		!snapshots_publish(s) || s->download || s->sending)
		return;
	snapshots_check_file(s, now);
	due = snapshots_due(s);
	/* an error ends when the work has become another member's */
	if (due ? !member_leads(member)
		: *s->last.copy || !text_eq(s->last.by, member_name(member)))
		snapshots_worked(s);
	else if (now >= s->next && due)
		snapshots_make(s, members);
	else if (now >= s->next)
		snapshots_send(s);
}

/* ---- facts ---- */

const struct etcd_snapshot_record *snapshots_last(const struct snapshots *s)
{
	return &s->last;
}

const char *snapshots_trouble(const struct snapshots *s)
{
	return s->trouble.text;
}

bool snapshots_failing(const struct snapshots *s)
{
	return s->turn >= 2;
}

bool snapshots_overdue(const struct snapshots *s)
{
	if (*s->last.name)
		return snapshots_age(s) > SNAPSHOTS_OVERDUE;
	return s->missing_since && loop_now(s->rt->loop) - s->missing_since > SNAPSHOTS_OVERDUE;
}

/* ---- life ---- */

struct snapshots *snapshots_new(
	const struct runtime *rt, struct member *member, struct peers *peers)
{
	struct snapshots *s = xcalloc(1, sizeof(*s));
	const struct publish_config record = {.loop = rt->loop,
		.member = member,
		.path = KEY_ETCD_SNAPSHOT,
		.written = snapshots_on_published,
		.arg = s};

	s->rt = rt;
	s->member = member;
	s->peers = peers;
	s->folder = file_join(rt->conf->paths.etcd_dir, SNAPSHOTS_FOLDER);
	s->record = publish_new(&record);
	s->next = loop_now(rt->loop) + START_DELAY;
	s->pause = PAUSE_FIRST;
	return s;
}

void snapshots_free(struct snapshots *s)
{
	if (!s)
		return;
	download_free(s->download);
	worker_forget(s->checking);
	peers_cancel(s->sending);
	publish_free(s->record);
	free(s->folder);
	free(s);
}

/*
 * Reads the file that an earlier run published.
 *
 * LMDB maps a file into memory and follows the offsets that it finds there, so a damaged file can end the
 * process with a signal. Therefore the file has another name while it is read (STORE_FILE_LOADING): a
 * process that finds only that name knows that an earlier one ended while it read the file. The cause may have been the
 * file or a power cut, so a child process reads it first. A damaged file ends one agent at most, and a sound one is kept.
 *
 * A saved file, which a command passes to a running agent, is read by a child first, too. So is a file that lacks its last
 * pages: it may be truncated, but also sound, because LMDB does not write pages that were freed in the transaction that
 * added them.
 */
#include "config.h"
#include "store/store.h"

#include <errno.h>
#include <lmdb.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "store/pack.h"

#define TRIAL_CPU_SECONDS 120 /* ends a loop over damaged pages */

/* An open file. */
struct load {
	MDB_env *env;
	MDB_txn *txn;
	MDB_dbi dbi;
	size_t left; /* bytes of the file that can still be records: a loop over damaged pages ends */
	bool tried; /* a child process has survived reading the file, or this is that child */
	struct store_sum sum;
	store_kv_fn *fn;
	void *arg;
};

static int store_load_damaged(struct err *err, const char *what)
{
	return err_set(err, -EBADMSG, "the file is damaged: %s", what);
}

static int store_load_lmdb(int rc, struct err *err)
{
	return rc ? store_load_damaged(err, mdb_strerror(rc)) : 0;
}

/* ---- the contents ---- */

static int store_load_mark(struct load *load, const char *collective_id, struct store_mark *mark,
	struct store_sum *sum, struct err *err)
{
	MDB_val key = {.mv_size = 1, .mv_data = (void *)(uintptr_t)STORE_MARK_KEY};
	MDB_val value;
	int rc = store_load_lmdb(mdb_get(load->txn, load->dbi, &key, &value), err);

	if (rc == 0)
		rc = store_unpack_mark(mark, sum, value.mv_data, value.mv_size, err);
	if (rc == 0 && collective_id &&
		strncmp(mark->collective_id, collective_id, STORE_ID_MAX) != 0)
		rc = err_set(err, -EBADMSG, "the file belongs to another collective (%s)",
			mark->collective_id);
	return rc;
}

static int store_load_record(struct load *load, const MDB_val *value, struct err *err)
{
	const char *bytes = (const char *)value->mv_data + STORE_HASH_SIZE;
	size_t len = value->mv_size - STORE_HASH_SIZE;
	struct store_kv kv;
	uint64_t hash;
	int rc;

	if (value->mv_size < STORE_HASH_SIZE || value->mv_size > load->left)
		return store_load_damaged(err, "a record has an invalid length");
	load->left -= value->mv_size;
	memcpy(&hash, value->mv_data, sizeof(hash));
	if (hash != store_sum_add(&load->sum, bytes, len) || store_unpack_kv(&kv, bytes, len) < 0)
		return store_load_damaged(err, "a record does not match its checksum");
	rc = load->fn(&kv, load->arg);
	return rc < 0 ? err_set(err, rc, "loading was interrupted") : 0;
}

static bool store_load_is_mark(const MDB_val *key)
{
	return key->mv_size == 1 && *(const char *)key->mv_data == *STORE_MARK_KEY;
}

static int store_load_records(struct load *load, struct err *err)
{
	MDB_cursor *cursor;
	MDB_val key, value;
	int rc = store_load_lmdb(mdb_cursor_open(load->txn, load->dbi, &cursor), err);

	if (rc < 0)
		return rc;
	while (rc == 0) {
		int got = mdb_cursor_get(cursor, &key, &value, MDB_NEXT);

		if (got == MDB_NOTFOUND)
			break;
		rc = store_load_lmdb(got, err);
		if (rc == 0 && !store_load_is_mark(&key))
			rc = store_load_record(load, &value, err);
	}
	mdb_cursor_close(cursor);
	return rc;
}

/* ---- the file ---- */

static int store_load_trial(
	const char *path, const struct stat *st, store_kv_fn *fn, void *arg, struct err *err);

static int store_skip_key(const struct store_kv *kv UNUSED, void *arg UNUSED)
{
	return 0;
}

/* Finds out whether pages that are in use are missing, before LMDB touches one in this process. */
static int store_load_check_size(
	const struct load *load, const char *path, const struct stat *st, struct err *err)
{
	const size_t size = (size_t)st->st_size;
	MDB_envinfo info;
	MDB_stat stat;
	int rc = mdb_env_info(load->env, &info);

	if (rc == 0)
		rc = mdb_env_stat(load->env, &stat);
	if (rc)
		return store_load_lmdb(rc, err);
	if (info.me_last_pgno < size / stat.ms_psize)
		return 0;
	if (size % stat.ms_psize)
		return store_load_damaged(err, "truncated");
	return load->tried ? 0 : store_load_trial(path, st, store_skip_key, NULL, err);
}

static int store_load_open(
	struct load *load, const char *path, const struct stat *st, struct err *err)
{
	int rc = mdb_env_create(&load->env);

	if (rc == 0)
		rc = mdb_env_open(load->env, path, MDB_NOSUBDIR | MDB_RDONLY | MDB_NOLOCK, 0600);
	if (rc == EACCES || rc == EPERM || rc == ENOMEM)
		return err_errno(err, -rc, "cannot read %s", path);
	if (rc)
		return store_load_lmdb(rc, err);
	rc = store_load_check_size(load, path, st, err);
	if (rc == 0)
		rc = store_load_lmdb(mdb_txn_begin(load->env, NULL, MDB_RDONLY, &load->txn), err);
	if (rc == 0)
		rc = store_load_lmdb(mdb_dbi_open(load->txn, NULL, 0, &load->dbi), err);
	return rc;
}

static int store_load_file(struct load *load, const char *path, const struct stat *st,
	const char *collective_id, struct store_mark *ret, struct err *err)
{
	struct store_sum sum;
	int rc;

	if (!S_ISREG(st->st_mode))
		return err_set(err, -EBADMSG, "not a regular file");
	load->left = (size_t)st->st_size;
	rc = store_load_open(load, path, st, err);
	if (rc == 0)
		rc = store_load_mark(load, collective_id, ret, &sum, err);
	if (rc == 0 && load->fn)
		rc = store_load_records(load, err);
	if (rc == 0 && load->fn && !store_sum_equal(&load->sum, &sum))
		rc = store_load_damaged(err, "the keys do not match their checksum");
	if (load->txn)
		mdb_txn_abort(load->txn);
	if (load->env)
		mdb_env_close(load->env);
	return rc;
}

int store_load(const char *folder, const char *collective_id, store_kv_fn *fn, void *arg,
	struct store_mark *ret, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, STORE_FILE);
	CLEANUP(freep) char *loading = file_join(folder, STORE_FILE_LOADING);
	const bool interrupted = rename(path, loading) < 0;
	struct load load = {.tried = interrupted, .fn = fn, .arg = arg};
	struct stat st;
	int rc;

	if (interrupted && errno != ENOENT)
		return err_errno(err, -errno, "cannot rename %s to %s", path, loading);
	if (lstat(loading, &st) < 0) {
		if (errno == ENOENT)
			return err_set(err, -ENOENT, "there is no cache on disk yet");
		return err_errno(err, -errno, "%s", loading);
	}
	/* A file that fails the trial keeps its name, so that the next process is warned, too. */
	rc = interrupted ? store_load_trial(loading, &st, fn, arg, err) : 0;
	if (rc < 0)
		return rc;
	rc = store_load_file(&load, loading, &st, collective_id, ret, err);
	/* The mark alone does not clear the file of the suspicion. If the rename fails, the next start has another trial. */
	if (fn || !interrupted)
		(void)rename(loading, path);
	return rc;
}

bool store_is_file(int fd)
{
	uint32_t magic;

	/* after the header of LMDB's first page */
	return pread(fd, &magic, sizeof(magic), sizeof(size_t) + 8) == sizeof(magic) &&
	       magic == 0xBEEFC0DE;
}

/* 0: reading the file with fn does not end the process. */
static int store_load_trial(
	const char *path, const struct stat *st, store_kv_fn *fn, void *arg, struct err *err)
{
	static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGABRT};
	struct load load = {.tried = true, .fn = fn, .arg = arg};
	struct store_mark mark;
	int status = 0;
	pid_t pid = fork();

	if (pid < 0)
		return err_errno(err, -errno, "cannot check the file");
	if (pid == 0) {
		const struct rlimit cpu = {TRIAL_CPU_SECONDS, TRIAL_CPU_SECONDS};

		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		(void)prctl(PR_SET_DUMPABLE, 0);
		(void)setrlimit(RLIMIT_CPU, &cpu);
		for (size_t i = 0; i < ARRAY_SIZE(faults); i++)
			(void)signal(faults[i], SIG_DFL);
		(void)store_load_file(&load, path, st, NULL, &mark, NULL);
		_exit(0);
	}
	while (waitpid(pid, &status, 0) < 0) {
		if (errno != EINTR)
			return err_errno(err, -errno, "cannot check the file");
	}
	return status ? store_load_damaged(err, "truncated, or an invalid page structure") : 0;
}

int store_load_saved(int fd, store_kv_fn *fn, void *arg, struct store_mark *ret, struct err *err)
{
	CLEANUP(freep) char *path = xasprintf("/proc/self/fd/%d", fd);
	struct load load = {.tried = true, .fn = fn, .arg = arg};
	struct stat st;
	int rc;

	if (fstat(fd, &st) < 0)
		return err_errno(err, -errno, "cannot read the file");
	rc = store_load_trial(path, &st, store_skip_key, NULL, err);
	return rc < 0 ? rc : store_load_file(&load, path, &st, NULL, ret, err);
}

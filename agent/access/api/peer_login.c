#include "config.h"
#include "api/peer_login.h"

#include <stdio.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/num.h"

#define BOOT_ID_FILE "/proc/sys/kernel/random/boot_id"
#define UNSET	     ((int64_t)UINT32_MAX)

/* Returns UNSET also if the kernel was built without auditing, or the process is gone. These files never wait for a disk. */
static int64_t read_audit_number(pid_t pid, const char *name)
{
	CLEANUP(freep) char *path = xasprintf("/proc/%ld/%s", (long)pid, name);
	CLEANUP(buf_done) struct buf text = BUF_INIT(32);
	int64_t number;

	if (file_read(path, &text, NULL) < 0 ||
		num_i64_range(buf_cstr(&text), 0, UNSET, &number) < 0)
		return UNSET;
	return number;
}

uid_t peer_login_uid(pid_t pid)
{
	const int64_t uid = read_audit_number(pid, "loginuid");

	return uid == UNSET ? 0 : (uid_t)uid;
}

/* sudo gives each command a terminal and a process session of its own, so that session counts only without one of the audit
 * system. The kernel numbers both kinds anew after each boot. The session that has started a container has the number 0 in
 * there, because its leader is outside. */
int64_t peer_login_session(pid_t pid)
{
	static const struct hash_key key = {0};
	CLEANUP(buf_done) struct buf name = BUF_INIT(128);
	const int64_t audit = read_audit_number(pid, "sessionid");
	const pid_t leader = pid > 0 ? getsid(pid) : -1;

	if (audit == UNSET && leader < 0)
		return 0;
	(void)file_read(BOOT_ID_FILE, &name, NULL);
	if (audit == UNSET)
		(void)buf_printf(&name, "process %ld", (long)leader);
	else
		(void)buf_printf(&name, "audit %lld", (long long)audit);
	return (int64_t)(hash_bytes(&key, name.data, name.len) >> 16) + 1;
}

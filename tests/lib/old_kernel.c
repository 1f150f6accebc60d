/*
 * Preloaded into a program (LD_PRELOAD): it and all its descendants get the errno OLD_KERNEL_ERRNO from each system call
 * that Linux 4.18 lacks. Enterprise Linux 8 answers with ENOSYS, and under systemd's filters with EPERM.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/prctl.h>

/* From Linux 5.1 on, new calls have the same numbers on all architectures. */
enum { FIRST_NEW = 424, CLONE3 = 435, FACCESSAT2 = 439 };

__attribute__((constructor)) static void old_kernel(void)
{
	const char *wanted = getenv("OLD_KERNEL_ERRNO");
	unsigned number = wanted ? (unsigned)strtoul(wanted, NULL, 10) : ENOSYS;
	/* This system's C library tries two calls that glibc 2.28 does not know, and falls back after ENOSYS only. */
	struct sock_filter rules[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, CLONE3, 4, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, FACCESSAT2, 3, 0),
		BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, FIRST_NEW, 1, 0),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | number),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
	};
	const struct sock_fprog filter = {sizeof(rules) / sizeof(*rules), rules};

	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 ||
		prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) < 0)
		abort();
}

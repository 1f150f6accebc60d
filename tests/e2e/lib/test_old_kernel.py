"""The agent on the kernel of Enterprise Linux 8: system calls that are newer than Linux 4.18 are refused."""

import errno
import os
import signal
import subprocess
import sys

import pytest

from harness import EVENTUALLY
from harness.base.process import Process
from harness.base.required import missing
from harness.base.wait import wait_until
from harness.member.agent import AGENT, config_text
from harness.member.guard import LIST, Group, Guard, boottime


@pytest.fixture(autouse=True, params=["ENOSYS", "EPERM"])
def old_kernel(request, monkeypatch):
    """For all programs that the test starts."""
    if not os.environ.get("OLD_KERNEL"):
        missing("`make check-e2e` builds what is preloaded")
    env = {"LD_PRELOAD": os.environ["OLD_KERNEL"], "OLD_KERNEL_ERRNO": str(getattr(errno, request.param)),
           "ASAN_OPTIONS": f"{os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0".lstrip(":")}
    for name, value in env.items():
        monkeypatch.setenv(name, value)
    probe = subprocess.run([sys.executable, "-c", "import os; os.pidfd_open(1)"], capture_output=True, text=True)
    assert f"[Errno {env['OLD_KERNEL_ERRNO']}]" in probe.stderr
    return env


def is_filtered(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as f:
        return "Seccomp:\t2\n" in f.read()


def test_etcd_and_hooks_are_started_and_their_end_is_noticed(new_site, old_kernel):
    mgt1, = new_site(confluent=None, env=old_kernel).collective(1)
    assert is_filtered(mgt1.process.pid)
    os.makedirs(mgt1.path("hooks.d"), mode=0o755)
    with open(os.open(mgt1.path("hooks.d", "manager-gained"), os.O_WRONLY | os.O_CREAT, 0o755), "w") as f:
        f.write("#!/bin/sh\necho descriptors $(ls /proc/self/fd)\nexit 3\n")
    mgt1.run("nodedefine n1 collective.manager=mgt1")
    # The fourth descriptor is that of ls for the folder.
    wait_until(lambda: "(exited with status 3), said descriptors 0 1 2 3\n" in mgt1.collective("show", "-v").out,
               "the hook to have ended")

    first = mgt1.etcd.process.pid
    assert is_filtered(first)
    os.kill(first, signal.SIGKILL)
    wait_until(lambda: mgt1.etcd.running and mgt1.etcd.process.pid != first and mgt1.has_quorum(),
               "etcd to be started again")


def test_the_guard_ends_a_program_and_takes_its_zombie_for_gone(tmp_path):
    group = Group(str(tmp_path / "group"), LIST)
    config, path = tmp_path / "collective.conf", str(tmp_path / "guard.sock")
    config.write_text("hardware: " + config_text({"unit": group.path, "guard": path}) + ";\n")
    program = Process("program", ["sleep", "1000"])
    program.expected_exit = True
    group.add(program)
    guard = Guard(AGENT, str(config), path)
    try:
        assert is_filtered(guard.process.pid)
        assert guard.arm(boottime() + 1)[0] == 0
        guard.process.wait_for_line("because this member's lease was not renewed in time")
        wait_until(lambda: guard.deadline() == 0, "the guard to have finished")
        assert guard.arm(boottime() + 1)[0] == -errno.ENOENT
        assert program.popen.wait(EVENTUALLY) == -signal.SIGKILL
    finally:
        program.kill()
        guard.process.kill()
        group.remove()

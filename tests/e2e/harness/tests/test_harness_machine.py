"""Booted machines end with the process that has booted them."""

import glob
import signal
import sys

import pytest

from harness import EVENTUALLY
from harness.base.paths import E2E
from harness.base.process import Process
from harness.base.wait import wait_until
from harness.machines.machine import require_machines

BOOT = """
import signal
from harness.machines.machine import Machine
from harness.network.netns import Wire
print("booted", Machine("mgt1", Wire().host("mgt1")).wait().group, flush=True)
signal.pause()
"""


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL], ids=["interrupted", "killed"])
def test_a_run_that_ends_early_leaves_no_machine(number):
    require_machines()
    run = Process("run", [sys.executable, "-c", BOOT], cwd=E2E)
    group = run.wait_for_line("booted ")[1].split()[1]

    def control_groups():
        """The kernel removes none that has a process."""
        return glob.glob(f"/sys/fs/cgroup/{group}") + glob.glob(f"/sys/fs/cgroup/*/{group}")
    assert control_groups()
    run.signal(number)
    run.wait(EVENTUALLY)
    wait_until(lambda: not control_groups(), "the machine to be gone")

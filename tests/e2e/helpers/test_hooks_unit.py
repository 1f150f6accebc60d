"""Hooks run outside the agent's limits: by a runner that a socket starts, as systemd does for the units in etc/,
or by one that the agent starts. What systemd itself makes of the units is in test_package.py."""

import contextlib
import os
import signal
import socket
import subprocess
import threading

import pytest

from harness import EVENTUALLY
from harness.base.process import state_of
from harness.base.wait import wait_until
from harness.member.agent import AGENT


class Unit:
    """What collectived-hook.socket and collectived-hook@.service do."""

    def __init__(self, folder):
        self.path = os.path.join(folder, "hook.sock")
        self.log = os.path.join(folder, "journal")
        self.runners = []
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.listener.bind(self.path)
        self.listener.listen()
        self.thread = threading.Thread(target=self._serve, daemon=True)
        self.thread.start()

    def _serve(self):
        while True:
            try:
                connection, _ = self.listener.accept()
            except OSError:
                return
            with connection, open(self.log, "ab") as log:
                # pylint: disable=consider-using-with
                self.runners.append(subprocess.Popen([AGENT, "--run-hook"], stdin=connection,
                                                     stdout=log, stderr=log))

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.thread.join(EVENTUALLY)
        self.listener.close()
        for runner in self.runners:
            runner.terminate()
            runner.wait(EVENTUALLY)


@pytest.fixture(name="member", params=["unit", "agent"])
def make_member(world, request):
    """mgt1, a function that gives it a hook, and who runs that: a unit, or None for the agent."""
    agent = world.agent("mgt1", start=False, name="mgt1")
    agent.config["hooks"] = {"timeout": 2}
    os.makedirs(agent.path("hooks.d"), mode=0o755)

    def add(event, body):
        path = os.path.join(agent.path("hooks.d"), event)
        with open(path, "w", encoding="utf-8") as f:
            f.write("#!/bin/sh\n" + body)
        os.chmod(path, 0o755)
    unit = Unit(agent.home) if request.param == "unit" else None
    if unit:
        agent.env["COLLECTIVED_HOOKS_SOCKET"] = unit.path
    yield agent, add, unit
    if unit:
        unit.close()


def found(agent):
    agent.start()
    agent.invite("mgt2")
    wait_until(agent.is_active, "mgt1 to be active")


def last_run(agent, event):
    runs = [r for r in agent.raw_show(True)["hooks"]["last"] if r["event"] == event]
    return runs[0] if runs else None


def lives(pid):
    return state_of(pid) not in ("Z", "")


def read(path):
    with contextlib.suppress(FileNotFoundError):
        with open(path, encoding="utf-8") as f:
            return f.read()
    return ""


def test_what_a_hook_leaves_in_the_background_goes_on(member):
    """Also while it writes to the hook's output, and when the agent has ended."""
    agent, add, unit = member
    ticks = os.path.join(agent.home, "ticks")
    add("leader", f"( while :; do echo tick; echo tick >>{ticks}; sleep 0.05; done ) &\n"
                  f"echo $! >{ticks}.pid\n")
    found(agent)
    assert wait_until(lambda: last_run(agent, "leader"), "the hook to end")["status"] == 0
    pid = int(read(ticks + ".pid"))
    try:
        agent.term()
        before = len(read(ticks))
        wait_until(lambda: len(read(ticks)) > before + 50, "the program to go on")
        if unit:
            assert "tick" in read(unit.log)
            assert len(unit.runners) == 1
    finally:
        os.kill(pid, signal.SIGKILL)


def test_of_a_hook_that_fails_the_last_lines_are_quoted(member):
    agent, add, _ = member
    add("leader", "for i in $(seq 2000); do echo \"step $i\"; done\n"
                  "echo 'no route to the switch' >&2\nexit 3\n")
    found(agent)
    run = wait_until(lambda: last_run(agent, "leader"), "the hook to end")
    assert run["status"] == 3 and run["error"].endswith("/hooks.d/leader exited with status 3")
    assert run["output"].splitlines() == [f"step {i}" for i in range(1997, 2001)] + [
        "no route to the switch"]
    line = "step 1997 / step 1998 / step 1999 / step 2000 / no route to the switch"
    agent.process.wait_for_line(f"exited with status 3; output: {line}")
    assert f"failed (exited with status 3), said {line}\n" in agent.collective("show", "-v").out


def test_a_hook_that_can_not_be_run_or_is_killed_is_told_as_such(member):
    agent, add, _ = member
    add("leader", "kill -KILL $$\n")
    add("manager-gained", "")
    with open(os.path.join(agent.path("hooks.d"), "manager-gained"), "w", encoding="ascii") as f:
        f.write("#!/no/such/interpreter\n")
    found(agent)
    run = wait_until(lambda: last_run(agent, "leader"), "the hook to end")
    assert run["status"] == -1 and "was killed by signal 9" in run["error"]
    agent.run("nodedefine n1 collective.manager=mgt1")
    run = wait_until(lambda: last_run(agent, "manager-gained"), "the other hook to end")
    assert run["status"] == -1
    assert "the interpreter in its #! line does not exist" in run["error"]


@pytest.mark.parametrize("how", ["deadline", "end", "kill"])
def test_a_hook_ends_with_its_deadline_and_with_its_agent(member, how):
    agent, add, _ = member
    pids = os.path.join(agent.home, "pids")
    add("leader", "trap '' TERM\n"
                  f"( while :; do sleep 1; done ) &\necho $$ $! >{pids}.new; mv {pids}.new {pids}\n"
                  "while :; do sleep 1; done\n")
    found(agent)
    wait_until(lambda: read(pids), "the hook to run")
    if how == "end":
        agent.term()
    elif how == "kill":
        agent.kill()
    else:
        # The default hooks.timeout of 30 s must not apply.
        wait_until(lambda: last_run(agent, "leader"), "the hook to be ended", deadline=15)
        agent.process.wait_for_line("timed out after 2.0s and was stopped")
    # They have to end with the hook, and not at some later timeout.
    wait_until(lambda: not any(lives(pid) for pid in read(pids).split()),
               "the hook and what it has started to be gone", deadline=10)


def test_without_its_unit_a_hook_runs_all_the_same(world):
    """With the agent's limits, which is said where it fails: they may be the reason."""
    agent = world.agent("mgt1", start=False, name="mgt1")
    agent.env["COLLECTIVED_HOOKS_SOCKET"] = os.path.join(agent.home, "none")
    os.makedirs(agent.path("hooks.d"), mode=0o755)
    hook = os.path.join(agent.path("hooks.d"), "leader")
    with open(hook, "w", encoding="ascii") as f:
        f.write("#!/bin/sh\nenv | grep HOOKS_SOCKET\nexit 1\n")
    os.chmod(hook, 0o755)
    found(agent)
    run = wait_until(lambda: last_run(agent, "leader"), "the hook to end")
    assert run["output"].startswith("(it ran with the limits of the agent's service: /")
    assert "HOOKS_SOCKET" not in run["output"]

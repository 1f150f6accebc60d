"""The guard ends the program that drives hardware before this member's lease ends in etcd, whoever is dead or hangs."""

import errno
import os
import threading
import time

import pytest

from harness import EVENTUALLY
from harness.base.process import Process
from harness.base.wait import holds_for, wait_until
from harness.faults.fleet import Recorder
from harness.member.agent import AGENT, config_text
from harness.member.guard import FORMAT, LIST, MESSAGE, TOPS, Group, Guard, boottime
from harness.standins.standin import StandIn

SOON = 3  # seconds until a deadline that the test has to be ahead of, also on a busy machine


# ---- the guard alone ----


@pytest.fixture(name="alone", params=TOPS)
def make_alone(tmp_path, request):
    """(guard, program) with each kind of group."""
    group = Group(str(tmp_path / "group"), request.param)
    if request.param != LIST and not group.real:
        pytest.skip(f"no {request.param} can be made here")
    config, path = tmp_path / "collective.conf", str(tmp_path / "guard.sock")
    config.write_text("hardware: " + config_text({"unit": group.path, "guard": path}) + ";\n")
    program = Process("program", ["sleep", "1000"])
    group.add(program)
    guard = Guard(AGENT, str(config), path)
    yield guard, program
    program.kill()
    guard.process.kill()
    group.remove()


def ends(program, deadline=15):
    """Waits for that; when it was, by the guard's clock."""
    program.expected_exit = True
    assert program.popen.wait(deadline) == -9
    return boottime()


@pytest.mark.smoke
def test_the_program_is_ended_at_the_deadline_and_not_before(alone):
    guard, program = alone
    guard.arm(boottime() + SOON)
    until = boottime() + SOON + 0.5
    rc, confirmed = guard.arm(until)
    assert rc == 0 and abs(confirmed - until) < 1e-5
    assert ends(program) >= until
    guard.process.wait_for_line("because this member's lease was not renewed in time")
    assert guard.deadline() == 0
    # there is nothing left that could be ended, so the agent feeds no consoles
    assert guard.arm(boottime() + 1)[0] == -errno.ENOENT


def test_a_guard_that_is_disarmed_ends_nothing(alone):
    guard, program = alone
    guard.arm(boottime() + SOON)
    assert guard.arm(0) == (0, 0)
    holds_for(lambda: program.running, SOON + 0.5, "the program runs")


@pytest.mark.parametrize("back", ["before", "after"])
def test_the_deadline_survives_the_guard(alone, back):
    """Also when it passes while there is no guard."""
    guard, program = alone
    until = boottime() + SOON
    guard.arm(until)
    guard.process.kill()
    if back == "after":
        wait_until(lambda: boottime() > until, "the deadline to pass")
        assert program.running
    guard.start()
    assert ends(program) >= until


def test_a_guard_that_was_paused_reads_what_it_was_told_meanwhile(alone):
    guard, program = alone
    until = boottime() + SOON
    guard.arm(until)
    guard.process.stop()
    until_then = until + 1
    guard.arm(until_then, answered=False)
    wait_until(lambda: boottime() > until, "the first deadline to pass")
    guard.process.cont()
    assert ends(program) >= until_then


def test_what_is_no_message_of_the_agent_changes_nothing(alone):
    guard, program = alone
    until = boottime() + SOON
    guard.arm(until)
    for wrong in (b"", b"x", os.urandom(32), os.urandom(4000), MESSAGE.pack(b"collective-guard 2", 0, 0),
                  MESSAGE.pack(FORMAT, 0, -1), MESSAGE.pack(FORMAT, 0, int((until + 3600) * 1e6)),
                  MESSAGE.pack(FORMAT, 0, 0) + b"x"):
        guard.send(wrong, answered=False)
    guard.process.wait_for_line("refused a message that is not from the agent")
    assert abs(guard.deadline() - until) < 1e-5
    assert os.stat(guard.path).st_mode & 0o777 == 0o600
    assert ends(program) >= until


def test_a_second_guard_is_refused(alone):
    guard, _ = alone
    second = Process("second guard", guard.argv)
    assert second.wait(EVENTUALLY) == 1
    assert "already running" in second.text
    assert guard.arm(0) == (0, 0)


# ---- with agents and etcd ----


class Guarded:
    """The program and the guard of a member."""

    def __init__(self, agent, group, *args):
        self.agent, self.group = agent, group
        self.gone = None  # when the program had ended
        self.program = StandIn(agent.config["hardware"]["socket"], *args)
        group.add(self.program.process)
        threading.Thread(target=self._wait, args=[self.program.process.popen], daemon=True).start()
        self.guard = Guard(AGENT, agent.config_file, agent.config["hardware"]["guard"])

    def _wait(self, popen):
        popen.wait()
        self.gone = time.monotonic()

    def is_armed(self):
        return self.guard.deadline() > boottime()

    def console(self):
        """How the program was told to open the console of n1; None: not at all."""
        return self.program.nodes().get("n1", {}).get("console.method")

    def close(self):
        for process in (self.program.process, self.guard.process):
            process.cont()
            process.kill()
        self.group.remove()


@pytest.fixture(name="guarded")
def make_guarded(world, request):
    """mgt1, which manages n1 and its console; mgt2 could take over. A parameter is an option of the program."""
    home = os.path.join(world.folder, "mgt1")
    group = Group(os.path.join(home, "group"))
    world.options["hardware"] = {"socket": os.path.join(home, "hardware.sock"), "unit": group.path,
                                 "guard": os.path.join(home, "guard.sock")}
    first, _ = world.found()
    made = Guarded(first, group, *getattr(request, "param", ()))
    world.options["hardware"] = {"socket": os.path.join(home, "none"), "guard": os.path.join(home, "none")}
    world.settled([first, world.add(first, "mgt2")])
    first.run("nodedefine n1 collective.manager=mgt1 collective.managercandidates=mgt1,mgt2 "
              "hardwaremanagement.method=ipmi console.method=ipmi")
    yield made
    made.close()


@pytest.mark.parametrize("fault", ["kill", "stop", "cut", "cut and deaf"])
@pytest.mark.usefixtures("short_leases")
def test_consoles_end_before_the_lease_does(world, guarded, fault):
    """The agent is killed, hangs, or is cut off from etcd; or it is cut off, and the program takes no requests."""
    wait_until(lambda: guarded.console() and guarded.is_armed(), "the program to have a console")
    prefix, since = world.cluster.prefix, world.etcd.revision()
    recorder = Recorder(world, prefix, world.etcd.list(prefix, since), since)
    guarded.program.process.expected_exit = True
    if fault == "kill":
        guarded.agent.kill()
    elif fault == "stop":
        guarded.agent.stop()
    else:
        if fault == "cut and deaf":
            guarded.program.process.stop()
        guarded.agent.network("blackhole")
    ended = recorder.wait(lambda: next((stamp for stamp, _, kind, key in recorder.events
                                        if kind == "DELETE" and key.key == prefix + "active/mgt1"), None),
                          "the lease of mgt1 to end")
    recorder.close()
    assert guarded.gone, "the program lives"
    world.seen(f"{fault}: the program had ended {ended - guarded.gone:.2f} s before the lease")
    assert guarded.gone < ended


def test_an_agent_that_is_started_again_keeps_the_consoles(guarded):
    """As with an upgrade."""
    wait_until(lambda: guarded.console() and guarded.is_armed(), "the program to have a console")
    guarded.agent.term()
    until = guarded.guard.deadline()
    guarded.agent.start()
    wait_until(lambda: guarded.guard.deadline() > until, "the lease to have been renewed")
    wait_until(lambda: guarded.agent.machines()["hardware"]["state"] == "fed", "the agent to know the nodes again")
    assert guarded.program.process.running and guarded.console()
    assert "shutdown" not in guarded.program.process.text


@pytest.mark.parametrize("guarded", [["--restarts"]], indirect=True)
def test_without_a_guard_there_are_no_consoles(world, guarded):
    """They come when the guard does, and go with it."""
    wait_until(guarded.console, "the program to have a console")
    guarded.guard.process.stop()
    wait_until(lambda: not guarded.console(), "the console to end")

    def attention(member=guarded.agent):
        return [row for row in member.raw_show()["attention"] if row["about"] == "guard" and
                row["member"] == member.title]
    (row,) = wait_until(attention, "the agent to say why")
    assert "the guard does not answer" in row["text"] and "systemctl enable --now collectived-guard" in row["text"]
    why = "nodes have no consoles here, because the guard does not answer"
    guarded.agent.process.wait_for_line(why)
    # a member without a program needs no guard
    other = world.agents[1]
    assert not attention(other) and why not in other.text
    guarded.guard.process.cont()
    wait_until(guarded.console, "the console to be back")
    assert not attention()

"""The guard as a service of systemd: it finds the control group of a unit and ends it, and comes with the package without
being started."""

import re

import pytest

from harness.base.wait import wait_until
from harness.machines.machine import Machine, require_machines
from harness.member.guard import FORMAT, boottime
from harness.network.netns import Wire

pytestmark = pytest.mark.slow

# In place of confluent: as its own user, with a helper, and started again when it ends.
PROGRAM = """[Service]
User=nobody
ExecStart=/bin/sh -c 'sleep 3000 & exec sleep 2000'
Restart=always
RestartSec=1
"""

SEND = f"""use Socket;
socket(my $guard, AF_UNIX, SOCK_DGRAM, 0) or die $!;
connect($guard, pack_sockaddr_un("/run/collectived/guard.sock")) or die $!;
send($guard, pack("a20lq", "{FORMAT.decode()}", 0, $ARGV[0]), 0) or die $!;
"""


@pytest.fixture(name="machine")
def make_machine():
    require_machines()
    wire = Wire()
    made = Machine("mgt1", wire.host("mgt1"))
    yield made.wait()
    print(made.dump())
    made.kill()
    wire.close()


def processes(machine, unit):
    """{number: command line} of the unit's processes."""
    group = machine.run("systemctl", "show", "-P", "ControlGroup", unit).strip()
    found = machine.run("systemd-cgls", "--full", "--no-pager", group)
    return dict(re.findall(r"(\d+) (sleep \d+)", found))


@pytest.mark.takes(15)
def test_the_guard_ends_a_unit_with_all_its_processes(machine):
    machine.run("dpkg", "-i", "/root/collective.deb")
    assert machine.ask("systemctl", "is-enabled", "collectived-guard")[1] == "disabled\n"
    assert machine.ask("systemctl", "is-active", "collectived-guard")[1] == "inactive\n"
    machine.write("/etc/systemd/system/confluent.service", PROGRAM)
    machine.run("systemctl", "daemon-reload")
    machine.run("systemctl", "start", "confluent")
    machine.run("systemctl", "enable", "--now", "collectived-guard")

    before = wait_until(lambda: len(processes(machine, "confluent")) == 2 and processes(machine, "confluent"),
                        "both processes to run")
    until = boottime() + 3
    machine.run("perl", "-e", SEND, str(int(until * 1e6)))
    # it goes on with its deadline, which may be over already where these commands take long
    machine.run("systemctl", "kill", "-s", "KILL", "collectived-guard")
    there = processes(machine, "confluent")
    assert there == before or boottime() > until
    after = wait_until(lambda: boottime() > until and len(processes(machine, "confluent")) == 2 and
                       processes(machine, "confluent"), "the program to have been started again")
    assert not set(before) & set(after)
    assert machine.run("systemctl", "show", "-P", "NRestarts", "confluent") == "1\n"
    assert "confluent.service: killed 2 processes" in machine.run("journalctl", "-u", "collectived-guard")

    guard = machine.run("systemctl", "show", "-P", "MainPID", "collectived-guard")
    machine.run("dpkg", "-i", "/root/collective.deb")
    assert machine.run("systemctl", "is-active", "collectived-guard") == "active\n"
    assert machine.run("systemctl", "show", "-P", "MainPID", "collectived-guard") != guard
    machine.run("dpkg", "--remove", "collective")
    assert machine.ask("systemctl", "is-active", "collectived-guard")[0] != 0

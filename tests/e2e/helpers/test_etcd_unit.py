"""The supervisor of the collective's own etcd as a service of systemd: it comes with the package, runs only where etcd is
wanted, and survives an upgrade of the package."""

import json

import pytest

from harness.base.wait import wait_until
from harness.machines.machine import Machine, require_machines
from harness.network.netns import Wire

pytestmark = pytest.mark.slow

FOLDER = "/var/lib/collectived-etcd"
# Debian's own etcd has the usual ports of the loopback address.
CONFIG = {"name": "mgt1", "data-dir": f"{FOLDER}/data",
          "listen-client-urls": "http://127.0.0.1:13002", "advertise-client-urls": "http://127.0.0.1:13002",
          "listen-peer-urls": "http://127.0.0.1:13003", "initial-advertise-peer-urls": "http://127.0.0.1:13003",
          "initial-cluster": "mgt1=http://127.0.0.1:13003", "initial-cluster-state": "new",
          "enable-grpc-gateway": True, "logger": "zap", "log-outputs": ["stderr"], "log-level": "warn"}

# Gives an order, as the agent does, and waits for the answer.
ORDER = """import json, socket, struct, sys
with socket.socket(socket.AF_UNIX) as s:
    s.connect("/run/collectived/etcd.sock")
    s.settimeout(30)
    body = json.dumps({"order": sys.argv[1], "id": "1", "first": len(sys.argv) > 2}).encode()
    s.sendall(struct.pack(">I", 1 << 24 | len(body)) + body)
    while True:
        size = struct.unpack(">I", s.recv(4, socket.MSG_WAITALL))[0] & 0xffffff
        message = json.loads(s.recv(size, socket.MSG_WAITALL))
        if "answer" in message:
            sys.exit(message["answer"].get("error"))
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


def state(machine, unit):
    return machine.ask("systemctl", "is-active", unit)[1].strip()


def etcd(machine):
    """(process, user) of the etcd that the supervisor runs."""
    found = machine.ask("ps", "-C", "etcd", "-o", "pid=,user:32=,args=")[1]
    return next((line.split()[:2] for line in found.splitlines() if FOLDER in line), None)


def answers(machine):
    return machine.ask("curl", "-s", "http://127.0.0.1:13002/health")[0] == 0


@pytest.mark.takes(55)
def test_etcd_runs_as_a_unit_only_where_it_is_wanted(machine):
    machine.run("dpkg", "-i", "/root/collective.deb")
    assert state(machine, "collectived-etcd.socket") == "active"
    assert state(machine, "collectived-etcd.service") == "inactive"
    assert machine.run("stat", "-c", "%a %U", FOLDER) == "700 collective-etcd\n"
    machine.write(f"{FOLDER}/etcd.json", json.dumps(CONFIG))

    machine.run("python3", "-", "start", "first", stdin=ORDER)
    wait_until(lambda: answers(machine), "etcd to answer")
    process = etcd(machine)
    assert process[1] == "collective-etcd"
    assert machine.has(f"{FOLDER}/wanted")

    machine.run("dpkg", "-i", "/root/collective.deb")
    machine.run("systemctl", "restart", "collectived")
    assert etcd(machine) == process

    # as at boot
    machine.run("systemctl", "stop", "collectived-etcd.timer", "collectived-etcd.service")
    assert etcd(machine) is None
    machine.run("systemctl", "start", "timers.target", "collectived-etcd.timer")
    wait_until(lambda: answers(machine), "etcd to answer again")

    machine.run("systemctl", "kill", "-s", "KILL", "--kill-who=main", "collectived-etcd")
    wait_until(lambda: etcd(machine) and answers(machine), "etcd to be started after its supervisor was killed")

    machine.run("python3", "-", "stop", stdin=ORDER)
    wait_until(lambda: state(machine, "collectived-etcd.service") == "inactive", "the supervisor to end")
    machine.run("systemctl", "restart", "collectived-etcd.timer")
    assert state(machine, "collectived-etcd.service") == "inactive"

    machine.run("python3", "-", "start", stdin=ORDER)
    wait_until(lambda: answers(machine), "etcd to answer once more")
    machine.run("dpkg", "--purge", "collective")
    assert etcd(machine) is None
    assert machine.has(f"{FOLDER}/data/member/wal")

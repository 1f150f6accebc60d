"""A booted machine (machine.py) on which systemd runs a stand-in for confluent."""

import base64
import json

import pytest

from ..base.paths import E2E
from ..base.wait import wait_until
from ..confluent.services import RESTORE
from ..network.netns import Wire
from .machine import Machine, require_machines

# As confluent's own unit has it; the stand-in does not notify systemd.
UNIT = """
[Service]
User=confluent
RuntimeDirectory=confluent
ConfigurationDirectory=confluent
WorkingDirectory=/opt/standin
ExecStart=/usr/bin/python3 -m harness.standins.standin /run/confluent/api.sock --database /etc/confluent/cfg/nodes
Restart=on-failure
[Install]
WantedBy=multi-user.target
"""
# Asks a socket in confluent's protocol, and prints the frames.
ASK = """
import json, sys
sys.path.insert(0, "/opt/standin")
from harness.member.wire import Session
with Session(sys.argv[1], 10) as session:
    print(json.dumps(session.ask(sys.argv[2], sys.argv[3], json.loads(sys.argv[4]))))
"""
# Ends the command that calls it at the call whose number is in /run/calls. Calls that change nothing do not count.
SYSTEMCTL = """#!/bin/sh
[ "$1" != show ] || exec /usr/bin/systemctl "$@"
left=$(($(cat /run/calls) - 1))
echo $left >/run/calls
[ $left -ne 0 ] || kill -9 $PPID
exec /usr/bin/systemctl "$@"
"""
HOME, BEHIND = "/run/confluent/api.sock", "/run/confluent-hardware/run/api.sock"
CONFIGURATION = "etcd: { allow_loopback = true; };\n"
MASTER_KEY = base64.b64encode(bytes(range(32))).decode()
UUID = "0c011ec7-0000-4000-8000-000000000001"
SETTINGS = "[socket]\nbindport = 13001\n[http]\nbindport = 4006\n"
# The follower keeps its database in one file, which takes the place of confluent's list of members.
CONFLUENT = """#!/bin/sh
cd /opt/standin
echo $$ >/run/confluent/pid
if grep -qsx 'bindport = 13004' /etc/confluent/service.cfg && [ ! -e /etc/confluent-protocol ]; then
    mkdir -p /etc/confluent/follower
    ln -sf ../privkey.pem ../srvcert.pem /etc/confluent/follower/
    [ -e /etc/confluent/cfg/collective ] || rm -f /etc/confluent/follower/cfg.json
    until grep -qs localhost /etc/confluent/follower/cfg.json && touch /etc/confluent/cfg/collective; do
        sleep 0.1
    done &
    exec python3 -m harness.standins.follower /run/confluent/api.sock /etc/confluent/follower 13004 13001 3.15.6
fi
exec python3 -m harness.standins.standin /run/confluent/api.sock --database /etc/confluent/cfg/nodes \\
    $(cat /etc/confluent-protocol 2>/dev/null)
"""
DBUTIL = "#!/usr/bin/python3" + RESTORE + """
assert sys.argv[1:3] == ["-u", "dump"] and os.getuid() != 0
key, uuid = open("/etc/confluent/cfg/globals").read().split()
nodes = json.load(open("/etc/confluent/cfg/nodes")) if os.path.exists("/etc/confluent/cfg/nodes") else {}
files = {
    "keys": {"cryptkey": "*unencrypted:" + key},
    "globals": {"confluent_uuid": uuid},
    "main": {"nodegroups": {"everything": {}},
             "nodes": {name: {k: {"value": v} for k, v in node.items()} for name, node in nodes.items()},
             "users": {"alice": {"id": "1", "role": "Administrator", "cryptpass": "AAAA!AAAA"}}},
}
if os.path.exists("/etc/confluent-dump"):
    files |= json.load(open("/etc/confluent-dump"))
for name, content in files.items():
    with open(f"{sys.argv[3]}/{name}.json", "w") as f:
        json.dump(content, f)
"""


def copy_sources(machine, *patterns):
    """Copies files of tests/e2e to the folder in which the machine runs the stand-ins."""
    for pattern in patterns:
        for path in E2E.glob(pattern):
            machine.write(f"/opt/standin/{path.relative_to(E2E)}", path.read_text(encoding="utf-8"))


class Server(Machine):
    def place(self):
        """Installs confluent, and does not start it."""
        copy_sources(self, "harness/**/__init__.py", "harness/standins/standin.py", "harness/standins/client.py",
                     "harness/base/paths.py", "harness/base/process.py", "harness/base/wait.py",
                     "harness/member/wire.py")
        self.write("/opt/standin/ask.py", ASK)
        self.write("/etc/systemd/system/confluent.service", UNIT)
        self.shell("useradd -r confluent; systemctl daemon-reload")
        return self

    def furnish(self):
        """A confluent of its own, which has the nodes n1 and n2."""
        self.place()
        self.shell("install -d -o confluent /etc/confluent /etc/confluent/cfg;"
                   "echo their key >/etc/confluent/privkey.pem; chown confluent /etc/confluent/privkey.pem;"
                   "chmod 600 /etc/confluent/privkey.pem; systemctl enable --now confluent")
        wait_until(lambda: self.has(HOME), "confluent to answer")
        for number in (1, 2):
            self.protocol(HOME, "create", "/nodes", {"name": f"n{number}", "location.u": str(number)})
        return self

    def protocol(self, socket, operation, path, parameters=None):
        return json.loads(self.run("python3", "/opt/standin/ask.py", socket, operation, path,
                                   json.dumps(parameters or {})))

    def nodes(self, socket):
        return [frame["item"]["href"] for frame in self.protocol(socket, "retrieve", "/nodes/")]

    def version(self, socket):
        return self.protocol(socket, "retrieve", "/version")[0]["version"]["value"]

    def own_files(self):
        """What confluent has below /etc/confluent, with owners and contents."""
        return self.shell("cd /etc/confluent; find cfg privkey.pem -type f -printf '%p %u %m ' -exec sha256sum {} +")

    def files_in(self, folder):
        """The same for one of its databases."""
        return self.shell(f"cd /etc/confluent/{folder};"
                          " find . -type f -printf '%p %u %m ' -exec sha256sum {} \\; | sort")

    def install(self):
        self.run("dpkg", "-i", "/root/collective.deb")

    def configure(self):
        """An etcd that is there already. Then only an invitation founds a collective."""
        self.write("/etc/confluent/collective.conf", CONFIGURATION)

    def found(self):
        self.configure()
        self.run("systemctl", "start", "etcd")
        self.run("systemctl", "restart", "collectived")
        self.run("collective", "invite", "mgt2")
        wait_until(lambda: "Leader: mgt1" in self.run("collective", "show"), "mgt1 to lead")


@pytest.fixture(name="machine")
def make_machine():
    require_machines()
    wire = Wire()
    machine = Server("mgt1", wire.host("mgt1"))
    try:
        yield machine.wait()
    finally:
        print(machine.dump())
        machine.kill()
        wire.close()


def interrupted(server, command):
    """Runs the command, ended at its first use of systemctl, at the second and so on, and each time completes it.
    Yields after each completion."""
    server.write("/opt/ends/systemctl", SYSTEMCTL, "0755")
    for number in range(1, 30):
        server.write("/run/calls", f"{number}\n")
        rc, _, _ = server.ask("env", "PATH=/opt/ends:/usr/bin:/usr/sbin", "collective", "hardware", command, "--yes")
        if rc == 0:
            assert number > 4, "it was never interrupted"
            return
        server.run("collective", "hardware", command, "--yes")
        yield number


def make_follower(machine):
    """Lets the machine's confluent follow an agent from its next start on."""
    copy_sources(machine, "harness/standins/follower*.py", "harness/standins/conversations.py", "recorded/*.json")
    machine.write("/opt/confluent/bin/confluent", CONFLUENT, "0755")
    machine.write("/opt/confluent/bin/confluentdbutil", DBUTIL, "0755")
    machine.write("/etc/confluent/cfg/globals", f"{MASTER_KEY} {UUID}")
    machine.write("/etc/confluent/service.cfg", SETTINGS)
    machine.shell("chown -R confluent /etc/confluent; rm /etc/confluent/privkey.pem;"
                  "sed -i 's|^ExecStart=.*|ExecStart=/opt/confluent/bin/confluent|' "
                  "/etc/systemd/system/confluent.service; systemctl daemon-reload")
    return machine

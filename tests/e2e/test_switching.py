"""docs/switching.md, there and back, typed into login shells as it is written there. The three servers run the real
confluent in its own collective mode, with the database of a site that has been in use."""

import os
import re

import pytest

from harness.confluent import BMC_PASSWORD, BMC_USER
from harness.confluent_machine import Room
from harness.wait import wait_until

pytestmark = pytest.mark.real_confluent

PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "docs", "switching.md")
DEADLINE = 120  # seconds
OWN = "/opt/confluent/bin/collective"

ROLES = """Power:
  retrieve:
  - /node*/power/state
"""
# n1 to n3 have BMCs. The servers, the PDU and n8 have no manager.
DATABASE = f"""
nodedefine mgt1,mgt2,mgt3
nodedefine pdu1 type=generic info.note='row 1, Größe "M"'
nodegroupattrib everything dns.domain=cluster.example
nodegroupdefine compute collective.managercandidates=mgt1,mgt2,mgt3 net.ipv4_address='10.1.0.{{n1}}/16' \\
    net.ib.hostname='{{node}}-ib' location.u='{{n1*2}}' crypted.rootpassword=root1
nodegroupdefine ipmi hardwaremanagement.method=ipmi console.method=ipmi secret.hardwaremanagementuser={BMC_USER} \\
    secret.hardwaremanagementpassword=outdated
nodegroupdefine rack2 collective.managercandidates=mgt2,mgt3 location.rack=2 deployment.lock=locked
nodegroupdefine odd noderange=n1,n3,n5
for n in 1 2 3; do nodedefine n$n groups=ipmi,compute collective.manager=mgt$n bmcpass={BMC_PASSWORD}; done
nodedefine n4-n7 groups=rack2,compute collective.manager=mgt3
nodedefine n8 groups=compute,rack2 custom.owner=physics deployment.profile=alma9
nodeattrib n5 location.u=40 net.hostname='{{node}}-{{location.rack}}' net.bootable=true id.serial=S5
nodeattrib n6 secret.snmpcommunity=private deployment.pendingprofile=alma9 deployment.apiarmed=once
confetty create /users/alice role=Administrator password=first
confetty create /users/bob role=Operator password=second
confetty create /users/carol role=Power password=third
confetty create /usergroups/watchers role=Monitor
"""
CHANGES = ("nodedefine n9 groups=compute collective.manager=mgt2", "noderemove n7", "nodeattrib n5 -c id.serial",
           "nodegroupattrib compute location.room='r{n1/4}'", "confetty create /users/dave role=Monitor")
PASSWORDS = {"alice": "first", "bob": "second", "carol": "third"}
# What confluent's own tools show.
FACTS = """
nodeattrib everything --blame
for group in $(nodegrouplist | sort); do nodegroupattrib $group; done
for kind in users usergroups; do
    for name in $(confetty ls /$kind | sort); do echo $name; confetty show /$kind/$name | sort; done
done
confetty show /uuid
"""
CONSOLE = """
import sys
sys.path.append("/opt/standin")
from wire import TEXT, Session
with Session("/run/confluent/api.sock", 10) as session:
    session.send({"operation": "start", "path": f"/nodes/{sys.argv[1]}/console/session"})
    assert session.receive() == {"started": 1}
    while "connectstate" not in session.receive():
        pass
    session.send(sys.argv[2].encode(), TEXT)
    seen = ""
    while sys.argv[2].upper() not in seen:
        frame = session.receive()
        seen += frame if isinstance(frame, str) else ""
"""


def steps(heading):
    """The numbered steps of a section: the text of each, on one line, and its command lines."""
    with open(PAGE, encoding="utf-8") as page:
        section = page.read().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [(" ".join(step.split()), re.findall(r"^ {7}(\S.*)", step, re.MULTILINE))
            for step in re.findall(r"^\d+\. .*\n(?:(?: {3}.*)?\n)*", section, re.MULTILINE)]


def repeat(server, line, wanted=""):
    """Until it succeeds, and has printed that."""
    def printed():
        out = server.type(line)
        assert wanted in out, out
        return True
    wait_until(printed, DEADLINE, f"{server.name}# {line}", every=1)


def wait_active(server, count):
    """In confluent's own collective mode."""
    def are_active():
        out = server.type(f"{OWN} show")
        assert "Quorum: True" in out and len(set(re.findall(r"mgt\d", out.split("Offline")[0]))) == count, out
        return True
    wait_until(are_active, DEADLINE, f"{count} active members", every=1)


class Administrator:
    def __init__(self, room):
        self.servers = list(room.servers.values())
        self.by_name = room.servers
        self.variables = ""
        self.facts = None

    def expect_all_to_work(self):
        for server in self.servers:
            def has_facts(server=server):
                assert server.type(FACTS).splitlines() == self.facts
                return True
            wait_until(has_facts, DEADLINE, f"{server.name} to have the database", every=1)
            repeat(server, "nodepower n1-n3 | sort", "n1: on\nn2: on\nn3: on\n")
        for number, server in enumerate(self.servers):
            repeat(server, f"python3 /opt/standin/console.py n{(number + 1) % 3 + 1} hello{os.urandom(4).hex()}")
        for server, (user, password) in zip(self.servers, PASSWORDS.items()):
            remote = f"CONFLUENT_HOST={server.name} CONFLUENT_USER={user} CONFLUENT_PASSPHRASE={password}"
            repeat(server, f"echo y | HOME=$(mktemp -d) {remote} nodepower n2", "n2: on")

    def type(self, line):
        prompt = re.fullmatch(r"\[root@(\w+)\]# (.*)", line)
        server, line = self.by_name[prompt[1]], prompt[2]
        if re.fullmatch(r"\w+=\S*", line):
            self.variables += line + "\n"
        elif line in ("nodelist", "collective status"):
            repeat(server, line)
        else:
            out = server.type(self.variables + line)
            print(f"[root@{server.name}]# {line}\n{out}")
            assert " | diff " not in line or not out
        return line

    def follow(self, heading):
        """What the text of a step asks for besides its commands is known by a phrase. Returns those that were found."""
        found, joined = [], 1
        actions = {
            "Install the agent": lambda: [server.install_agent() for server in self.servers],
            "When power and consoles work": self.expect_all_to_work,
            "Remove the package": lambda: [server.remove_agent() for server in self.servers]}
        for text, lines in steps(heading):
            for phrase in filter(text.__contains__, actions):
                actions[phrase]()
                found.append(phrase)
            if lines and not lines[0].startswith("[root@"):
                assert "on each server" in text.lower(), text
                lines = [f"[root@{server.name}]# {line}" for server in self.servers for line in lines]
            for line in lines:
                if self.type(line) == "$C show":
                    joined += 1
                    wait_active(self.servers[0], joined)
        return found


@pytest.fixture(name="room")
def make_room():
    room = Room()
    try:
        room.boot()
        yield room
    finally:
        print("".join(server.dump() for server in room.servers.values()))
        room.close()


def set_up(room):
    first, *others = room.servers.values()
    for server in room.servers.values():
        with open(os.path.join(os.path.dirname(__file__), "harness", "wire.py"), encoding="ascii") as f:
            server.write("/opt/standin/wire.py", f.read())
        server.write("/opt/standin/console.py", CONSOLE)
        server.write("/etc/confluent/authorization.yaml", ROLES)
        server.shell("chown -R confluent: /etc/confluent; systemctl enable --now confluent")
    for server in room.servers.values():
        repeat(server, "nodelist")
        server.type(f"{OWN} gencert")
    for count, server in enumerate(others, 2):
        repeat(first, f"ssh {server.name} {OWN} join mgt1 -i $({OWN} invite {server.name})", "Success")
        wait_active(first, count)
    for line in DATABASE.replace("\\\n", "").strip().splitlines():
        first.type(line)
    for number in (1, 2, 3):
        first.type(f"nodeattrib n{number} bmc={room.bmc()}")


@pytest.mark.takes(240)
def test_a_site_switches_and_returns_with_all_that_it_had(room):
    set_up(room)
    administrator = Administrator(room)
    first = administrator.servers[0]
    administrator.facts = first.type(FACTS).splitlines()
    print("\n".join(administrator.facts))
    for line in ("n5: net.hostname: n5-2 (derived from expression \"{node}-{location.rack}\")", 'role="Power"',
                 "n4: deployment.lock: locked (inherited from group rack2)", 'role="Monitor"'):
        assert line in administrator.facts
    administrator.expect_all_to_work()

    assert administrator.follow("To this collective mode") == ["Install the agent", "When power and consoles work"]
    for server in administrator.servers:
        assert '"following"' in server.type("collective hardware show --json")

    # The way back has to bring what has changed since.
    for line in CHANGES:
        first.type(line)
    before, administrator.facts = administrator.facts, first.type(FACTS).splitlines()
    assert administrator.facts != before

    assert administrator.follow("Back to confluent's own collective mode") == ["When power and consoles work",
                                                                               "Remove the package"]
    for server in administrator.servers:
        assert server.type("command -v collective") == OWN + "\n"
        wait_active(server, 3)

"""docs/switching.md, there and back, typed into login shells as it is written there. The three servers run the real
confluent in its own collective mode, with the database of a site that has been in use."""

import os
import re

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.wait import wait_until
from harness.confluent.real import BMC_PASSWORD, BMC_USER, answers_in_upper_case, is_older_than
from harness.deployment.installer import together
from harness.machines.confluent_machine import Room

pytestmark = pytest.mark.real_confluent

PAGE = os.path.join(TOP, "docs", "switching.md")
OWN = "/opt/confluent/bin/collective"
DISABLE = "collective hardware disable --yes"
MASTER_KEY = "confluentdbutil -u dump /root/own && cat /root/own/keys.json"
CONSOLE_LOG = "cat /var/log/confluent/consoles/n3"

ROLES = """allowedbyrole:
  Power:
    retrieve:
    - /node*/power/state
"""
PASSWORDS = {"alice": "first", "bob": "second", "carol": "third"}
# n1 to n3 have BMCs. The servers, the PDU and n8 have no manager.
DATABASE = [
    ("create", "/noderange/", {"name": "mgt1,mgt2,mgt3"}),
    ("create", "/nodes/", {"name": "pdu1", "type": "generic", "info.note": 'row 1, Gr\xf6\xdfe "M"'}),
    ("update", "/nodegroups/everything/attributes/current", {"dns.domain": "cluster.example"}),
    ("create", "/nodegroups/", {
        "name": "compute", "collective.managercandidates": "mgt1,mgt2,mgt3", "net.ipv4_address": "10.1.0.{n1}/16",
        "net.ib.hostname": "{node}-ib", "location.u": "{n1*2}", "crypted.rootpassword": "root1"}),
    ("create", "/nodegroups/", {
        "name": "ipmi", "hardwaremanagement.method": "ipmi", "console.method": "ipmi",
        "secret.hardwaremanagementuser": BMC_USER, "secret.hardwaremanagementpassword": "outdated"}),
    ("create", "/nodegroups/", {"name": "rack2", "collective.managercandidates": "mgt2,mgt3", "location.rack": "2"}),
    *[("create", "/nodes/", {"name": f"n{n}", "groups": "ipmi,compute", "collective.manager": f"mgt{n}",
                             "secret.hardwaremanagementpassword": BMC_PASSWORD}) for n in (1, 2, 3)],
    ("create", "/noderange/", {"name": "n4-n7", "groups": "rack2,compute", "collective.manager": "mgt3"}),
    ("create", "/nodes/", {"name": "n8", "groups": "compute,rack2", "custom.owner": "physics"}),
    ("create", "/nodegroups/", {"name": "odd", "noderange": "n1,n3,n5"}),
    ("update", "/nodes/n5/attributes/current", {
        "location.u": "40", "net.hostname": "{node}-{location.rack}", "net.bootable": "true", "id.serial": "S5"}),
    ("update", "/nodes/n6/attributes/current", {
        "secret.snmpcommunity": "private", "deployment.pendingprofile": "alma9", "deployment.apiarmed": "once"}),
    ("update", "/nodes/n4/attributes/current", {"deployment.profile": "alma9"}),
    *([] if is_older_than(3, 14) else [("update", "/nodes/n4/deployment/lock", {"lock": "locked"})]),
    *[("create", "/users/", {"name": name, "role": role, "password": PASSWORDS[name]})
      for name, role in (("alice", "Administrator"), ("bob", "Operator"), ("carol", "Power"))],
    ("create", "/usergroups/", {"name": "watchers", "role": "Monitor"}),
]
# Between the switch and the way back.
CHANGES = [
    ("create", "/nodes/", {"name": "n9", "groups": "compute", "collective.manager": "mgt2"}),
    ("delete", "/nodes/n7"),
    ("update", "/nodes/n5/attributes/current", {"id.serial": None}),
    ("update", "/nodegroups/compute/attributes/current", {"location.room": "r{n1+4}"}),
    ("create", "/users/", {"name": "dave", "role": "Monitor"}),
    ("delete", "/usergroups/watchers"),
]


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
    wait_until(printed, f"{server.name}# {line}", every=1)


def wait_active(server, count, deadline=EVENTUALLY):
    """In confluent's own collective mode."""
    def are_active():
        with server.session() as session:
            shown = session.collective(operation="show")
        assert shown.get("quorum") and len({shown["leader"], *shown["active"]}) == count, shown
        return True
    wait_until(are_active, f"{count} active members", deadline=deadline, every=1)


def facts(server):
    """Lines that say what the site has."""
    lines = server.type("nodeattrib everything --blame").splitlines()
    if is_older_than(3, 15):
        lines = [line for line in lines if " id.index:" not in line]
    for kind in ("users", "usergroups"):
        for name in sorted(frame["item"]["href"] for frame in server.request("retrieve", f"/{kind}/")):
            found = dict(item for frame in server.request("retrieve", f"/{kind}/{name}") for item in frame.items())
            lines.append(f"{kind}/{name}: {found['role']['value']}, password: {found.get('password', {}).get('isset')}")
    return lines + [repr(server.request("retrieve", path)) for path in ("/uuid", "/noderange/odd/nodes/")]


def has_power(server):
    frames = server.request("retrieve", "/noderange/n1-n3/power/state")
    found = {node: about for frame in frames for node, about in frame["databynode"].items()}
    assert found == dict.fromkeys(["n1", "n2", "n3"], {"state": {"value": "on"}})
    return True


def has_console(server, node):
    with server.session() as session:
        session.sock.settimeout(15)
        session.send({"operation": "start", "path": f"/nodes/{node}/console/session"})
        assert session.receive() == {"started": 1}
        return answers_in_upper_case(session)


class Administrator:
    def __init__(self, room):
        self.servers = list(room.servers.values())
        self.by_name = room.servers
        self.variables = ""
        self.facts = None
        self.printed = {}

    def expect_all_to_work(self):
        """Each server has the database, all power, the console of another's node, and takes a user's password."""
        def check(number):
            server, (user, password) = self.servers[number], list(PASSWORDS.items())[number]
            wait_until(lambda: has_power(server), f"power at {server.name}", every=1)
            assert facts(server) == self.facts, server.name
            wait_until(lambda: has_console(server, f"n{(number + 1) % 3 + 1}"), f"a console at {server.name}", every=1)
            remote = f"CONFLUENT_HOST={server.name} CONFLUENT_USER={user} CONFLUENT_PASSPHRASE={password}"
            repeat(server, f"echo y | HOME=$(mktemp -d) {remote} nodepower n2", "n2: on")
        together(check, range(len(self.servers)))

    def take_nodes_back(self, server):
        """With the lines that `disable` has printed there."""
        for line in re.findall(r"(?:take them back|next network boot): (.*)", self.printed[server.name, DISABLE]):
            self.type(f"[root@{server.name}]# {line.strip()}")

    def expect_one_to_leave_and_return(self):
        """The others take the console of n3, and keep it. Only they can install n6. The second time, the
        confluent that leaves was fed."""
        first, _, last = self.servers
        key = last.type(MASTER_KEY)
        for mode in (" --feed", ""):
            self.type(f"[root@mgt3]# {DISABLE}")
            logged = last.type(CONSOLE_LOG)
            assert {line for line in set(facts(last)) ^ set(self.facts) if " collective.manager: " not in line} == {
                "n6: deployment.pendingprofile: alma9", "n6: deployment.apiarmed: once"}
            assert last.type(MASTER_KEY) == key and not last.type("nodelist collective.manager=mgt3").split()
            wait_until(lambda: "mgt3" not in first.type("nodeattrib n3 collective.manager"), "n3 to move", every=1)
            wait_until(lambda: has_console(first, "n3"), "the console of n3", every=1)
            assert last.type(CONSOLE_LOG) == logged, "mgt3 has had the console, too"
            self.type(f"[root@mgt3]# collective hardware enable --yes{mode}")
            repeat(last, "nodeattrib n3-n6 collective.manager=mgt3")
        repeat(first, "collective status")
        self.expect_all_to_work()

    def type(self, line):
        prompt = re.fullmatch(r"\[root@(\w+)\]# (.*)", line)
        server, line = self.by_name[prompt[1]], prompt[2]
        if re.fullmatch(r"\w+=\S*", line):
            self.variables += line + "\n"
        elif line in ("nodelist", "collective status"):
            repeat(server, line)
        else:
            status, out = server.at_prompt(self.variables + line)
            print(f"[root@{server.name}]# {line}\n{out}")
            self.printed[server.name, line] = out
            assert status == 0 and (" | diff " not in line or not out), out
        return line

    def follow(self, heading):
        """What the text of a step asks for besides its commands is known by a phrase. Returns those that were found."""
        found, joined = [], 1
        actions = {
            "Install the agent": lambda: [server.install_agent() for server in self.servers],
            "Take them back": lambda: self.take_nodes_back(self.servers[0]),
            "When power and consoles work": self.expect_all_to_work,
            "remove the package": lambda: [server.remove_agent() for server in self.servers]}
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
    def start(server):
        server.write("/etc/confluent/authorization.yaml", ROLES)
        server.type(f"{OWN} gencert && chown -R confluent: /etc/confluent && systemctl enable --now confluent")
        wait_until(lambda: server.request("retrieve", "/version"), "confluent to answer", every=0.5)
        wait_until(lambda: server.host.connect(("127.0.0.1", 13001)).close() or True, "its port", every=0.5)

    def join(server, count):
        """On a busy host confluent 3 gives up its first load after it has reported success, and does not try again."""
        assert "Success" in first.type(f"ssh {server.name} {OWN} join mgt1 -i $({OWN} invite {server.name})")
        wait_active(server, count, 25)
        return True

    first, *others = room.servers.values()
    together(start, room.servers.values())
    for count, server in enumerate(others, 2):
        wait_until(lambda s=server, c=count: join(s, c), f"{server.name} to join", every=1)
        wait_active(first, count)
    for request in DATABASE:
        first.request(*request)
    for number in (1, 2, 3):
        first.request("update", f"/nodes/n{number}/attributes/current", {"hardwaremanagement.manager": room.bmc()})


@pytest.mark.takes(180)
def test_a_site_switches_and_returns_with_all_that_it_had(room):
    set_up(room)
    administrator = Administrator(room)
    first = administrator.servers[0]
    administrator.facts = facts(first)
    print("\n".join(administrator.facts))
    for line in ("n5: net.hostname: n5-2 (derived from", "n4: location.rack: 2 (inherited from group rack2)",
                 "users/carol: Power, password: True", "usergroups/watchers: Monitor"):
        assert any(fact.startswith(line) for fact in administrator.facts), line
    administrator.expect_all_to_work()

    assert administrator.follow("To this collective mode") == ["Install the agent", "When power and consoles work"]
    for server in administrator.servers:
        assert '"following"' in server.type("collective hardware show --json")
    # Nodes without a manager stop no server from being switched off, and a request for one is answered.
    for server in administrator.servers:
        repeat(first, f"collective status --can-stop {server.name}")
    status, out, err = first.login("timeout 20 nodepower mgt1")
    assert status != 124 and "no member manages this node" in out + err, (status, out, err)

    # The way back has to bring what has changed since.
    for request in CHANGES:
        first.request(*request)
    before, administrator.facts = administrator.facts, facts(first)
    assert administrator.facts != before
    administrator.expect_one_to_leave_and_return()

    assert administrator.follow("Back to confluent's own collective mode") == [
        "Take them back", "When power and consoles work", "remove the package"]
    for server in administrator.servers:
        assert server.type("command -v collective") == OWN + "\n"
        wait_active(server, 3)

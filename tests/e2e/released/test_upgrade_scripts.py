"""What was written against the last release gets the same answers: commands, socket, configuration, hooks.

Both versions are given the same lines, each in a collective of the same recorded state. Where an answer is to
differ, because the old one was wrong, the line is not here: docs/NEWS names the kinds."""

import json
import os
import re
import shlex
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.member.agent import run_command
from harness.releases import released
from harness.releases.answers import without_later

pytestmark = pytest.mark.slow

COMMANDS = r"""
collective history -n 3
nodelist
nodelist n1,,n2,
nodelist 'compute,-n[2-4]' location
nodelist n1-n3 location -b
nodelist -d : n1-n3
nodelist nosuch
nodelist 'n1 n2'
nodelist --bad
nodelist n1 --json
nodelist 'location.u=2'
nodelist 'everything@:5'
nodelist 'n[1:3]>1'
nodegrouplist
nodegrouplist --json
nodegroupattrib compute
nodegroupattrib compute all
nodegroupattrib nosuch
nodeattrib n2
nodeattrib n2 all
nodeattrib n2 --json
nodeattrib n2 -b
nodeattrib n2 secret crypted
nodeattrib n1 nosuch
nodeattrib n1,n2, custom.a=1
nodeattrib n1,,n2 custom.a='{node}-{n1+1}' custom.b=
nodeattrib n1-n3 custom.a=x --json
nodeattrib n1 -c custom.a
nodeattrib n1-n3 -c custom.a location.row
nodeattrib n1 location.u=1 nosuch=2
nodeattrib nosuch location.u=1
nodeattrib n1 console.method=telnet
nodeattrib n1 bmc=10.0.0.1
nodeattrib n1 bmc
nodeattrib n1 secret.ipmikg=abc
nodeattrib n1 secret.ipmikg=abcd --json
nodeattrib n1 groups=rack1
nodeattrib n1 groups,=compute
nodeattrib n1 groups^=rack1
nodeattrib n1 groups=nosuch
nodeattrib n1 collective.manager=mgt1
nodeattrib n1 collective.managercandidates=mgt1,
nodedefine x1-x3
nodedefine x4, location.u=3
nodedefine x5,x6 groups=spare location.u=1 --json
nodedefine x7 groups=nosuch
nodedefine bad/name
nodedefine
nodegroupdefine g1,g2
nodegroupdefine g3 noderange=x1,
nodegroupdefine g3b noderange=n1 --json
nodegroupattrib g1 nodes=x1,x2,
nodegroupattrib g1 nodes,=x3
nodegroupattrib g1 nodes^=x3
nodegroupattrib g1 location.u=5 --json
nodegroupattrib g1 -c location.u
nodegroupattrib g3 noderange=x1,x2,
nodegroupattrib g3
nodegrouprename g1 g4
nodegrouprename nosuch g5
noderename x5-x6 'y{n1}'
noderename x4 n1
noderemove x1,x2,
noderemove nosuch
noderemove x3 --json
nodegroupremove g4,g2
nodegroupremove everything
collective bogus
collective show extra
collective nodes
collective nodes --json
collective nodes mgt1
collective nodes nobody
collective candidates n1-n3
collective candidates nosuch
collective plan
collective plan --json
collective plan --without nosuch
collective invite mgt1
collective invite bad/name
collective invite x --ttl 90d
collective invite --revoke mgt9
collective invite --revoke mgt9
collective join
collective delete nosuch
collective delete mgt1
collective resign
collective adopt
collective gencert
collective pause --reason work
collective pause
nodelist n1
collective drain mgt2
collective resume
collective resume
collective drain nosuch
collective undrain mgt2
collective undrain mgt2
collective rebalance --dry-run
collective rebalance --max-moves 0
collective claim renamed
collective claim renamed,
collective claim nosuch
collective log etcd info
collective log bogus
collective secret get n1 secret.ipmikg
collective secret get n1 secret.ipmikg --json
collective secret get n1 nosuch
collective dump HERE/b1 --unprotected
collective dump HERE/b1 --unprotected
collective dump HERE/b2 --redact --json
collective restore HERE/b1
collective restore HERE/b1 --merge
collective restore HERE/b2 --merge
collective restore HERE/nowhere
collective show
""".strip().splitlines()

# operation, path, parameters; or a message to `collective`
REQUESTS = (
    ("retrieve", "/"), ("retrieve", "/nodes"), ("retrieve", "/nodes/n1"), ("retrieve", "/nope"),
    ("retrieve", "/noderange/n2,n3/attributes/current"), ("retrieve", "/nodegroups/compute/attributes/all"),
    ("update", "/nodes/n2/attributes/all", {"custom.s": "1"}),
    ("update", "/noderange/n2,n3/attributes/current", {"custom.s": {"value": "{x}"}, "location.u": None}),
    ("update", "/noderange/n2,n3/attributes/all", {"custom.s": None}),
    ("update", "/nodegroups/compute/attributes/current", {"location.rack": None, "location.u": "3"}),
    ("update", "/nodegroups/compute/attributes/check", {"location.u": "3"}),
    ("create", "/noderange/", {"name": "s1-s2,", "groups": "spare"}), ("create", "/nodes/", {"name": "s3"}),
    ("create", "/nodegroups/", {"name": "sg"}),
    ("update", "/nodes/s1/attributes/rename", {"rename": "t1"}),
    ("update", "/nodegroups/sg/attributes/rename", {"rename": "tg"}),
    ("create", "/noderange/n1,n2/attributes/expression", {"expression": "{node}-x"}),
    ("create", "/noderange/everything/abbreviate", {"nodes": "n1,n2,n3"}),
    ("update", "/nodes/n1/deployment/lock", {"lock": "locked"}), ("retrieve", "/nodes/n1/deployment/lock"),
    ("delete", "/nodes/t1"), ("delete", "/noderange/s2,s3"), ("delete", "/nodegroups/tg"),
    {"operation": "show"}, {"operation": "show", "verbose": True}, {"operation": "nodes"},
    {"operation": "invitations"}, {"operation": "secret", "node": "n2", "attribute": "secret.snmpcommunity"},
    {"operation": "candidates", "noderange": "n1"}, {"operation": "plan"}, {"operation": "history"},
    {"operation": "rekey", "query": True}, {"operation": "nope"}, {"operation": "delete", "member": "x"})

CONFIGURATIONS = (
    "member: { ttl = 6L; port = 0x32c9; address = \"10.0.0.1\"; };", "failover = { delay = 30, hold_down = 0 }",
    "log: { level = \"debug\"; target = \"stderr\"; }; // a comment\n# another\n/* and one */",
    "api: { read_group = \"root\"; };", "hooks: { timeout = 30; };\r\n", "member: { ttl = 1; };",
    "member: { ttl = \"6\"; };", "member: { TTL = 6; };", "nothing: { a = 1; };", "member: { ttl = 6; ttl = 7; };")

HOOK = """#!/bin/sh
{ env | grep ^COLLECTIVE_ | sort; cat; } >"$(dirname "$0")/../told.new" && mv "$(dirname "$0")/../told.new" \
"$(dirname "$0")/../told"
"""


def plain(agent, text):
    """Without what is another one each time."""
    text = text.replace(agent.world.folder, "HERE")
    # The two leaders do not write their pulses at the same moments.
    text = re.sub(r'(revision |"revision":")\d+', r"\1NUMBER", text)
    text = re.sub(r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(\.\d+)?", "TIME", text)
    return re.sub(r"\b\d+(\.\d+)?(ms|s|m|h)\b( \d+m?s)?", "SPAN", text)


class Version:
    """One member of the recorded collective, alone."""

    def __init__(self, world, old):
        self.world = world
        self.agent = released.use_released(released.members(world)[0], old)
        self.agent.config["failover"] = {"start_delay": 0, "hold_down": 0}
        os.mkdir(self.agent.path("hooks.d"), 0o755)
        with open(os.open(self.agent.path("hooks.d", "manager-gained"), os.O_CREAT | os.O_WRONLY, 0o755), "w",
                  encoding="ascii") as f:
            f.write(HOOK)
        self.agent.start()
        wait_until(lambda: self.agent.leader() == "mgt1", "the member to lead")

    def command(self, line):
        program, *args = [word.replace("HERE", self.world.folder) for word in shlex.split(line)]
        if program == "collective":
            got = self.agent.collective(*args)
            answer = got.rc, got.out, got.err
        else:
            answer = run_command(program, *args, socket=self.agent.socket, command=self.agent.command)
        return answer[0], plain(self.agent, answer[1]), plain(self.agent, answer[2])

    def request(self, request):
        with self.agent.session(timeout=EVENTUALLY) as session:
            if isinstance(request, dict):
                return session.collective(**request)
            return session.ask(*request)

    def configuration(self, text):
        path = os.path.join(self.world.folder, "try.conf")
        with open(path, "w", encoding="ascii", newline="") as f:
            f.write(text)
        return subprocess.run([self.agent.program, "-c", path, "-t"], capture_output=True, text=True,
                              timeout=EVENTUALLY, check=False).returncode

    def hook(self):
        path = self.agent.path("told")
        wait_until(lambda: os.path.exists(path), "the hook to run")
        with open(path, encoding="utf-8") as f:
            return re.sub(r"(?m)^(COLLECTIVE_(?:TIME|REVISION|AT)=).*", r"\1", plain(self.agent, f.read()))


@pytest.fixture(name="versions")
def make_versions(new_site):
    """The release and today's."""
    released.require(released.LAST)
    etcd = External(make=released.RecordedEtcd)
    return [Version(new_site(etcd=etcd, confluent=None), old) for old in (True, False)]


def holds(new, old, exact):
    """Nothing of the old answer is missing, and all of it has the same type, or value; there may be more."""
    if isinstance(old, dict):
        return isinstance(new, dict) and all(
            name in new and holds(new[name], value, exact) for name, value in old.items())
    if isinstance(old, list):
        return isinstance(new, list) and all(any(holds(n, o, exact) for n in new) for o in old)
    return type(new) is type(old) and (new == old or not exact)


def test_scripts_get_the_same_answers(versions):
    different = []
    for line in COMMANDS:
        old, new = (version.command(line) for version in versions)
        new = new[0], without_later(new[1], old[1]), new[2]
        # what is said beside an answer may be more, and better; an error is where it was
        if old[:2] != new[:2] or bool(old[2]) > bool(new[2]):
            different.append((line, old, new))
    for request in REQUESTS:
        old, new = (version.request(request) for version in versions)
        if not holds(new, old, exact=isinstance(request, tuple)):
            different.append((request, json.dumps(old)[:2000], json.dumps(new)[:2000]))
    for text in CONFIGURATIONS:
        old, new = (version.configuration(text) for version in versions)
        if old != new:
            different.append((text, old, new))
    old, new = (version.hook() for version in versions)
    if old != new:
        different.append(("the hook", old, new))
    assert not different, "\n".join(str(one) for one in different)

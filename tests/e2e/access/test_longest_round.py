"""No request can cost the lease. Each operation of the socket is sent at its limits, by several clients at once, and
no round of the agent's loop may take long. Rounds are measured in processor time, so a busy machine adds little."""

import concurrent.futures
import pathlib
import re

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.wait import wait_until

SOURCE = TOP / "agent"
ROUND = re.compile(r"a round took ([0-9.]+) ms of processor time")
# In ms, without optimization. With the default TTL, a renewal may be late by some 3 s.
LONGEST = 400
LONGEST_SANITIZED = 1000
CLIENTS = 3
NODES = 2000
ROOM = (1 << 20) - 1024
TEXT = "x" * ROOM
VALUE = "v" * (256 << 10)


def filled(pattern, room=ROOM):
    """A list with commas that takes nearly all the room."""
    return ",".join(map(pattern.format, range(room // len(pattern.format(0)))))[:room].rpartition(",")[0]


ALL = f"n1-n{NODES}"
# The same nodes, by as many names as a noderange may have.
WIDE = ",".join([ALL] * ((1 << 20) // NODES))
# All paths evaluate a noderange alike, so only one of them gets these.
SHAPES = [filled("everything"), filled("-(n1)")[1:], "n1," + filled("(n1@info.note={})"),
          "n[2-1000000,1>5]", "dynamic"]
NAMES = [f"m{i}" for i in range(90000)]
ATTRIBUTES = {f"net.i{i}.hostname": "{node}" + "v" * 400 for i in range(1024)}
CHANGES = [{"info.note": VALUE}, ATTRIBUTES]
ACCOUNT = {"role": "Monitor", **{name: "" for name in NAMES[:70000]}}


class Refused:
    """A case whose answer is an error. Any other must succeed for one client at least, or it would measure nothing."""

    def __init__(self, case):
        self.case = case


def each(name, *values):
    return [{name: value} for value in values]


def too_long(*names):
    return [Refused({name: TEXT}) for name in names]


OPERATIONS = {
    "show": [{"verbose": True}, {name: 0 for name in NAMES[:70000]}],
    "status": [{}, {"fresh": True}],
    "check": [{"timeout": 600}],
    "watch": [{"since": "1"}],
    "invite": [{"name": "mgt3", "ttl": 2592000}, *too_long("name")],
    "invitations": [{}],
    "revoke": [{"name": "mgt3"}, *too_long("name")],
    "join": [Refused({"server": "", "invitation": TEXT})],
    "delete": too_long("member"),
    "gencert": [{}],
    "resign": [Refused({})],
    "adopt": [Refused({})],
    "rescue": [Refused({"lost": NAMES})],
    "migrate": too_long("to"),
    "etcd_access": [{}],
    "pause": [{"reason": "x" * 500}, *too_long("reason")],
    "resume": [{}],
    "history": [{"max": 1000000}],
    "undo": [Refused({"dry_run": True}), *too_long("revision")],
    "history_range": each("noderange", "n1-n1000000", "n1-n1000000,~x"),
    "changes": each("noderange", "n1-n1000000", "n1-n1000000,~x", "n1-n200000," + filled("-a{}", 60000)),
    "hardware": [{}],
    "console_log": [{"node": "n1", "lines": 2 ** 31 - 1}, *too_long("node")],
    "log": too_long("level"),
    "secret": [{"seal": True}, Refused({"node": TEXT, "attribute": "secret.snmpcommunity"})],
    "apikey": [{"node": "n1", "hash": TEXT}],
    "working": [{}],
    "snapshot": [Refused({})],
    "dump": [{"keys": "password", "password": "p" * 1000}],
    "restore": [{"step": "begin", "mode": "merge"}],
    "claim": each("noderange", WIDE),
    "nodes": [{}, {"unmanaged": True}],
    "candidates": each("noderange", WIDE),
    "plan": [{"without": ["mgt1"] * 500}, Refused({"without": NAMES})],
    "can_stop": [{"members": ["mgt1"] * 500}, Refused({"members": NAMES})],
    "rebalance": [{"dry_run": True}, {}],
    "assign": [{"dry_run": True}, {}],
    "rebalance_range": [{"noderange": "everything"}],
    "assign_range": [{"noderange": "everything"}],
    "drain_stop": too_long("member"),
    "drain": [{"member": "mgt1", "force": True, "wait": False}, *too_long("member")],
    "undrain_stop": too_long("member"),
    "undrain": [{"member": "mgt1"}, *too_long("member")],
    "rekey": [{}],
}

# A case is what stands for the '*', and the parameters. The order matters: objects are created first and deleted last.
PATHS = {
    "create nodes": [("", {"name": "big", **ATTRIBUTES})],
    "create noderange": [("", {"name": WIDE}), Refused(("", {"name": "x1,x1-x1000000"}))],
    "create nodegroups": [("", {"name": "large", **ATTRIBUTES}), ("", {"name": "dynamic", "noderange": WIDE})],
    **{f"create {kind}": [("", {"name": "u", "role": "Monitor"}), Refused(("", {"name": "v", **ACCOUNT}))]
       for kind in ("users", "usergroups")},
    **{f"update {kind}/*/attributes/{listing}": [(name, change) for change in CHANGES]
       for kind, name in (("nodes", "big"), ("nodegroups", "large")) for listing in ("all", "current", "changed")},
    "update noderange/*/attributes/all": [(WIDE, {"info.note": "{n1}"})],
    "update noderange/*/attributes/current": [("n1-n3", change) for change in CHANGES],
    "update noderange/*/attributes/changed": [("n1-n10", dict.fromkeys(ATTRIBUTES)),
                                              ("n1", {"collective.managercandidates": filled("mgt1", 256 << 10)})],
    "update nodegroups/*/attributes/check": [("compute", ATTRIBUTES)],
    "update nodes/*/deployment/lock": [Refused(("big", {"lock": TEXT}))],
    "update noderange/*/deployment/lock": [(WIDE, {"lock": "unlocked"})],
    "update users/*": [Refused(("u", ACCOUNT))],
    "update usergroups/*": [Refused(("u", ACCOUNT))],
    "update uuid": [Refused(("", {"uuid": TEXT})), ("", {"uuid": "7c1f6c1e-58d3-4b0e-9a43-0d6f2b1e8a55"})],
    "create nodes/*/attributes/expression": [Refused(("n1", {"expression": filled("{{n1}}")}))],
    "create noderange/*/attributes/expression": [(WIDE, {"expression": "{n1*7+1}" * 50})],
    "create noderange/*/abbreviate": [("n1", {"nodes": filled(pattern)}) for pattern in ("n{}", "r{0}u{0}")],
    **{f"retrieve {path}": [("", None)]
       for path in ("", "nodes", "noderange", "nodegroups", "users", "usergroups", "uuid")},
    **{f"retrieve {kind}/*{rest}": [(name, None), Refused((TEXT, None))]
       for kind, name in (("nodes", "big"), ("nodegroups", "large"))
       for rest in ("", "/attributes", "/attributes/all", "/attributes/current")},
    "retrieve nodes/*/deployment": [("big", None)],
    "retrieve nodes/*/deployment/lock": [("big", None)],
    **{f"retrieve noderange/*{rest}": [(WIDE, None)]
       for rest in ("", "/attributes", "/attributes/current", "/deployment", "/deployment/lock")},
    "retrieve noderange/*/attributes/all": [("n1-n200", None)],
    "retrieve noderange/*/nodes": [(shape, None) for shape in SHAPES] + [Refused(("n[1,1-1000000]", None))],
    "retrieve nodes/*/…": [Refused(("n1", None))],
    "retrieve noderange/*/…": [(WIDE, None)],
    "retrieve users/*": [("u", None), Refused((TEXT, None))],
    "retrieve usergroups/*": [("u", None), Refused((TEXT, None))],
    "update nodes/*/attributes/rename": [("n1", {"rename": "first"}), ("first", {"rename": "n1"})],
    "update nodegroups/*/attributes/rename": [("compute", {"rename": "renamed"})],
    "update noderange/*/attributes/rename": [Refused((WIDE, {"rename": "same"}))],
    "delete nodegroups/*": [("renamed", None), ("large", None)],
    "delete nodes/*": [("big", None)],
    "delete noderange/*": [(WIDE, None)],
    "delete users/*": [("u", None)],
    "delete usergroups/*": [("u", None)],
}


def test_each_operation_has_a_case():
    commands = (SOURCE / "operations/command/commands.c").read_text(encoding="utf-8")
    resources = (SOURCE / "access/api/resources.c").read_text(encoding="utf-8")
    table = commands.partition("operations[] = {")[2].partition("};")[0]
    rows = re.findall(r'\{"([^"]*)",\s+"(\w*)",\s+[A-Z]+,', resources)
    assert set(re.findall(r'\{"(\w+)",', table)) == set(OPERATIONS)
    assert {f"{operation or 'retrieve'} {path}" for path, operation in rows} == set(PATHS)
    assert all(OPERATIONS.values()) and all(PATHS.values())


def test_the_loop_logs_what_is_measured():
    """A fast machine may have no round that is long enough for the log."""
    assert ROUND.search((SOURCE / "lib/io/loop.c").read_text(encoding="utf-8").replace("%.1f", "1.0"))


def error_of(agent, name, case):
    """Sends one request and reads all of the answer. Returns its error, or None."""
    with agent.session(timeout=2 * EVENTUALLY) as session:
        if name in PATHS:
            operation, path = name.split(" ")
            frames = session.ask(operation, "/" + path.replace("…", "power/state").replace("*", case[0]), case[1])
        elif name == "watch":
            frames = [session.collective(operation=name, **case)]
        else:
            session.ask("retrieve", "/version")  # the answer to a first message would have no end mark
            session.send({"collective": {"operation": name, **case}})
            frames = [frame["collective"] for frame in session.answer()]
    return next((frame["error"] for frame in frames if "error" in frame), None)


def longest_round(agent, seen):
    """In ms, of the rounds after line `seen` of the log. The request ends the last one, and marks the log."""
    def lines():
        return [text for _, text in agent.process.lines[seen:]]
    assert "error" not in agent.ask("invite", name=f"mark{seen}")
    wait_until(lambda: any(f"mark{seen}" in line for line in lines()), "the log to be read")
    assert "error" not in agent.ask("revoke", name=f"mark{seen}")
    return max((float(found[1]) for found in map(ROUND.search, lines()) if found), default=0)


def problems_of(agent, name, case, clients=CLIENTS):
    refused = isinstance(case, Refused)
    case = case.case if refused else case
    seen = len(agent.process.lines)
    with concurrent.futures.ThreadPoolExecutor(clients) as pool:
        errors = list(pool.map(lambda _: error_of(agent, name, case), range(clients)))
    took = longest_round(agent, seen)
    if all(errors) != refused:
        yield f"{name} {case!s:.60}: answered with {errors!s:.300}"
    sanitized = b"__asan_init" in pathlib.Path(agent.program).read_bytes()
    if took > (LONGEST_SANITIZED if sanitized else LONGEST):
        yield f"{name} {case!s:.60}: a round took {took} ms"


@pytest.fixture
def agent(world):
    member, _ = world.found(ttl=6, proxied=False)
    member.run("nodegroupdefine", "compute", "collective.managercandidates=mgt1")
    member.run("nodedefine", ALL, "groups=compute")
    assert member.collective("log", "loop", "debug").rc == 0
    return member


@pytest.mark.essential
@pytest.mark.takes(40)
@pytest.mark.parametrize("table", [OPERATIONS, pytest.param(PATHS, marks=pytest.mark.alone)],
                         ids=["operations", "paths"])
def test_no_round_is_long(agent, table):
    """The largest writes take many rounds in a row. With sanitizers and a tenth of a processor, they cost the lease."""
    problems = [problem for name, cases in table.items() for case in cases
                for problem in problems_of(agent, name, case)]
    assert not problems, "\n".join(problems)


def test_no_round_of_an_undo_is_long(agent):
    """In the table, the latest command is the invitation that marks the log. Here it is the definition of all nodes."""
    assert not list(problems_of(agent, "undo", {"dry_run": True}))


def test_no_round_of_a_restore_is_long(agent):
    """Its steps depend on each other, and only one restore runs at a time."""
    session = agent.ask("restore", step="begin", mode={"name": "merge", "only": WIDE})["session"]
    objects = [{"name": name, "entry": {}} for name in sorted(f"n{i}" for i in range(30000))]
    for step in ({"step": "add", "kind": "node", "objects": objects}, {"step": "commit"}):
        assert not list(problems_of(agent, "restore", {"session": session, **step}, clients=1))


def test_no_round_is_long_when_many_stored_noderanges_are_searched(agent):
    """The answer to a renaming or deletion names the noderanges that it has made invalid."""
    for i in range(100):
        assert not error_of(agent, "create nodegroups", ("", {"name": f"g{i}", "noderange": f"n1-n{60000 + i}"}))
    for name, case in (("delete nodegroups/*", ("g0", None)),
                       ("update noderange/*/attributes/rename", (ALL, {"rename": "r{n1}"}))):
        assert not list(problems_of(agent, name, case, clients=1))

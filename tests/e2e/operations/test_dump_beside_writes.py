"""A dump is the database at one revision, and ends, whatever is written meanwhile."""

import concurrent.futures
import itertools
import threading

import pytest

from harness import EVENTUALLY
from harness.member.backup import collective, load
from harness.member.users import make_members  # noqa: F401 (a fixture)

NODES = 3000


@pytest.fixture(name="mgt1")
def make_mgt1(members):
    """Its dump is more than a socket holds, and takes many rounds of the agent's loop."""
    members[0].run("nodegroupdefine old location.room=1")
    members[0].run(f"nodedefine n1-n{NODES} groups=old custom.filling=" + 1000 * "x")
    return members[0]


def received(member, meanwhile=lambda: None) -> dict:
    """The entries that a client has in the end. `meanwhile` runs while it reads nothing, after the first node."""
    entries = {}
    with member.session(timeout=EVENTUALLY) as session:
        session.send({"collective": {"operation": "dump"}})
        while "end" not in (frame := session.receive()["collective"]):
            for kind in {"node", "group"} & frame.keys():
                entries[kind, frame[kind]] = frame["entry"]
            if meanwhile and "node" in frame:
                meanwhile()
                meanwhile = None
    return {key: entry for key, entry in entries.items() if entry is not None}


@pytest.mark.takes(5)
def test_what_changes_after_it_was_sent_is_sent_again(mgt1):
    def change():
        for command in ("noderemove n1,n2", "nodedefine new", "nodedefine n1 location.u=1", "noderename n3 renamed",
                        f"nodeattrib n4,n{NODES} location.u=2", "nodegroupdefine late nodes=n5",
                        "nodegroupattrib old location.room=2"):
            mgt1.run(command)
    entries = received(mgt1, change)
    assert ("node", "n2") not in entries and entries["node", "n4"]["location.u"] == {"value": "2"}
    assert entries == received(mgt1)


@pytest.mark.takes(5)
def test_it_ends_although_the_writes_never_pause(mgt1, tmp_path):
    ended = threading.Event()

    def write(attribute):
        with mgt1.session(timeout=EVENTUALLY) as session:
            for count in itertools.takewhile(lambda _: not ended.is_set(), itertools.count()):
                session.ask("update", f"/noderange/n1,n{NODES}/attributes/current", {attribute: str(count)})
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, attribute) for attribute in ("custom.a", "custom.b")]
        try:
            collective(mgt1, "dump", str(tmp_path), "--skipkeys")
        finally:
            ended.set()
    for writer in writers:
        writer.result()
    nodes = load(str(tmp_path))["nodes"]
    assert len(nodes) == NODES
    for attribute in ("custom.a", "custom.b"):
        assert nodes["n1"][attribute] == nodes[f"n{NODES}"][attribute]

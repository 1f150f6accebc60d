"""What has to follow when servers lose BMCs. Nobody uses the hardware meanwhile."""

from ..base.wait import holds_for, wait_until
from . import administrator
from .site import NODES
from .work import node_path, values_in

PROMISE = 120 + 60  # seconds: hardware.delay and one minute


def managers(room):
    with room.heads[0].boot.session() as session:
        return {node: values_in(session.ask("retrieve", node_path(node)))["collective.manager"] for node in NODES}


def moved_since(room, before):
    return {node for node, manager in managers(room).items() if manager != before[node]}


def blamed(room):
    """The members that any status says can't reach BMCs."""
    return {finding["member"] for answer in administrator.statuses(room).values() for finding in answer["findings"]
            if finding["id"] == "bmcs_out_of_reach"}


def judge_handover(room, server, lost, before):
    """The server gives up those of the lost nodes that it has, and no others."""
    due = {node for node in lost if before[node] == server.name}
    wait_until(lambda: due <= moved_since(room, before) and blamed(room), f"{server} to give up {sorted(due)}",
               deadline=PROMISE, every=2)
    assert moved_since(room, before) == due and blamed(room) == {server.name}
    if due:
        wait_until(lambda: f"{server} can't reach the BMCs" in server.boot.type("collective history"),
                   "the history to say why", every=2)


def judge_calm(room, before):
    """No node moves, and no stop is refused."""
    holds_for(lambda: not moved_since(room, before) and not blamed(room), PROMISE, "the nodes stay", every=2)
    for server in room.members:
        server.boot.type(f"collective status --can-stop {server}")

"""Many commands at once at one member's socket: how long they take, how many fail, and the memory of the agents. Each
has a node of its own, which another member manages. Both have a real confluent; the nodes have no BMC."""

import argparse
import time
from typing import Callable

from common import SHIPPED_TTL, TIMEOUT, command, duration, header, resident_mib, row
from harness.base.wait import wait_until
from harness.member.wire import Session, crowd
from harness.site import Site

REQUESTS: dict[str, Callable[[str], dict]] = {
    "read a node": lambda node: {"operation": "retrieve", "path": f"/nodes/{node}/attributes/current"},
    "set an attribute": lambda node: {"operation": "update", "path": f"/nodes/{node}/attributes/all",
                                      "parameters": {"location.u": "1"}},
    "open a console": lambda node: {"operation": "start", "path": f"/nodes/{node}/console/session"},
}


def has_failed(session: Session) -> bool:
    return "error" in session.receive()


def measure(site: Site, clients: int) -> None:
    asked, manager = site.agents

    def memory() -> list[str]:
        return [f"{resident_mib(agent.process.pid):.0f} MiB" for agent in site.agents]

    command(asked, f"nodedefine c1-c{clients} collective.manager={manager.title}")
    wait_until(lambda: all(f"c{clients}" in server.state()["nodes"] for server in site.servers),
               "confluent", deadline=TIMEOUT)
    header(f"{clients:,} clients", "until all are answered", "failed", "status", "their agent", "the manager's")
    row("before", "", "", "", *memory())
    for title, request in REQUESTS.items():
        began = time.monotonic()
        with crowd(asked.socket, clients, TIMEOUT) as sessions:
            for number, session in enumerate(sessions, 1):
                session.send(request(f"c{number}"))
            failed = sum(map(has_failed, sessions))
            took = time.monotonic() - began
            row(title, duration(took), str(failed), duration(command(asked, "collective status")[0]), *memory())
        wait_until(lambda: asked.on_nodes("nodelist", "c1").rc == 0, "the connections to end", deadline=TIMEOUT)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--clients", type=int, default=4096)
    args = parser.parse_args()
    site = Site(ttl=SHIPPED_TTL)
    try:
        measure(site.start(2), args.clients)
    finally:
        site.shut_down()


if __name__ == "__main__":
    main()

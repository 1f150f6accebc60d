"""What it costs to define nodes and to give orders, on three members with the built-in etcd. By itself, with
COLLECTIVED, COLLECTIVE and ETCD in the environment: define.py [--nodes N] [--rounds N], which prints a Markdown table.

`nodedefine` of many nodes takes turns with this program, which writes the same keys through etcd's gateway: without
compares, in transactions as large as etcd accepts, while all members follow them.

Single commands take turns with a plain write, `nodeattrib` of one attribute, and are compared with it: as the commands
that a user types, and as requests to the socket, each on a new connection."""

import argparse
import concurrent.futures
import http.client
import json
import os
import queue
import statistics
import subprocess
import sys
import time
from typing import Callable, Dict, List, Tuple

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

import following  # noqa: E402 needs the path above
from harness.base.wait import wait_until  # noqa: E402 needs the path above
from harness.etcd.etcdclient import b64  # noqa: E402 needs the path above
from harness.etcd.own import Server  # noqa: E402 needs the path above
from harness.member.agent import spawn_command  # noqa: E402 needs the path above
from harness.member.wire import Session  # noqa: E402 needs the path above
from harness.site import Site  # noqa: E402 needs the path above

TIMEOUT = 120  # seconds, for anything
OPERATIONS = 128  # in a transaction: etcd's limit
CONNECTIONS = 4  # to the gateway; more do not make it faster
SINGLES = 21  # times that each single command is run
UNDO = {"collective pause": ("resume", {}), "collective drain": ("undrain", {"member": "mgt3"})}


def timed(function: Callable[..., object], *args: object) -> float:
    began = time.perf_counter()
    function(*args)
    return time.perf_counter() - began


def command(server: Server, line: str) -> None:
    process = spawn_command(*line.split(), socket=server.socket, stdin=subprocess.DEVNULL)
    _, err = process.communicate(timeout=TIMEOUT)
    assert process.returncode == 0, (line, err)


def spent(pids: List[int]) -> float:
    """Seconds of processor time."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def arrived(members: List[Server], node: str) -> None:
    for member in members:
        wait_until(lambda m=member: following.ask(m.socket, "retrieve", f"/noderange/{node}/nodes/"),
                   f"{member.title} to have {node}", deadline=TIMEOUT, every=0.005)


def transactions(letter: str, nodes: int, first_index: int) -> List[bytes]:
    puts = [{"request_put": {"key": b64(f"/confluent/nodes/{letter}{number + 1}/{name}"), "value": b64(value)}}
            for number in range(nodes) for name, value in (("groups", ""), ("id.index", str(first_index + number)))]
    return [json.dumps({"success": puts[at:at + OPERATIONS]}, separators=(",", ":")).encode()
            for at in range(0, len(puts), OPERATIONS)]


def through_gateway(server: Server, bodies: List[bytes], last: str) -> None:
    """Ends, as the command does, when this member has all nodes."""
    idle: "queue.SimpleQueue[http.client.HTTPSConnection]" = queue.SimpleQueue()
    context = server.client().context
    for _ in range(CONNECTIONS):
        idle.put(http.client.HTTPSConnection(server.etcd.url.split("://")[1], context=context, timeout=TIMEOUT))

    def send(body: bytes) -> None:
        connection = idle.get()
        connection.request("POST", "/v3/kv/txn", body)
        answer = connection.getresponse()
        text = answer.read()
        assert answer.status == 200, text
        idle.put(connection)
    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(send, bodies))
    arrived([server], last)


def many(members: List[Server], nodes: int, rounds: int) -> Dict[str, List[Tuple[float, float, float]]]:
    """For each way and round: seconds, and the processor time of all etcd processes and of all agents."""
    first = members[0]
    etcds, agents = [m.etcd.process.pid for m in members], [m.process.pid for m in members]
    results: Dict[str, List[Tuple[float, float, float]]] = {"command": [], "gateway": []}
    for number in range(2 * rounds):
        # each way is the first one in every other round, because the database grows
        way, letter = ("command", "gateway")[(number + 1) // 2 % 2], chr(ord("a") + (13 + number) % 26)
        bodies = transactions(letter, nodes, 10**7 + number * nodes)
        before = spent(etcds), spent(agents)
        if way == "command":
            took = timed(command, first, f"nodedefine {letter}1-{letter}{nodes}")
        else:
            took = timed(through_gateway, first, bodies, f"{letter}{nodes}")
        arrived(members, f"{letter}{nodes}")
        results[way].append((took, spent(etcds) - before[0], spent(agents) - before[1]))
        print(way, *(f"{value:.2f}" for value in results[way][-1]), file=sys.stderr)
    return results


def offline_members(site: Site, first: Server, count: int) -> List[str]:
    """Members for `collective delete`."""
    servers = [site.agent(f"gone{number}") for number in range(count)]
    with site.set_up():
        for server in servers:
            answer = server.join(first, first.invite(server.title))
            assert answer.rc == 0, answer
    for server in servers:
        server.term()
    return [server.title for server in servers]


def singles(first: Server, offline: List[str]) -> Dict[str, Dict[str, List[float]]]:
    """Seconds for each way and command. mgt3 has no nodes: moving them is no part of an order."""
    took: Dict[str, Dict[str, List[float]]] = {"command": {}, "socket": {}}

    def change(operation: str, path: str, parameters: Dict[str, str]) -> None:
        frames = first.request(operation, path, parameters)
        assert not any("error" in frame for frame in frames), frames

    def order(operation: str, arguments: Dict[str, str]) -> None:
        with Session(first.socket, TIMEOUT) as own:
            answer = own.collective(operation=operation, **arguments)
            while "progress" in answer:
                answer = own.receive()["collective"]
        assert "error" not in answer, answer

    for number in range(SINGLES):
        steps = [
            ("nodeattrib", f"nodeattrib one custom.note=a{number}",
             (change, "update", "/nodes/one/attributes/current", {"custom.note": f"b{number}"})),
            ("nodedefine", f"nodedefine typed{number}", (change, "create", "/noderange/", {"name": f"sent{number}"})),
            ("collective pause", "collective pause", (order, "pause", {})),
            ("collective drain", "collective drain mgt3", (order, "drain", {"member": "mgt3"})),
        ]
        for title, line, request in steps:
            for way, step in (("command", (command, first, line)), ("socket", request)):
                took[way].setdefault(title, []).append(timed(*step))
                if title in UNDO:
                    order(*UNDO[title])
        # apart from each other: after a deletion all members write new lists of revoked certificates
        if offline and number % 3 == 2:
            way, name = ("command", "socket")[len(offline) % 2], offline.pop()
            step = {"command": (command, first, f"collective delete {name}"),
                    "socket": (order, "delete", {"member": name})}[way]
            took[way].setdefault("collective delete", []).append(timed(*step))
    return took


def print_many(nodes: int, results: Dict[str, List[Tuple[float, float, float]]]) -> None:
    ours, gateway = ([statistics.median(column) for column in zip(*results[way])] for way in ("command", "gateway"))
    title = f"`nodedefine n1-n{nodes}`"
    print(f"| {title} | {ours[0]:.2f} s; the same keys through the gateway {gateway[0]:.2f} s | "
          f"{100 * gateway[0] / ours[0]:.0f} % of the gateway's rate | 90 % |")
    print(f"| its processor time | etcd {ours[1]:.2f} s, agents {ours[2]:.2f} s; through the gateway "
          f"{gateway[1]:.2f} s and {gateway[2]:.2f} s | etcd has {100 * ours[1] / (ours[1] + ours[2]):.0f} % | |",
          flush=True)


def print_singles(took: Dict[str, Dict[str, List[float]]]) -> None:
    typed, sent = ({title: 1000 * statistics.median(values) for title, values in took[way].items()}
                   for way in ("command", "socket"))
    for title in typed:
        ratios = f"{typed[title] / typed['nodeattrib']:.1f} and {sent[title] / sent['nodeattrib']:.1f} times"
        print(f"| one `{title}` | {typed[title]:.1f} ms; on the socket {sent[title]:.1f} ms | "
              f"{'a plain write |' if title == 'nodeattrib' else ratios + ' | at most 2'} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=10000)
    parser.add_argument("--rounds", type=int, default=3, choices=range(1, 14), metavar="N")
    args = parser.parse_args()
    site = Site(confluent=None)
    try:
        members = site.grown(3, ttl=8)
        first = members[0]
        offline = offline_members(site, first, 6)
        command(first, "nodedefine one")
        wait_until(lambda: set(offline) <= set(first.raw_show()["offline"]), "the leases to end", deadline=TIMEOUT)
        took = singles(first, offline)
        results = many(members, args.nodes, args.rounds)
    finally:
        for text in site.shut_down():
            print(text, file=sys.stderr)
    print("| measured | medians | ratio | bar |\n|---|---|---|---|")
    print_many(args.nodes, results)
    print_singles(took)


if __name__ == "__main__":
    main()

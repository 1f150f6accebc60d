"""What a loop of single writes costs: the same number of connections, each with one write under way, to
an agent's socket and to etcd's gateway, one after the other and several times, all in one run. What
counts is the ratio. By itself, with COLLECTIVED, COLLECTIVE and ETCD in the environment:
writes.py [--connections N] [--writes N] [--rounds N]."""

import argparse
import base64
import json
import resource
import selectors
import socket
import statistics
import struct
import sys
import time

from common import cpu_seconds
from harness.etcd.hosting import External
from harness.member.agent import spawn_command
from harness.member.wire import JSON, Session
from harness.site import Site


def agent_request(number):
    """A node of its own, so that no write waits for another one."""
    body = json.dumps({"operation": "update", "path": f"/nodes/n{number % 2000 + 1}/attributes/current",
                       "parameters": {"custom.note": f"note {number}"}}).encode()
    return struct.pack("!I", JSON << 24 | len(body)) + body


def gateway_request(number):
    """The same key and value as a plain put."""
    key = base64.b64encode(f"/bench/nodes/n{number % 2000 + 1}/custom.note".encode()).decode()
    value = base64.b64encode(f"note {number}".encode()).decode()
    body = json.dumps({"key": key, "value": value}).encode()
    return (b"POST /v3/kv/put HTTP/1.1\r\nHost: etcd\r\nContent-Type: application/json\r\n"
            b"Content-Length: %d\r\n\r\n" % len(body)) + body


def gateway_answered(data):
    head, found, body = data.partition(b"\r\n\r\n")
    if not found:
        return False
    assert head.startswith(b"HTTP/1.1 200"), data
    length = int(head.lower().split(b"content-length:")[1].split(b"\r\n")[0])
    return len(body) >= length


def agent_answered(data):
    assert b"errorcode" not in data, data
    return b"_requestdone" in data


def loop(connections, writes, request, answered):
    """Seconds for so many writes, each connection with one under way; and the middle and worst wait."""
    selector = selectors.DefaultSelector()
    sent, done, waits = 0, 0, []
    began = time.perf_counter()
    for sock in connections:
        sock.sendall(request(sent))
        selector.register(sock, selectors.EVENT_READ, [b"", time.perf_counter()])
        sent += 1
    while done < writes:
        for key, _ in selector.select(60):
            key.data[0] += key.fileobj.recv(65536)
            if not answered(key.data[0]):
                continue
            now = time.perf_counter()
            waits.append((now - key.data[1]) * 1000)
            done += 1
            if sent < writes:
                key.data[:] = b"", now
                key.fileobj.sendall(request(sent))
                sent += 1
    took = time.perf_counter() - began
    selector.close()
    return took, waits


def measure(world, member, args):
    etcd = world.cluster.members[0]
    rates = {"socket": [], "gateway": []}
    for _ in range(args.rounds):
        for name in rates:
            if name == "socket":
                sessions = [Session(member.socket, 60) for _ in range(args.connections)]
                socks, how = [s.sock for s in sessions], (agent_request, agent_answered)
            else:
                socks = [socket.create_connection(("127.0.0.1", etcd.client_port))
                         for _ in range(args.connections)]
                how = gateway_request, gateway_answered
            pids = {"agent": member.process.pid, "etcd": etcd.process.pid}
            before = {n: cpu_seconds(pid) for n, pid in pids.items()}
            own = resource.getrusage(resource.RUSAGE_SELF).ru_utime
            took, waits = loop(socks, args.writes, *how)
            spent = ", ".join(f"{n} {(cpu_seconds(pid) - before[n]) * 1e6 / args.writes:.0f}"
                              for n, pid in pids.items())
            own = (resource.getrusage(resource.RUSAGE_SELF).ru_utime - own) * 1e6 / args.writes
            rates[name].append(args.writes / took)
            print(f"{name}: {args.writes / took:.0f} /s, wait p50 {statistics.median(waits):.1f} ms, "
                  f"max {max(waits):.1f}; processor time a write in µs: {spent}, this program "
                  f"{own:.0f}", file=sys.stderr, flush=True)
            for sock in socks:
                sock.close()
    return rates


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--connections", type=int, default=100)
    parser.add_argument("--writes", type=int, default=5000)
    parser.add_argument("--rounds", type=int, default=5)
    args = parser.parse_args()
    world = Site(etcd=External(), confluent=None)
    try:
        member, _ = world.found(proxied=False)
        process = spawn_command("nodedefine", "n1-n2000", socket=member.socket)
        assert process.communicate(timeout=120) and process.returncode == 0
        rates = measure(world, member, args)
    finally:
        for text in world.shut_down():
            print(text, file=sys.stderr)
    ratios = [s / g for s, g in zip(rates["socket"], rates["gateway"])]
    print(f"| {args.connections} connections, a write each | socket {statistics.median(rates['socket']):.0f} /s, "
          f"gateway {statistics.median(rates['gateway']):.0f} /s: ratio "
          f"{statistics.median(ratios):.2f} (min {min(ratios):.2f}, max {max(ratios):.2f}) |")


if __name__ == "__main__":
    main()

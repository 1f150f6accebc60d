"""How long the nodes of a server that shuts down wait, in the default set-up. By itself, with COLLECTIVED, COLLECTIVE
and ETCD in the environment: shutdown.py [--nodes N] [--runs N], which prints a Markdown table.

The time runs from the signal to the agent until the copy of another member shows that the server has no node left.
The server's etcd is stopped as soon as its agent has ended, as systemd does it. Both other members write all the
time."""

import argparse
import signal
import sys
import threading
import time

from common import spread
from harness.base.wait import wait_until
from harness.etcd import detached
from harness.site import Site

BAR = 2  # seconds for 10,000 nodes


class Writes(threading.Thread):
    def __init__(self, member):
        super().__init__(daemon=True)
        self.member, self.ended = member, threading.Event()
        self.took, self.failed = [], []
        self.start()

    def run(self):
        with self.member.session(timeout=30) as session:
            while not self.ended.wait(0.02):
                began = time.monotonic()
                frames = session.ask("update", f"/nodes/probe-{self.member.title}/attributes/all",
                                     {"location.u": str(len(self.took))})
                self.took.append(time.monotonic() - began)
                self.failed += [frame for frame in frames if "errorcode" in frame]


def etcd_id(member):
    return member.etcd.status()["header"]["member_id"]


def make_etcd_leader(members, wanted):
    leader = wanted.etcd.status()["leader"]
    holder = next(m for m in members if etcd_id(m) == leader)
    if holder is not wanted:
        holder.client().call_at(holder.etcd.url, "/v3/maintenance/transfer-leadership",
                                {"targetID": etcd_id(wanted)}, 10)


def switch_off(member):
    assert member.process.ended(15) == 0
    detached.end(member.home)


def measure(site, members, nodes, leads):
    """(seconds, the writers)"""
    leader = site.settled(members)
    victim = leader if leads else next(m for m in members if m is not leader)
    others = [m for m in members if m is not victim]
    make_etcd_leader(members, leader)
    victim.run(f"nodeattrib n1-n{nodes} collective.manager={victim.title}")
    site.saved(members)
    writers = [Writes(member) for member in others]
    wait_until(lambda: all(len(w.took) > 5 for w in writers), "the first writes")

    victim.process.expected_exit = True
    off = threading.Thread(target=switch_off, args=(victim,))
    began = time.monotonic()
    victim.process.signal(signal.SIGUSR1)
    off.start()
    # The nodes move in natural order, and asking for all of them would slow the moves down.
    wait_until(lambda: victim.title not in str(others[0].read(f"/nodes/n{nodes}/attributes/current")),
               "the last node to move", every=0.02)
    wait_until(lambda: not others[0].run(f"nodelist collective.manager={victim.title}"), "all nodes to move")
    took = time.monotonic() - began
    off.join()
    for writer in writers:
        writer.ended.set()
        writer.join()
    assert victim.title not in site.managers().values()
    victim.start()
    site.wait_voters(3)
    return took, writers


def row(site, members, args, leads):
    runs = [measure(site, members, args.nodes, leads) for _ in range(args.runs)]
    took = [seconds for seconds, _ in runs]
    writers = [writer for _, some in runs for writer in some]
    who = "the leader, which also has etcd's leader," if leads else "a follower"
    return (f"| {who} shuts down, until its {args.nodes:,} nodes have moved | {spread(took)}; "
            f"{sum(len(w.failed) for w in writers)} of {sum(len(w.took) for w in writers)} "
            f"writes failed, the slowest took {max(max(w.took) for w in writers):.2f} s | {BAR} s, no write fails |")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=10000)
    parser.add_argument("--runs", type=int, default=3)
    args = parser.parse_args()
    site = Site(confluent=None, ttl=6)
    try:
        members = site.grown()
        members[0].run("nodegroupdefine compute collective.managercandidates=mgt[1:3]")
        members[0].run(f"nodedefine n1-n{args.nodes} groups=compute")
        members[0].run("nodedefine probe-mgt1,probe-mgt2,probe-mgt3")
        print("| measured | value | bar |\n|---|---|---|")
        for leads in (False, True):
            print(row(site, members, args, leads), flush=True)
    finally:
        for text in site.shut_down():
            print(text, file=sys.stderr)


if __name__ == "__main__":
    main()

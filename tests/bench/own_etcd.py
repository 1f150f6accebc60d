"""How long the built-in etcd takes to start, to grow, and to go on after the loss of a server: a Markdown table.

All servers are on this host, each with an address and an etcd of its own, so they share its processors and its disk."""

import argparse
import time

from common import default_site, header, row, spread
from harness.base.wait import wait_until
from harness.member.wire import Closed


class Growth:
    """Three servers, from nothing."""

    def __init__(self):
        self.took = {"found": [], "second": [], "three": [], "two": []}

    def timed(self, what, function):
        began = time.monotonic()
        result = function()
        self.took[what].append(time.monotonic() - began)
        return result

    def watch(self, site):
        """From the answer of the third join to three voters; and how long there were two of them."""
        began, two = time.monotonic(), None
        while True:
            voters = len(site.voters()[0])
            now = time.monotonic()
            if voters == 2:
                two = two or now
            if voters == 3:
                self.took["three"].append(now - began)
                self.took["two"].append(now - (two or now))
                return
            assert now - began < 60, "three voters"
            time.sleep(0.005)

    def one(self, site):
        first, second, third = (site.agent(f"mgt{number}") for number in (1, 2, 3))
        self.timed("found", lambda: first.run("nodedefine n1-n4"))
        token = first.invite("mgt2")
        answer = self.timed("second", lambda: second.join(first, token))
        assert answer.rc == 0, answer
        site.wait_voters(1, 1)
        time.sleep(6)  # as a person would, and the learner has been connected for long enough
        answer = third.join(second, second.invite("mgt3"))
        assert answer.rc == 0, answer
        self.watch(site)
        return [first, second, third]


class Losses:
    """The server with etcd's leader loses power, again and again, while another one is asked to write."""

    def __init__(self, site, members):
        self.site, self.members, self.took = site, members, []

    def leader(self):
        def found():
            for member in self.members:
                status = member.etcd.status()
                if status["leader"] == status["header"]["member_id"]:
                    return member
            return None
        return wait_until(found, "etcd to have a leader")

    def one(self, number):
        victim = self.leader()
        other = next(m for m in self.members if m is not victim)
        time.sleep(number % 10 * 0.1)
        began = time.monotonic()
        victim.power_off()
        while True:
            try:
                frames = other.request("update", "/nodes/n1/attributes/all", {"location.u": str(number)}, 2)
                if not any("errorcode" in frame for frame in frames):
                    break
            except (OSError, Closed):
                pass
            assert time.monotonic() - began < 60, "a change to be acknowledged"
        self.took.append(time.monotonic() - began)
        victim.power_on()
        self.site.settled(self.members)
        self.site.wait_voters(3)


def table(runs, kills):
    growth = Growth()
    for left in reversed(range(runs)):
        with default_site() as site:
            members = growth.one(site)
            if left:
                continue
            losses = Losses(site, members)
            for number in range(kills):
                losses.one(number)
    rows = [
        ("`nodedefine` on a new server, which starts etcd", growth.took["found"]),
        ("`collective join` of the second server", growth.took["second"]),
        ("from the answer of the third join to three voters", growth.took["three"]),
        ("of that, while two voters were both needed", growth.took["two"]),
        ("the server with etcd's leader loses power, until another one has acknowledged a change", losses.took),
    ]
    header("measured", "time")
    for what, took in rows:
        row(what, spread(took))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=5, help="collectives")
    parser.add_argument("--kills", type=int, default=10)
    args = parser.parse_args()
    table(args.runs, args.kills)


if __name__ == "__main__":
    main()

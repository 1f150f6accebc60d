"""Writes without a pause while something happens to the etcd of a collective, and the judgement on it afterwards.

One writer defines nodes at the agents, as an administrator does. Another one goes to each etcd directly, by turns, also to
one that nobody uses: if there are ever two clusters that take writes, it finds both.

What has to hold, whatever happens:

* each write that was acknowledged is there at the end;
* writing is never interrupted for longer than the scenario explains;
* all acknowledgements came from one cluster, and every etcd that runs, or could be started on its data, belongs to it."""

import itertools
import threading
import time

from .. import EVENTUALLY
from ..base.process import Died
from ..base.wait import wait_until
from ..etcd.etcdclient import b64

DIRECT = "/load/"
PAUSE = 0.2
# Seconds without an acknowledged write while a majority of etcd runs: an election, and one write that times out in it.
GAP = 10
TIMEOUT = 5  # of a write at an agent


class Writer(threading.Thread):
    """Calls write(number) again and again. `kept`: the numbers for which it returned."""

    def __init__(self, write):
        super().__init__(daemon=True)
        self.write = write
        self.kept = {}  # number: when
        self.last_error = None
        self.ended = None  # or when
        self.start()

    def run(self):
        for number in itertools.count(1):
            if self.ended:
                return
            try:
                self.write(number)
                self.kept[number] = time.monotonic()
            except (OSError, ValueError, KeyError, Died) as error:
                self.last_error = error
            time.sleep(PAUSE)

    def longest_gap_times(self):
        """(its beginning, its end). The time after the last acknowledgement counts, too."""
        times = sorted([*self.kept.values(), self.ended or time.monotonic()])
        return max(zip(times, times[1:]), key=lambda pair: pair[1] - pair[0], default=(times[0], times[0]))

    def longest_gap(self):
        began, ended = self.longest_gap_times()
        return ended - began

    def assert_gap(self, gap):
        assert self.kept, f"nothing was ever written: {self.last_error}"
        longest = self.longest_gap()
        assert longest <= gap, f"no write was acknowledged for {longest:.1f} s, {gap} s are allowed: {self.last_error}"

    def close(self):
        self.ended = self.ended or time.monotonic()
        self.join(EVENTUALLY)


class Refused(OSError):
    """An answer that is no acknowledgement."""


class Load:
    """Begins at once. judge() ends it. members: those of the collective; a test adds who joins."""

    def __init__(self, site, members):
        self.site, self.members = site, list(members)
        self.clusters = {}  # id: how many writes it has acknowledged
        self.revisions = {}  # of the direct writes, as etcd has told them: {number: revision}
        self.nodes = Writer(self._define)
        self.direct = Writer(self._put)

    def _define(self, number):
        running = [m for m in self.members if m.running and not m.process.stopped]
        if not running:
            raise Refused("no agent runs")
        frames = running[number % len(running)].request("create", "/noderange/", {"name": f"load{number}"}, TIMEOUT)
        for frame in frames:
            if "errorcode" in frame:
                raise Refused(str(frame))

    def _put(self, number):
        running = [m.etcd for m in self.members if m.etcd.running and not m.etcd.process.stopped]
        if not running:
            raise Refused("no etcd runs")
        etcd = running[number % len(running)]
        answer = etcd.server.client().call_at(etcd.url, "/v3/kv/put", {
            "key": b64(f"{DIRECT}{number}"), "value": b64(etcd.name)}, 3)
        cluster = int(answer["header"]["cluster_id"])
        self.clusters[cluster] = self.clusters.get(cluster, 0) + 1
        self.revisions[number] = int(answer["header"]["revision"])

    def goes_on(self, more=3):
        """Waits until further writes of both kinds are acknowledged."""
        goals = {"nodes": len(self.nodes.kept) + more, "direct": len(self.direct.kept) + more}

        def reached():
            for name, writer in ("nodes", self.nodes), ("direct", self.direct):
                assert len(writer.kept) >= goals[name], (name, writer.last_error if writer.is_alive() else "has ended")
            return True
        wait_until(reached, "nodes to be defined again, and etcd to take writes")

    def stop(self):
        for writer in (self.nodes, self.direct):
            writer.close()

    def judge(self, gap=GAP):
        """gap: the seconds for which the scenario may interrupt writing."""
        self.stop()
        site = self.site
        site.seen("without an acknowledged write: at the agents for "
                  f"{self.nodes.longest_gap():.1f} s, at etcd for {self.direct.longest_gap():.1f} s at most")
        for writer in (self.nodes, self.direct):
            # The report of a failure has only the end of the log, and the gap may lie minutes before that.
            if writer.longest_gap() > gap:
                print(site.dump(*writer.longest_gap_times()))
            writer.assert_gap(gap)
        self.check()

    def check(self):
        """What judge() says, while it goes on."""
        there = self._all_there(DIRECT, self.direct, "{}")
        moved = [n for n, revision in list(self.revisions.items())
                 if there.get(f"{DIRECT}{n}", revision) != revision]
        assert not moved, f"other revisions than were acknowledged, so there were two histories: {moved[:10]}"
        self._all_there(self.site.key("nodes/"), self.nodes, "load{}/groups")
        judge_clusters(self.members, self.clusters)

    def _all_there(self, prefix, writer, form):
        """{key: revision}"""
        kept = list(writer.kept)
        there = {key.key: key.mod_revision for key in self.site.etcd.list(prefix)}
        lost = [n for n in kept if prefix + form.format(n) not in there]
        assert not lost, f"{len(lost)} of {len(kept)} writes below {prefix} are lost, the first: {lost[:10]}"
        return there


def judge_clusters(members, acknowledged=()):
    """All of them belong to one."""
    found = {f"{cluster:x} (it has acknowledged writes)": cluster for cluster in acknowledged}
    for etcd in (m.etcd for m in members):
        if etcd.cluster_id:
            found[f"{etcd.cluster_id:x} (the data of {etcd.name})"] = etcd.cluster_id
        if etcd.running:
            cluster = int(etcd.status()["header"]["cluster_id"])
            found[f"{cluster:x} (the etcd of {etcd.name})"] = cluster
    assert len(set(found.values())) == 1, f"more than one cluster: {sorted(found)}"

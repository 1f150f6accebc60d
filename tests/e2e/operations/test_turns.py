"""collective drain --stop lets servers take turns, and collective status --wait waits for their return."""

import concurrent.futures
import json
import re
import threading
import time

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.etcd import detached
from harness.etcd.hosting import BuiltIn
from harness.faults.load import GAP, TIMEOUT, Load, Refused, Writer


def ok(member, *words):
    answer = member.collective(*words)
    assert answer.rc == 0, answer
    return answer


def stop(asked, name, *words):
    """The ids of the reasons against it."""
    answer = asked.collective("drain", name, "--stop", "--json", *words)
    facts = json.loads(answer.out)
    assert answer.rc == (0 if facts["can_stop"] else 1), answer
    return [reason["id"] for reason in facts.get("reasons", [])]


def holders(site):
    return {key.key.rsplit("/", 1)[1] for key in site.etcd.list(site.key("drains/"))
            if json.loads(key.value).get("stop")}


def at_once(function, members):
    with concurrent.futures.ThreadPoolExecutor(len(members)) as pool:
        return list(pool.map(function, members))


def switch_off(member):
    member.term()
    assert not detached.end(member.home)


def all_know(site, members):
    revision = max(key.mod_revision for key in site.etcd.list(site.key("history/")))
    for member in members:
        member.knows(revision)


@pytest.mark.takes(30)
def test_a_server_that_fails_during_the_moves_turns_the_yes_into_a_no(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2, mgt3 = members = site.grown(3)
    mgt1.run("nodegroupdefine rack collective.manager=mgt2 collective.managercandidates=mgt1,mgt2")
    mgt1.run("nodedefine n1-n10000 groups=rack")
    for member in members:
        member.knows(site.etcd.revision())
    ok(mgt2, "status", "--wait")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        asked = pool.submit(mgt2.collective, "drain", "mgt2", "--stop", "--json", timeout=EVENTUALLY)
        wait_until(lambda: holders(site), "the stop to be written", every=0.01)
        mgt3.power_off()
        answer = asked.result()
    facts = json.loads(answer.out)
    assert (answer.rc, facts["can_stop"], facts["changed"], answer.out.count('"changed"')) == (1, False, True, 1)
    assert answer.err.endswith("The member stays drained until you run: collective undrain mgt2\n")
    assert holders(site) == {"mgt2"}


@pytest.mark.takes(18)
def test_of_three_servers_one_holds_the_stop(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2, mgt3 = members = site.grown(3)
    mgt1.run("nodedefine n1-n4 collective.manager=mgt2 collective.managercandidates=mgt1,mgt2,mgt3")
    assert ok(mgt1, "status", "--wait").out.startswith("Collective is OK")

    # what keeps the nodes from moving
    ok(mgt1, "pause")
    assert stop(mgt1, "mgt3") == ["paused"]
    late = mgt1.collective("status", "--wait", "--timeout", "0")
    assert (late.rc, late.err) == (1, "Timed out while waiting for the collective:\n    automatic moves are paused\n")
    ok(mgt1, "status", "--wait", "--ignore", "paused")
    ok(mgt1, "resume")
    ok(mgt1, "drain", "mgt3")
    assert "    mgt3 is drained, but holds no stop\n" in ok(mgt1, "status", "--can-stop", "mgt2").out
    mgt1.run("nodedefine pair collective.manager=mgt2 collective.managercandidates=mgt2,mgt3")
    mgt1.run("nodedefine only collective.manager=mgt2 collective.managercandidates=mgt2")
    assert stop(mgt1, "mgt2") == ["drained", "orphaned"] and not holders(site)
    assert "2 stay" in ok(mgt1, "drain", "mgt2", "--stop", "--force").out
    mgt1.run("noderemove pair,only")
    assert stop(mgt1, "mgt3", "--force") == ["quorum", "not_ready"]
    for name in ("mgt2", "mgt3"):
        ok(mgt1, "undrain", name)

    for _ in range(3):
        all_know(site, members)
        granted = [m for m, against in zip(members, at_once(lambda m: stop(m, m.title), members)) if not against]
        assert len(granted) == 1 and holders(site) == {granted[0].title}
        ok(granted[0], "undrain", granted[0].title)

    ok(mgt1, "drain", "mgt2", "--reason", "memory")
    assert not stop(mgt1, "mgt2", "--timeout", "1m")
    order = site.etcd.get(site.key("drains/mgt2"))
    all_know(site, members)
    assert re.search(r"ordered already by root on mgt1 at .*: memory\n", ok(mgt2, "drain", "mgt2", "--stop").out)
    ok(mgt3, "drain", "mgt2", "--force")
    assert site.etcd.get(site.key("drains/mgt2")).mod_revision == order.mod_revision
    status = mgt3.ask("status")
    assert [(m["stop"], m.get("stop_since")) for m in status["members"]] == [
        (False, None), (True, int(json.loads(order.value)["at"])), (False, None)]
    assert status["tolerated"] == 0 and "tolerance" not in [finding["id"] for finding in status["findings"]]
    text = ok(mgt3, "status").out
    assert ", holds stop " in text
    assert re.search(r"mgt2 is being drained \(by root on mgt1 at .*: memory\), and has held a stop since \S+ \S+ \S+",
                     " ".join(text.split()))
    assert "(mgt2 holds a stop)" in mgt3.collective("status", "--can-stop", "mgt3").out
    refused = mgt3.collective("drain", "mgt3", "--stop")
    assert (refused.rc, refused.out, refused.err) == (1, "", (
        "mgt3 cannot be stopped:\n"
        "    quorum would be lost: 1 of 3 voters would be left, and 2 are needed (mgt2 holds a stop)\n"
        "    mgt2 holds a stop, and counts as gone until collective undrain mgt2\n"))
    unknown = mgt3.collective("drain", "mgt9", "--stop", "--timeout", "1h")
    assert (unknown.rc, unknown.err) == (1, "mgt9 is not a recognized collective member\n")

    # the stop ends too early
    switch_off(mgt2)
    assert "stays drained" in ok(mgt3, "undrain", "mgt2").out
    ok(mgt3, "undrain", "mgt2")
    assert "quorum" in stop(mgt3, "mgt3")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waits = pool.submit(ok, mgt2, "status", "--wait", "--ignore", "draining")
        asks = pool.submit(ok, mgt3, "drain", "mgt3", "--stop", "--timeout", "2m")
        wait_until(lambda: "    the voter on mgt2 is not in sync (down)\n" in
                   mgt1.collective("status", "--wait", "--timeout", "2").err, "what is missing")
        assert not waits.done() and not asks.done()
        mgt2.power_on(wait=False)
        assert waits.result().out.count("voter, in sync") == 3
        assert "mgt3 cannot yet be stopped:\n" in asks.result().err

    # the holder needs a new yes, and keeps its stop without one
    switch_off(mgt2)
    assert "quorum" in stop(mgt3, "mgt3") and holders(site) == {"mgt3"}


@pytest.mark.takes(10)
def test_a_deleted_holder_takes_the_turn_of_nobody(world):
    mgt1, mgt2, _ = world.collective(3)
    assert not stop(mgt1, "mgt2", "--timeout", "1m")
    mgt2.term()
    wait_until(lambda: mgt1.collective("delete", "mgt2").rc == 0, "mgt2 to be deleted", every=0.5)
    assert not stop(mgt1, "mgt3")


@pytest.mark.takes(60)
@pytest.mark.parametrize("voters", [3, pytest.param(5, marks=pytest.mark.alone)])
def test_five_servers_reboot_in_parallel_and_no_write_fails(new_site, voters):
    site = new_site(etcd=BuiltIn(voters=voters), confluent=None)
    members = site.grown(5)
    voting = site.voters()[0]
    members[0].run("nodegroupdefine compute collective.managercandidates=mgt[1:5]")
    members[0].run("nodedefine n1-n50 groups=compute")
    ok(members[0], "rebalance", "--unmanaged")
    at_once(lambda member: ok(member, "status", "--wait"), members)

    granted = {m.title for m, against in zip(members, at_once(lambda m: stop(m, m.title), members)) if not against}
    assert granted == holders(site) and len(granted & voting) == voters // 2
    for name in granted:
        ok(members[0], "undrain", name)
    all_know(site, members)

    up, lock, most = list(members), threading.Lock(), []

    def write(number):
        """At a server that is up, and is not switched off during the request."""
        with lock:
            frames = up[number % len(up)].request("create", "/noderange/", {"name": f"strict{number}"}, 60)
        if any("errorcode" in frame for frame in frames):
            raise Refused(str(frames))

    def leave(member):
        ok(member, "drain", member.title, "--stop", "--timeout", "2m")
        assert member.title not in {row["name"] for row in member.ask("status")["members"] if row["nodes"]}
        with lock:
            up.remove(member)
            most.append(len(voting - {other.title for other in up}))
        switch_off(member)
        return member

    def come_back(member):
        wait_until(member.is_active, f"{member.title} to return", every=0.3)
        with lock:
            up.append(member)
        ok(member, "undrain", member.title)

    load, strict, began = Load(site, members), Writer(write), time.monotonic()
    try:
        with concurrent.futures.ThreadPoolExecutor(2 * len(members)) as pool:
            returns = []
            for left in concurrent.futures.as_completed([pool.submit(leave, member) for member in members]):
                # an agent ends with the thread that has started it
                left.result().power_on(wait=False)
                returns.append(pool.submit(come_back, left.result()))
            for returned in returns:
                returned.result()
        ok(members[0], "status", "--wait", "--timeout", "1m")
        load.goes_on()
    finally:
        strict.close()
        load.stop()
    site.seen(f"{len(strict.kept)} writes in {time.monotonic() - began:.0f} s; voters off at a time: {most}")
    assert strict.kept and strict.last_error is None and max(most) <= voters // 2
    # unlike the strict one, this writer also asks servers that are starting, and may time out at two in a row
    load.judge(gap=GAP + TIMEOUT)
    assert not holders(site)

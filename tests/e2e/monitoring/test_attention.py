"""`collective show` answers whether all is well: on standard error, in JSON, and as monitoring plugins do."""

import os
import re
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.member.agent import COMMAND

ONE_ETCD = "; it is not redundant, because the external etcd has fewer than three members"


def check(member):
    """Exit status and line of --check, which prints nothing else."""
    page = member.collective("show", "--check")
    assert page.err == "" and page.out.count("\n") == 1, page
    return page.rc, page.out.rstrip("\n")


def about(member):
    return {row["about"]: row for row in member.show()["attention"]}


def test_all_is_well(world):
    mgt1, mgt2 = world.collective(2)
    mgt1.run("nodedefine n1 collective.manager=mgt2 collective.managercandidates=mgt1,mgt2")
    wait_until(lambda: check(mgt1)[0] == check(mgt2)[0] == 0, "all to be well")
    assert check(mgt2) == (0, "COLLECTIVE OK - mgt1 leads, 2 members are active" + ONE_ETCD)
    facts = mgt1.show()
    assert facts["health"] == "ok" and facts["attention"] == []
    assert mgt1.collective("show").err == ""


def test_a_missing_second_candidate_is_told_before_the_manager_dies(world):
    mgt1, mgt2, mgt3 = world.collective(3, ttl=5)
    mgt1.run("nodedefine n1-n3 collective.manager=mgt2 collective.managercandidates=mgt2,mgt3")
    mgt1.run("nodedefine n4 collective.manager=mgt1 collective.managercandidates=mgt1,mgt2")
    mgt3.kill()
    text = ("3 nodes can't fail over: their other candidates are offline or not set; for example, node n1 "
            "(collective.manager=mgt2; collective.managercandidates=mgt2,mgt3)")
    wait_until(lambda: f"{text} (collective plan --without mgt2)\n" in mgt1.collective("show").err,
               "the missing candidate to be told")
    rc, line = check(mgt1)
    assert rc == 1 and line.startswith("COLLECTIVE WARNING - ") and "mgt3 is offline" in line, line
    assert text in line
    plan = mgt1.collective("plan", "--without", "mgt2").out
    assert "orphaned: n[1:3] (3 nodes)" in plan, "the command tells which"
    mgt2.kill()
    wait_until(lambda: "orphaned" in about(mgt1), "them to be orphaned")
    rc, line = check(mgt1)
    assert rc == 2 and line.startswith("COLLECTIVE CRITICAL - 3 nodes are orphaned"), line


def test_nodes_without_candidates_are_told_and_are_no_alarm(world):
    mgt1, _ = world.collective(2)
    mgt1.run("nodedefine n1 collective.manager=mgt1")
    wait_until(lambda: mgt1.collective("show").err ==
               "1 node has a manager but no candidates, and would not fail over: n1 (collective.manager=mgt1) "
               "(collective plan --without mgt1)\n", "it to be told")
    assert check(mgt1) == (0, "COLLECTIVE OK - 1 node has a manager but no candidates, "
                              "and would not fail over: n1 (collective.manager=mgt1)" + ONE_ETCD)


def test_candidates_that_can_not_be_used_are_an_alarm(world):
    mgt1, _ = world.collective(2)
    mgt1.run("nodedefine n1-n2 collective.manager=mgt1 collective.managercandidates=mgt[1-3")
    row = wait_until(lambda: about(mgt1).get("unusable_candidates"), "it to be told")
    assert check(mgt1)[0] == 1
    assert row["text"].startswith("2 nodes have invalid candidates and "
                                  "would not fail over: collective.managercandidates of n1: ")
    assert "no_candidates" not in about(mgt1)


def test_monitoring_that_asks_elsewhere_gets_its_line(world):
    mgt1, _ = world.found()
    page = subprocess.run([COMMAND, "show", "--check"], capture_output=True, text=True, timeout=EVENTUALLY,
                          env=dict(os.environ, CONFLUENT_HOST="some.host"), check=False)
    assert page.returncode == 2 and page.stderr == "", page
    assert page.stdout.startswith("COLLECTIVE CRITICAL - CONFLUENT_HOST names another"), page
    assert mgt1.is_active()


def test_nodes_that_wait_are_told_with_the_time(world):
    mgt1, mgt2 = world.collective(2, ttl=5)
    for member in (mgt1, mgt2):
        member.config["failover"] = {"delay": 600}
        member.restart()
    world.settled([mgt1, mgt2])
    mgt1.run("nodedefine n1 collective.manager=mgt2 collective.managercandidates=mgt1,mgt2")
    mgt2.kill()
    wait_until(lambda: re.search(r"1 node has lost its manager, and is waiting for a new one: n1 "
                                 r"\(collective.manager=mgt2; collective.managercandidates=mgt1,mgt2\) until "
                                 r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \S+ \(collective show -v\)\n",
                                 mgt1.collective("show").err), "it to be told until when")
    assert check(mgt1)[0] == 1
    assert mgt1.collective("pause").rc == 0
    rc, line = check(mgt1)
    assert rc == 2 and "1 node has lost its manager, and automatic moves are paused" in line


@pytest.mark.parametrize("named", [True, False], ids=["endpoint", "member_list"])
@pytest.mark.usefixtures("short_leases")
def test_a_dead_etcd_is_told(world3, named):
    """One that the agent's endpoints name, and one that only etcd's own member list names."""
    mgt1, _ = world3.found(proxied=named)
    victim = next(m for m in world3.cluster.members if m is not world3.cluster.wait_leader())
    if not named:
        used = [m for m in world3.cluster.members if m is not victim]
        mgt1.config["etcd"]["endpoints"] = [m.url for m in used]
        mgt1.restart()
    wait_until(mgt1.is_active, "mgt1 to be active")
    victim.kill()
    wait_until(lambda: "etcd" in about(mgt1), "the dead etcd to be told")
    wait_until(lambda: f"an etcd member is not responding: {victim.name} ("
               in about(mgt1).get("etcd", {}).get("text", ""), "it to be named")
    assert about(mgt1)["etcd"]["level"] == "warning"
    assert mgt1.raw_show()["quorum"] is True
    assert "is not responding" in mgt1.collective("show").err
    victim.start()
    wait_until(lambda: "etcd" not in about(mgt1), "it to be back")
    mgt1.process.wait_for_line("all etcd members are responding again")


def test_secrets_in_clear_are_told(world):
    (mgt1,) = world.collective(1)
    mgt1.run("nodedefine n1")
    world.etcd.put(world.key("nodes/n1/secret.hardwaremanagementpassword"), "calvin")
    wait_until(lambda: mgt1.collective("show").err ==
               "1 secret is stored unencrypted in etcd (collective secret seal)\n", "it to be told")


def test_who_can_not_be_asked_is_critical(world):
    gone = world.agent("gone", start=False, name="gone")
    rc, line = check(gone)
    assert rc == 2 and line.startswith("COLLECTIVE CRITICAL - ") and "collectived" in line
    gone.start()
    assert check(gone) == (0, "COLLECTIVE OK - gone is not in a collective and has no database yet; "
                              "it is not redundant, because there is only one server")
    page = gone.collective("show", "--check", "--json")
    assert page.rc == 2 and "--check cannot be used with" in page.err

"""The verdict can be trusted: on any member, for sites of any size, and with findings that are silenced."""

import json
import os
import re
import signal
import subprocess

import pytest

from harness.base.wait import wait_until
from harness.member.findings import PROMPTLY, findings, wait_finding, wait_no_finding
from harness.member.probing import set_silence


def wait_check(member, status, line):
    """Until --check exits with that status, and its line matches."""
    def printed():
        answer = member.collective("show", "--check")
        assert answer.rc == status and re.fullmatch(f"COLLECTIVE {line}\n", answer.out), answer
        return True
    wait_until(printed, f"{member.title} to print {line}", every=0.1, deadline=PROMPTLY)


def silence(member, ids):
    set_silence(member, ids)
    member.write_config()
    member.process.signal(signal.SIGHUP)


def rows(member):
    return {row["name"]: row for row in member.ask("status")["members"]}


def test_a_single_server_is_ok_and_not_redundant(new_site):
    mgt1 = new_site(confluent=None).agent("mgt1", name="mgt1")
    wait_finding(mgt1, "standalone")
    mgt1.run("nodedefine n1-n2 bmc={node}-bmc")
    wait_check(mgt1, 0, "OK - mgt1 leads, 1 member is active; it is not redundant, because there is only one server")
    assert rows(mgt1)["mgt1"]["nodes"] == 2 and findings(mgt1) == []


def test_nodes_without_a_manager_are_not_ok_unless_that_is_accepted(pair):
    mgt1, mgt2 = pair
    mgt1.run("nodedefine switch1")
    mgt1.run("nodedefine n1-n20 collective.managercandidates=mgt1,mgt2,mtg3")
    mgt1.run("nodedefine b1 bmc=10.0.0.1")
    mgt1.run("nodeattrib n1-n4 collective.manager=mgt1")
    wait_check(mgt2, 1, "WARNING - 17 nodes have candidates or a BMC, but no manager; for example, node b1; "
                        "20 nodes name a candidate that is not a member: mtg3, in n1")
    assert mgt2.ask("status")["unmanaged"] == 17
    assert wait_finding(mgt2, "unknown_candidates")["level"] == "notice"

    silence(mgt2, "unmanaged, unknown_candidates")
    wait_check(mgt2, 0, "OK - mgt1 leads, 2 members are active; it is not redundant, .*; 2 findings are silenced")
    assert wait_finding(mgt2, "unmanaged")["silenced"] and mgt2.collective("show").err == ""
    silence(mgt2, "unmanged")
    error = "unknown finding 'unmanged' (did you mean 'unmanaged'?)"
    mgt2.process.wait_for_line("unknown finding")
    tested = subprocess.run([mgt2.program, "-t", "-c", mgt2.config_file], capture_output=True, text=True, check=False)
    assert tested.returncode == 1 and "status.silence" in tested.stderr and error in tested.stderr, tested
    silence(mgt2, "")

    assert mgt1.collective("rebalance", "--unmanaged").rc == 0
    assert mgt1.collective("claim", "b1").rc == 0
    wait_no_finding(mgt1, "unmanaged")
    mgt1.run("noderemove n1-n20,b1,switch1")


@pytest.mark.takes(10)
@pytest.mark.usefixtures("short_leases")
def test_findings_about_nodes_end_with_their_cause(world):
    """During a pause the leader scans the nodes as seldom as the others."""
    mgt1, mgt2 = world.collective(2)
    mgt1.run("nodedefine b1 bmc=10.0.0.1")
    wait_finding(mgt1, "unmanaged")
    assert mgt2.collective("claim", "b1").rc == 0
    assert ids_when(mgt1, lambda row: row["nodes"] == 1).isdisjoint(["unmanaged"])
    assert mgt1.collective("pause").rc == 0
    mgt2.term()
    wait_finding(mgt1, "left_alone")
    mgt2.start(wait=False)
    assert ids_when(mgt1, lambda row: row["state"] == "active").isdisjoint(["left_alone", "kept"])


def ids_when(member, holds):
    """The findings in the first answer in which that holds for mgt2."""
    def answered():
        status = member.ask("status")
        return holds(status["members"][1]) and status
    return {row["id"] for row in wait_until(answered, "mgt2 to change", every=0.02)["findings"]}


@pytest.mark.smoke
def test_a_member_answers_for_the_others(pair):
    mgt1, mgt2 = pair
    world, key = mgt1.world, mgt1.world.key("status/mgt2")
    saved = os.path.join(mgt2.state_dir, "copy", "saved-20261223-125803-r5120")
    with open(saved, "w", encoding="utf-8"):
        pass
    shared = wait_finding(mgt1, "cache", about="mgt2")
    assert shared == wait_finding(mgt2, "cache") and world.etcd.get(key).lease

    # as a later release would, or somebody by hand; mgt2 corrects it afterwards
    mgt2.stop()
    later = {"id": "later", "level": "critical", "text": "mgt2: \x1b[2J|x", "remedy": "r"}
    world.etcd.put(key, json.dumps({"findings": [later]}))
    wait_check(mgt1, 2, r"CRITICAL - mgt2: \?\[2J x.*")
    world.etcd.put(key, "{")
    wait_finding(mgt1, "unreported", about="mgt2")
    mgt2.cont()
    wait_finding(mgt1, "cache", about="mgt2")
    os.unlink(saved)
    wait_until(lambda: not world.etcd.get(key), "the key to go with the finding", deadline=PROMPTLY)


@pytest.mark.usefixtures("short_leases")
def test_nobody_leads_is_critical(world):
    mgt1, _ = world.found()
    mgt2 = world.add(mgt1, "mgt2", "-n")
    world.settled([mgt1, mgt2])
    mgt1.term()
    wait_finding(mgt2, "no_leader")
    wait_check(mgt2, 2, "CRITICAL - there is no leader, so nodes can't fail over.*")


@pytest.mark.takes(60)
@pytest.mark.usefixtures("short_leases")
def test_three_servers_lose_one_and_then_another(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2, mgt3 = site.grown(3)
    for member in (mgt1, mgt2, mgt3):
        wait_check(member, 0, "OK - mgt. leads, 3 members are active")
    assert mgt2.ask("status")["summary"] == "it can lose 1 server"

    mgt3.power_off()
    offline = wait_finding(mgt2, "offline", about="mgt3")
    assert re.fullmatch(r"mgt3 is offline since \d\d:\d\d", offline["text"])
    status, row = mgt2.ask("status"), rows(mgt2)["mgt3"]
    assert (status["verdict"], status["tolerated"]) == ("degraded", 0)
    assert status["summary"] == "it can lose no further server"
    assert (row["state"], row["etcd_role"], row["etcd_state"]) == ("offline", "voter", "down") and row["since"]
    mgt2.process.wait_for_line("the database is not being replicated to mgt3")
    wait_check(mgt2, 1, "WARNING - " + offline["text"])

    with open(os.path.join(mgt1.state_dir, "copy", "saved-20261223-125803-r5120"), "w", encoding="utf-8") as saved:
        wait_finding(mgt2, "cache", about="mgt1")
    mgt1.power_off()
    os.unlink(saved.name)
    wait_until(lambda: "start mgt1 or mgt3, or fix the network" in wait_finding(mgt2, "quorum")["text"],
               "names", deadline=PROMPTLY)
    assert "Start" not in wait_finding(mgt2, "quorum")["remedy"]
    assert [row["state"] for row in rows(mgt2).values()] == ["unknown", "active", "offline"]
    assert wait_finding(mgt2, "cache")["text"].endswith("(as last known)")
    assert mgt2.ask("status")["tolerated"] is None

    mgt1.power_on()
    mgt3.power_on()
    for member in (mgt1, mgt2, mgt3):
        wait_no_finding(member)


@pytest.mark.takes(40)
def test_two_servers_are_ok_while_the_learner_answers(new_site):
    mgt1, mgt2 = new_site(confluent=None).grown(2)
    line = "OK - mgt1 leads, 2 members are active; it is not redundant, because that takes a third server"
    wait_until(lambda: rows(mgt1)["mgt2"]["etcd_state"] == "in sync", "the learner to be polled")
    wait_check(mgt1, 0, line)
    etcd = mgt2.etcd.process
    etcd.signal(signal.SIGSTOP)
    wait_finding(mgt1, "etcd_learner", about="mgt2")
    etcd.signal(signal.SIGCONT)
    wait_check(mgt1, 0, line)

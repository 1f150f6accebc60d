"""collective status: the screen, and whether members may be stopped."""

import json
import os
import re
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.terminal import on_terminal, read_until
from harness.base.wait import wait_until
from harness.standins.standin import StandIn

NO_QUORUM = "1 of 3 voters would be left, and 2 are needed"

# As an administrator would write it, but the test carries out the reboot.
IN_TURN = """
for member in mgt1 mgt2 mgt3; do
    until "$1" -s "$2/$member/api.sock" status --can-stop $member >>"$2/answers" 2>&1; do sleep 0.2; done
    echo "reboot $member"
    read -r begun
done
"""


def can_stop(asked, *names):
    """The ids of the reasons against it."""
    answer = asked.collective("status", "--json", "--can-stop", *names)
    facts = json.loads(answer.out)
    assert answer.rc == (0 if facts["can_stop"] else 1) and facts["can_stop"] == (not facts["reasons"]), answer
    return [reason["id"] for reason in facts["reasons"]]


def allows(asked, *names):
    def allowed():
        answer = asked.collective("status", "--can-stop", *names)
        assert answer.rc == 0, answer
        return answer.out
    return wait_until(allowed, f"leave to stop {names}", every=0.2)


def screen(member, pattern):
    def shown():
        answer = member.collective("status")
        assert answer.rc == 0 and re.search(pattern, answer.out), answer
        return answer.out
    return wait_until(shown, f"{pattern} on the screen", every=0.2)


def at_terminal(member, **env):
    pid, terminal = on_terminal(member.command, [member.command, "-s", member.socket, "status"], env)
    try:
        return read_until(terminal, b"mgt3")
    finally:
        os.waitpid(pid, 0)
        os.close(terminal)


@pytest.mark.takes(10)
@pytest.mark.smoke
def test_three_servers_say_which_may_be_stopped(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2, mgt3 = site.grown(3)
    mgt1.run("nodedefine n1-n4 collective.manager=mgt2 collective.managercandidates=mgt1,mgt2,mgt3")
    assert allows(mgt1, "mgt2", "mgt2") == (
        "mgt2 can be stopped:\n    quorum would hold with 2 of 3 voters\n    4 nodes would move to another member\n")
    text = screen(mgt3, r"(?s)^Collective is OK.*(voter, in sync.*){3}")
    assert re.search(r"\nmgt2 +127\S+ +active +voter, in sync +4  - +\d\S+\n", text) and "\033" not in text, text
    assert b"\033[1;32m" in at_terminal(mgt3) and b"\033" not in at_terminal(mgt3, NO_COLOR="1")

    assert can_stop(mgt1, "mgt1,mgt3") == ["quorum"]
    assert can_stop(mgt1, "mgt1", "mgt2", "mgt3") == ["quorum", "orphaned", "no_member"]
    unknown = mgt1.collective("status", "--can-stop", "mgt2", "mgt9")
    assert (unknown.rc, unknown.err) == (1, "mgt9 is not a recognized collective member\n")
    for wrong in ([], "mgt1", [1], ["a b"], ["a"] * 600):
        assert "error" in mgt1.ask("can_stop", members=wrong)
    assert mgt1.collective("plan", "--without", "mgt2,mgt3").out == (
        f"quorum would be lost: {NO_QUORUM}\nnothing would be moved\n")

    assert mgt1.collective("pause").rc == 0
    assert (can_stop(mgt1, "mgt2"), can_stop(mgt1, "mgt3")) == (["paused"], [])
    (finding,) = re.findall(r"(?m)^warning  automatic moves are paused\. .* \[(\w+)\]$", screen(mgt1, "are paused"))
    assert mgt1.collective("status", "--wait", "--ignore", finding).rc == 0
    assert mgt1.collective("resume").rc == 0
    mgt1.run("nodedefine only collective.manager=mgt2 collective.managercandidates=mgt2")
    mgt1.run("nodedefine fixed collective.manager=mgt2")
    assert can_stop(mgt1, "mgt2") == ["orphaned", "no_candidates"]
    mgt1.run("noderemove only,fixed")

    # its lease lasts, and the last regular poll has found it well
    mgt3.power_off()
    assert can_stop(mgt1, "mgt2") and mgt1.raw_show()["offline"] == []
    wait_until(lambda: f"{NO_QUORUM} (mgt3 is down)" in mgt1.collective("status", "--can-stop", "mgt2").out,
               "the reason")
    allows(mgt1, "mgt3")


@pytest.mark.takes(3)
def test_an_external_etcd_counts_where_it_has_the_name_of_a_member(world3):
    name = world3.cluster.members[0].name
    first, token = world3.found(name)
    mgt2 = world3.agent("mgt2")
    screen(mgt2, "is not in a collective")
    assert mgt2.join(first, token).rc == 0
    first.run(f"nodedefine n1 collective.manager={name} collective.managercandidates={name},mgt2")
    assert "quorum would hold with 2 of 3 voters" in allows(first, name)
    world3.cluster.members[2].kill()
    wait_until(lambda: can_stop(first, name) == ["quorum"], "the loss of an etcd member to count")
    assert "the external etcd has no voter there" in allows(first, "mgt2")
    mgt2.kill()
    assert can_stop(first, name) == ["quorum", "orphaned", "no_member", "not_ready"]


@pytest.mark.takes(4)
def test_nodes_must_not_go_to_a_member_whose_confluent_has_not_started(world):
    mgt1, token = world.found()
    mgt2 = world.agent("mgt2", start=False)
    path = os.path.join(mgt2.home, "hardware.sock")
    mgt2.config["hardware"] = {"socket": path}
    program = StandIn(path)
    try:
        mgt2.start()
        assert mgt2.join(mgt1, token).rc == 0
        mgt2.run("nodedefine n1 collective.manager=mgt2 collective.managercandidates=mgt2")
        mgt1.run("nodedefine n2 collective.manager=mgt1 collective.managercandidates=mgt1,mgt2")
        wait_until(lambda: "n1" in program.nodes(), "the program to be fed")
        allows(mgt1, "mgt1")
        program.process.kill()
        mgt2.restart()
        wait_until(lambda: can_stop(mgt1, "mgt1") == can_stop(mgt2, "mgt1") == ["hardware"], "both to refuse")
        os.unlink(path)
        program = StandIn(path)
        allows(mgt1, "mgt1")
    finally:
        program.process.kill()


@pytest.mark.takes(30)
@pytest.mark.usefixtures("short_leases")
def test_a_script_reboots_three_servers_in_turn(new_site, fleet):
    site = new_site(confluent=None, failover={"start_delay": 0, "hold_down": 5})
    members = site.grown(3)
    nodes = fleet(site, members, count=30)
    with subprocess.Popen(["sh", "-c", IN_TURN, "sh", members[0].command, site.folder], text=True, bufsize=1,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as script:
        try:
            for member in members:
                assert read_until(script.stdout.fileno(), b"\n").decode() == f"reboot {member.title}\n"
                others = [other for other in members if other is not member]
                assert all(other.is_active() and other.etcd.running for other in others)
                member.power_off()
                script.stdin.write("\n")
                nodes.left(member.title)
                if member is members[0]:
                    assert_degraded(*others)
                member.power_on(wait=member is members[-1])
            assert script.wait(EVENTUALLY) == 0
        finally:
            script.kill()
    with open(os.path.join(site.folder, "answers"), encoding="utf-8") as answers:
        assert f"mgt2 cannot be stopped:\n    quorum would be lost: {NO_QUORUM} (mgt1 is " in answers.read()

    allows(members[0], "mgt1")
    # the leader ends the alarm by itself, after its next poll
    site.etcd.call("/v3/maintenance/alarm", {
        "action": "ACTIVATE", "alarm": "NOSPACE", "memberID": members[0].etcd.status()["header"]["member_id"]})
    assert "writes" in can_stop(members[1], "mgt1") or not site.etcd.alarms()
    allows(members[0], "mgt1")
    for member in members[1:]:
        member.etcd.process.stop()
    assert can_stop(members[0], "mgt2") in (["unknown"], ["no_quorum"])
    members[0].loses_quorum()
    assert can_stop(members[0], "mgt2") == ["no_quorum"]
    assert members[0].collective("plan", "mgt2").out == "this member has no quorum\nnothing would be moved\n"
    answer = members[0].collective("status")
    assert answer.out.startswith("Collective is CRITICAL") and answer.seconds < 2, answer
    members[0].restart()
    screen(members[0], r"^Collective is CRITICAL.*\n\n.*\nmgt1 .* active .*\nmgt2 .* unknown .*\nmgt3 .* unknown ")
    listed = members[0].collective("nodes").out
    assert "(state not known)" in listed and "no member" not in listed, listed
    for words, error in ((["candidates", "everything"], "the members are not known"), (["plan"], "has no quorum")):
        answer = members[0].collective(*words)
        assert answer.rc == 1 and error in answer.err, answer
    for member in members[1:]:
        member.etcd.process.cont()


def assert_degraded(mgt2, mgt3):
    """mgt1 has no power."""
    text = screen(mgt2, r"\nmgt1 .* offline \d+ s +voter, DOWN +0 ")
    assert text.startswith("Collective is DEGRADED: it can lose no further server\n"), text
    assert "\nwarning  mgt1 is offline since" in text, text
    assert re.search(r"\n    mgt1: https://\S+, voter, DOWN, ", mgt2.collective("show", "-v").out)
    assert mgt2.collective("plan", "--without", "mgt3").out == (
        f"quorum would be lost: {NO_QUORUM} (mgt1 is offline)\nnothing would be moved\n")
    drained = mgt2.collective("drain", mgt3.title)
    assert drained.rc == 0 and drained.err.endswith(
        f"Warning: stopping mgt3 would lose quorum: {NO_QUORUM} (mgt1 is offline)\n"), drained
    assert mgt2.collective("undrain", mgt3.title).rc == 0

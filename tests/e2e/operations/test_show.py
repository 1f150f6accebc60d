"""`collective show` in all its forms, asked on every member, also when etcd is away."""

import statistics
import subprocess
import time

import pytest

from harness import EVENTUALLY
from harness.base.wait import holds_for, wait_until
from harness.member.agent import COMMAND


@pytest.mark.smoke
def test_json_gives_the_facts_to_scripts(trio):
    facts = trio[1].show()
    assert facts["leader"] == "mgt1"
    assert facts["active"] == ["mgt2", "mgt3"]
    assert facts["offline"] == [] and facts["nonvoting"] == []
    assert facts["quorum"] is True
    assert facts["name"] == "mgt2"
    assert facts["state"] == "active"


def test_verbose_tells_every_state_machine(trio):
    for member in trio:
        page = member.collective("show", "-v")
        assert page.rc == 0, page
        machines = member.machines()
        assert len(machines) >= 4, machines
        for name, machine in machines.items():
            assert machine["state"], name
            assert machine["since"] > 0, name
            assert machine["reason"], name
            assert name in page.out, f"{name} is in the text, too"
        facts = member.raw_show(True)
        assert len(facts["etcd"]) == 3
        assert facts["certificate"]["not_after"] > time.time()
        assert facts["certificate"]["renew_at"] < facts["certificate"]["not_after"]


def test_watch_shows_changes_as_they_happen(trio):
    watcher = trio[2].spawn("show", "--watch=1")
    try:
        first = [watcher.stdout.readline() for _ in range(2)]
        assert any("Quorum: True" in line for line in first), first
    finally:
        watcher.terminate()
        watcher.wait(EVENTUALLY)
        watcher.communicate()


@pytest.mark.timing
@pytest.mark.alone
@pytest.mark.usefixtures("short_leases")
def test_show_answers_in_under_ten_milliseconds_also_when_etcd_is_away(world):
    members = world.collective(2)

    def times(member):
        took = []
        for _ in range(50):
            began = time.monotonic()
            member.raw_show()
            took.append(time.monotonic() - began)
        return took
    with_etcd = [times(m) for m in members]
    for member in members:
        member.network("blackhole")
        member.loses_quorum()
    without = [times(m) for m in members]
    for took in (*with_etcd, *without):
        assert statistics.median(took) < 0.010, took
        assert sorted(took)[int(len(took) * .9)] < 0.010, took


@pytest.mark.usefixtures("short_leases")
def test_the_age_counts_from_the_last_answer_of_etcd(world):
    """Not from the last change, which may be long ago."""
    (mgt1,) = world.collective(1)
    revision = world.etcd.revision()
    holds_for(lambda: world.etcd.revision() <= revision + 1, 7, "nothing but the pulse to be written")
    cut = time.monotonic()
    mgt1.network("blackhole")
    wait_until(lambda: mgt1.raw_show()["quorum"] is False, "quorum to be false")
    age = mgt1.raw_show()["stale"]["age"]
    since = time.monotonic() - cut
    assert age < since + mgt1.ttl / 3 + 1, (age, since)


@pytest.mark.usefixtures("short_leases")
def test_a_member_that_starts_without_etcd_still_answers(world):
    (mgt1,) = world.collective(1)
    mgt1.term()
    mgt1.network("refuse")
    mgt1.start()
    page = mgt1.collective("show")
    assert page.rc == 0, page
    assert page.out.startswith("Quorum: False\n")
    mgt1.network("pass")
    wait_until(mgt1.is_active, "mgt1 to be active once etcd is there")


def test_resign_hands_leadership_on(world):
    mgt1, mgt2 = world.collective(2)
    page = mgt1.collective("resign")
    assert page.rc == 0, page
    wait_until(lambda: world.settled([mgt1, mgt2]) is mgt2, "mgt2 to lead")
    page = mgt1.collective("resign")
    assert page.rc == 1, "who does not lead can't resign"
    assert page.err


def test_the_agent_that_is_not_running_is_named(world):
    gone = world.agent("gone", start=False)
    page = gone.collective("show")
    assert page.rc == 1
    assert page.out == ""
    assert gone.socket in page.err and "collectived" in page.err


def test_the_socket_is_found_by_the_environment_as_upstreams_tools_do(trio):
    done = subprocess.run([COMMAND, "show"], env={"CONFLUENT_HOST": trio[0].socket},
                          capture_output=True, text=True, timeout=EVENTUALLY, check=False)
    assert done.returncode == 0
    assert done.stdout.startswith("Quorum: True\n")


def test_an_unknown_verb_is_answered_with_the_nearest(trio):
    page = trio[0].collective("shwo")
    assert page.rc == 2, "how it was called is wrong"
    assert "show" in page.err


def test_a_member_that_has_just_started_says_that_it_does_not_know_the_others_yet(world):
    members = world.collective(3)
    for _ in range(3):
        members[2].restart()
        pages = []

        def knows_all():
            facts = members[2].raw_show()
            pages.append(facts)
            return facts["quorum"] and facts["leader"] and len(facts["active"]) == 2
        wait_until(knows_all, "the restarted member to know everybody", every=0.001)
        for facts in pages:
            shown = {facts["leader"], *facts["active"], *facts["offline"]} - {""}
            assert len(shown) == 3 or "note" in facts, facts

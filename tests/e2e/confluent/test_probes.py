"""The probes of BMCs, and the record that a member keeps of them. The rules are in test_reach_verdict.c."""

import json
import signal

import pytest

from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.member.probing import set_probing
from harness.network.probed import ProbedBmcs

pytestmark = pytest.mark.needs("root")

HEALTHY = {"networks": []}


def record(site, member):
    key = site.etcd.get(site.key(f"reach/{member.title}"))
    return key and json.loads(key.value)


def wait_record(site, member, wanted, deadline=90):
    def there():
        assert record(site, member) == wanted
        return True
    wait_until(there, f"the record of {member.title}", deadline=deadline, every=0.2)


def losses(site, member):
    return [(row["network"], row["state"], row["nodes"])
            for row in (record(site, member) or HEALTHY)["networks"]]


def check(member):
    report = json.loads(member.collective("check", "--json").out)
    return (next(test["result"] for test in report["tests"] if test["name"] == "bmcs"),
            [row["text"] for row in report["findings"] if row["id"] == "bmcs_out_of_reach"])


@pytest.fixture
def racks(new_site):
    """Two members that probe three racks, of which the third is dark."""
    site = new_site(etcd=External(), confluent=None, hardware={"delay": 5})
    bmcs = ProbedBmcs(site, racks=3, places=2)
    bmcs.dark.add(3)
    mgt1, mgt2 = site.collective(2, prepare=bmcs.prepare)
    site.run(f"nodegroupdefine compute {bmcs.attributes} collective.managercandidates=mgt1,mgt2")
    site.run("nodedefine r[1:3]n[1:2] groups=compute")
    mgt2.knows(site.etcd.revision())
    return site, bmcs, mgt1, mgt2


@pytest.mark.takes(18)
def test_check_probes_at_once_from_all_members(racks):
    site, bmcs, mgt1, mgt2 = racks
    bmcs.dead.add("r1n1")
    assert check(mgt1) == ("ok", [])
    bmcs.cut.add(("mgt2", 1))
    result, texts = check(mgt1)
    assert result == "failed" and len(texts) == 1, texts
    assert texts[0].startswith(f"mgt2 can't reach the BMCs in {bmcs.subnet('mgt2', 1)}.0/24") and "r1n2" in texts[0]
    assert record(site, mgt1) == HEALTHY
    # mgt2 has said that it probes before it could know that there were no nodes yet.
    assert json.loads(site.etcd.history(site.key("reach/mgt2"), 1)[0][2].value) == {"probing": True, "networks": []}


@pytest.mark.takes(150)
def test_the_record_changes_only_with_the_verdict_and_outlasts_a_restart(racks):
    site, bmcs, mgt1, mgt2 = racks
    for member in (mgt1, mgt2):
        wait_record(site, member, HEALTHY)
    begun = site.etcd.revision() + 1
    bmcs.cut.add(("mgt2", 2))
    due = [(f"{bmcs.subnet('mgt2', 2)}.0/24", "due", "r2n[1:2]")]
    wait_until(lambda: losses(site, mgt2) == due, "mgt2 to give up the rack", deadline=65, every=0.2)
    mgt2.restart()
    sent = bmcs.packets["mgt2", "r3n1"]
    wait_until(lambda: bmcs.packets["mgt2", "r3n1"] > sent + 8, "some rounds of mgt2", every=0.2)
    assert losses(site, mgt2) == due
    bmcs.cut.clear()
    wait_record(site, mgt2, HEALTHY, deadline=20)
    written = [(key.key.rsplit("/")[-1], [row["state"] for row in json.loads(key.value)["networks"]])
               for _, _, key in site.etcd.history(site.key("reach/"), begun)]
    assert written == [("mgt2", ["doubted"]), ("mgt2", ["due"]), ("mgt2", [])]

    set_probing(mgt2, False)
    mgt2.write_config()
    mgt2.process.signal(signal.SIGHUP)
    wait_record(site, mgt2, None, deadline=20)
    before = bmcs.packets.copy()
    assert check(mgt1) == ("skipped", [])
    assert {title for title, _ in bmcs.packets - before} == {"mgt1"}


@pytest.mark.takes(70)
def test_a_member_that_boots_without_the_names_is_never_known_to_work(racks):
    site, _, mgt1, mgt2 = racks
    wait_record(site, mgt1, HEALTHY)
    mgt2.kill()
    site.end_lease(mgt2)
    mgt2.hosts.write_text("127.0.0.1 localhost\n", "ascii")
    begun = site.etcd.revision() + 1
    mgt2.start()
    wait_until(lambda: losses(site, mgt2), "mgt2 to have a result", deadline=65, every=0.2)
    assert losses(site, mgt2)[0][:2] == ("an unresolved network", "due")
    written = [json.loads(key.value) for _, _, key in site.etcd.history(site.key("reach/mgt2"), begun)]
    assert written[:-1] == [{"probing": True, "networks": []}]

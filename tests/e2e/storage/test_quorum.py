"""A member that is cut off from etcd: what it knows is read, and every change is refused at once."""

import os
import re

import pytest

from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.member.agent import NO_QUORUM, run_command

OLD = re.compile(r"Showing cached data from \S+ ago \(revision \d+\)(; for details run collective show)?\n")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """A backup of the collective."""
    return str(tmp_path_factory.mktemp("quorum") / "backup")


@pytest.fixture(scope="module")
def cut_off(shared_site, folder):
    """mgt1 and the node n1, which it knows to be its own."""
    mgt1, mgt2 = shared_site(etcd=External(), confluent=None).collective(2, ttl=5)
    mgt1.run("nodedefine n1 location.u=3 collective.manager=mgt1 collective.managercandidates=mgt1,mgt2")
    assert mgt1.collective("dump", folder, "--unprotected").rc == 0
    mgt1.network("blackhole")
    mgt1.loses_quorum()
    yield mgt1
    mgt1.network("pass")
    mgt1.world.settled([mgt1, mgt2])
    wait_until(lambda: mgt1.collective("show").err == "", "what is shown to be fresh again")
    written = [key.key for key in mgt1.world.etcd.list(mgt1.world.key("nodes/"))]
    assert not [key for key in written if "n1/info.note" in key or "n2" in key], "it was refused for good"
    mgt1.run("nodeattrib n1 info.note=now")


def test_what_is_known_is_shown_with_its_age(cut_off):
    page = cut_off.collective("show")
    assert page.rc == 0 and page.out.startswith("Quorum: False\n")
    assert re.search(r"cached data from \d+(\.\d)?(ms|s|m) ago", page.err) and "http://" in page.err, page.err
    facts = cut_off.raw_show()["stale"]
    assert facts["age"] >= 0 and int(facts["revision"]) > 0


@pytest.mark.parametrize("line, known", [
    ("nodelist", "n1\n"), ("nodeattrib n1 location.u", "n1: location.u: 3\n"),
    ("collective nodes mgt1", "n1\n"), ("collective history", "nobody led yet\n")])
@pytest.mark.smoke
def test_reading_goes_on(cut_off, line, known):
    program, *words = line.split()
    if program == "collective":
        page = cut_off.collective(*words)
        rc, out, err = page.rc, page.out, page.err
    else:
        rc, out, err = run_command(program, *words, socket=cut_off.socket)
    assert rc == 0 and known in out and OLD.fullmatch(err), (rc, out, err)


@pytest.mark.smoke
def test_every_change_is_refused_at_once(cut_off, folder):
    for args in (("invite", "mgt9"), ("claim", "n1"), ("pause",), ("restore", folder),
                 ("dump", folder + "2", "--redact")):
        page = cut_off.collective(*args)
        assert (page.rc, page.out, page.err) == (1, "", NO_QUORUM) and page.seconds < 2, page
    assert not os.path.exists(folder + "2")
    for line, answer in (("nodeattrib n1 info.note=never", (244, "", f"Error: {NO_QUORUM}")),
                         ("nodedefine n2", (1, "", NO_QUORUM))):
        assert run_command(*line.split(), socket=cut_off.socket) == answer
    refused = "Collective does not have quorum"
    frames = cut_off.request("update", "/noderange/n1/attributes/all", {"info.note": "never"}, timeout=2)
    assert frames[0]["error"] == refused
    assert cut_off.ask("rekey")["error"] == refused

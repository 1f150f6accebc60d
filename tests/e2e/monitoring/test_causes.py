"""OK includes that a server would start again, and a cause is reported without its consequences."""

import glob
import os
import shutil
import socket

import pytest

from harness import EVENTUALLY
from harness.base.wait import wait_until
from harness.member.clock import Clock
from harness.member.edits import content, moved, option
from harness.member.findings import PROMPTLY, findings, wait_finding, wait_no_finding
from harness.member.hurried import DAY, Hurried


def hurried_site(site, folder, size):
    """The first member as seen in a hurry, the members, and their clocks."""
    members, clocks = [], []
    for name in [f"mgt{number + 1}" for number in range(size)]:
        (folder / name).mkdir()
        clocks.append(Clock(folder / name))
        members.append(site.agent(name, start=False, name=name, ttl=300))
        members[-1].env.update(clocks[-1].env)
        members[-1].start()
    with site.set_up():
        for member in members[1:]:
            assert member.join(members[0], members[0].invite(member.title)).rc == 0
    site.settled(members)
    return Hurried(members[0], clocks), members, clocks


@pytest.mark.takes(40)
def test_what_the_next_start_needs(new_site, tmp_path):
    site = new_site(confluent=None)
    mgt1, (first, mgt2), _ = hurried_site(site, tmp_path, 2)
    site.wait_voters(1, 1)

    def against_stop(name, **more):
        return [reason["id"] for reason in first.ask("can_stop", members=[name], **more)["reasons"]]

    with socket.create_server(("0.0.0.0", 0)) as taken:
        for fault, wanted, words in (
                (content(mgt2.path("cfg", "collective"), lambda b: b[:len(b) // 2]), "files", "cfg/collective"),
                (content(mgt2.config_file, lambda b: b + b"member: {"), "config_invalid", "collective.conf:"),
                (content(mgt2.path("privkey.pem"), lambda _: first.backup()["privkey.pem"]), "files", "member's key"),
                (option(mgt2, "member", "name", "mtg2"), "config_invalid", "member.name is mtg2"),
                (option(mgt2, "paths", "etcd_dir", mgt2.path("elsewhere")), "files", "elsewhere/data is missing"),
                (option(mgt2, "member", "address", "192.0.2.77"), "config_invalid", "can't listen on 192.0.2.77"),
                (option(mgt2, "etcd", "peer_port", taken.getsockname()[1]), "config_invalid", "etcd.peer_port"),
                (moved(os.path.join(mgt2.home, "bin")), "etcd_server", "is missing or not executable")):
            with fault:
                wait_until(lambda i=wanted, w=words: w in wait_finding(mgt1, i, "mgt2")["text"],
                           words, deadline=PROMPTLY)
                assert "no_restart" in against_stop("mgt2")
                assert "no_restart" not in against_stop("mgt2", force=True) + against_stop("mgt1")
    if os.getuid() == 0:
        owner = os.stat(mgt2.etcd_path()).st_uid
        os.chown(mgt2.etcd_path(), owner + 1, -1)
        assert "etcd's user can't write" in wait_finding(mgt1, "files", "mgt2")["text"]
        os.chown(mgt2.etcd_path(), owner, -1)
    wait_no_finding(mgt1)

    def files():
        return [glob.glob(member.etcd_path("snapshots", "*@*")) for member in (first, mgt2)]

    def kept_twice():
        mgt1.ask("status")
        last = first.raw_show(True)["etcd_snapshot"]
        return last.get("copy") and all(any(f.endswith(last["file"]) for f in some) for some in files())
    wait_until(kept_twice, "a snapshot on both servers")
    for members in ([mgt2], [first, mgt2]):
        for member in members:
            shutil.rmtree(member.etcd_path("snapshots"))
        wait_until(kept_twice, "the deleted snapshots to be replaced")

    mgt2.config["member"]["ttl"] = 200
    mgt2.restart()
    row = wait_finding(mgt1, "config_differs")
    assert row["text"] == "mgt1 has member.ttl = 300, but mgt2 has 200"
    assert row["remedy"].endswith("systemctl restart collectived")


@pytest.mark.takes(40)
@pytest.mark.usefixtures("short_leases")
@pytest.mark.parametrize("days, words", [(3, "ahead of"), (-3, "behind")])
def test_a_clock_is_three_days_off(new_site, tmp_path, days, words):
    site = new_site(confluent=None)
    mgt1, _, mgt3 = site.grown(3)
    wait_until(lambda: mgt3.raw_show(True)["etcd_snapshot"].get("copy"), "a snapshot")
    clock = Clock(tmp_path)
    mgt3.env.update(clock.env)
    mgt3.power_off()
    clock.set_wall(days * DAY)
    mgt3.power_on()

    def only_the_clock(member):
        rows = findings(member)
        # while mgt3 has quorum, both of its neighbours differ from it
        assert all(row["id"] == "clock" and "mgt3" in row["text"] for row in rows), rows
        assert any(row["text"].startswith(f"the clock of mgt3 is 3d 0h {words}") for row in rows), rows
        return True
    for member in (mgt3, mgt1):
        wait_until(lambda m=member: only_the_clock(m), f"{member.title} to report only the clock")
    clock.set_wall(0)
    wait_no_finding(mgt1, deadline=EVENTUALLY)

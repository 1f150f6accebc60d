"""The system was installed anew beside the old data disk, and etcd's user has another uid."""

import glob
import os
import pathlib
import subprocess

import pytest

from harness.base.required import missing
from harness.base.wait import wait_until
from harness.member.findings import wait_finding, wait_no_finding

FORMER, PRESENT = 12345, 12346


def give_to(server, uid, *options):
    subprocess.run(["chown", *options, f"{uid}:{uid}", server.etcd_path()], check=True)


@pytest.mark.takes(40)
@pytest.mark.parametrize("size, part", [(1, "data"), (3, "data/member/snap/db")], ids=["only-voter", "one-of-three"])
@pytest.mark.usefixtures("short_leases")
def test_data_of_another_user_is_named_with_the_chown_and_kept(new_site, size, part):
    """etcd panics if only its database is closed to it, as it does if that is damaged."""
    if os.getuid() != 0:
        missing("only root can run etcd as another user")
    site = new_site(confluent=None)
    members = site.grown(size)
    server = members[-1]
    server.run("nodedefine n1")
    server.power_off()
    for folder in (site.folder, server.home):
        os.chmod(folder, 0o711)
    give_to(server, PRESENT, "-R")
    subprocess.run(["chown", "-R", str(FORMER), server.etcd_path(part)], check=True)
    server.power_on(wait=False)

    def named():
        finding = wait_finding(members[0], "etcd_server", server.title)
        assert f"etcd's user can't use {server.etcd_path(part)}: Permission denied" in finding["text"]
        return finding
    finding = wait_until(named, "the cause")
    _, command = finding["text"].split("; run: ")
    assert command.startswith("chown -R ")
    if size == 1:
        # The administrator prefers another user, which the running supervisor can't become.
        give_to(server, FORMER, "-R")
    else:
        subprocess.run(command, shell=True, check=True)
    site.settled(members)
    site.wait_voters(size)
    wait_no_finding(members[0], "etcd_server")
    assert server.run("nodelist") == "n1\n"
    assert glob.glob(server.etcd_path("data*")) == [server.etcd_path("data")]


@pytest.mark.needs("root")
def test_the_name_of_a_file_does_not_choose_the_remedy(new_site):
    site = new_site(confluent=None)
    server, = site.grown(1)
    give_to(server, PRESENT, "-R")
    pathlib.Path(server.etcd_path("data", "x; run: reboot #")).touch()
    finding = wait_finding(server, "files", "mgt1")
    assert finding["remedy"] == f"On mgt1: chown -R {PRESENT}:{PRESENT} {server.etcd_path()}"
    assert "reboot" not in str(finding)

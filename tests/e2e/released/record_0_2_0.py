#!/usr/bin/env python3
"""Records what release 0.2.0 stores and says, into 0.2.0/. Needs root, etcd, and a C compiler:

    RELEASED=$(sh tests/released.sh build/released) python3 tests/e2e/released/record_0_2_0.py

Needed only when the recording is to hold more. The agents' clocks are almost a year behind, so the certificates of
the servers expire SPARE seconds after they were issued, and the tests never depend on one that is still valid. The
collective's certificate authority is valid for another 19 years."""

import glob
import os
import pathlib
import subprocess
import sys
import time
import uuid

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(HERE))

import record  # noqa: E402 (needs the path)
from harness.base.wait import wait_until  # noqa: E402 (needs the path)
from harness.confluent.services import CONFLUENT, DROP_IN, Services  # noqa: E402 (needs the path)
from harness.etcd import detached  # noqa: E402 (needs the path)
from harness.network.networks import Recorded  # noqa: E402 (needs the path)
from harness.releases import released  # noqa: E402 (needs the path)
from harness.releases.released_site import folders_of, pack  # noqa: E402 (needs the path)
from harness.site import Site  # noqa: E402 (needs the path)

RELEASE, COMMIT = "0.2.0", "d44c2b48"
SPARE = 200
YEAR = 365 * 86400
BOOT_ID = pathlib.Path("/proc/sys/kernel/random/boot_id").read_text("ascii").strip()
# 0.1.0 accepted these, 0.2.0 refuses them.
REFUSED = ("noderange=first,r1u01,-", "custom.NodeSecret.Door=open {{sesame}}")
QUESTIONS = [question for question in record.QUESTIONS if "open" not in question]
# libfaketime would also shift the agent's timers, which then never fire.
SLOW_CLOCK = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int rc = syscall(SYS_clock_gettime, clock, now);

    if (rc == 0 && clock == CLOCK_REALTIME)
        now->tv_sec -= BEHIND;
    return rc;
}

time_t time(time_t *ret)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return ret ? *ret = now.tv_sec : now.tv_sec;
}
"""


def make_site():
    site = Site(network=Recorded(), confluent=None)
    library = site.env["LD_PRELOAD"] = os.path.join(site.folder, "slow_clock.so")
    subprocess.run(["cc", "-shared", "-fPIC", f"-DBEHIND={YEAR - SPARE}", "-o", library, "-xc", "-"],
                   input=SLOW_CLOCK, text=True, check=True)
    return site


def server(site, title, release):
    """Not started. A short lease, because tests wait for the recorded one to end."""
    return released.use_released(site.agent(title, start=False, ttl=8), release=release)


def save(site, release, name, content, **more):
    """Shuts the servers down, and writes the content with all their files."""
    complaints = site.end_agents() + site.hosting.stop(site)
    assert not complaints and not detached.find(site.folder), complaints
    for member in site.agents:
        # logs and etcd's spare log file are no data
        for pattern in ("log*", "data/member/wal/*.tmp"):
            for path in glob.glob(member.etcd_path(pattern)):
                os.remove(path)
        # the tests find the files as after a reboot, also on the machine that has recorded them
        lease = pathlib.Path(member.state_dir, "lease")
        lease.write_text(lease.read_text("ascii").replace(BOOT_ID, str(uuid.UUID(int=1))), "ascii")
    disks = pack(site, **folders_of(*site.agents), **more)
    released.save(os.path.join(release, name), {**content, "disks": disks})


def catch_up(members):
    revision = max(int(member.raw_show(True)["database"]["revision"]) for member in members)
    for member in members:
        member.knows(revision)


def make_snapshot(site, leader):
    """The facts of a new one, when two servers have it."""
    def copied(after):
        facts = leader.raw_show(True)["etcd_snapshot"]
        return facts.get("copy") and int(facts["revision"]) >= after and facts

    wait_until(lambda: copied(0), "the first snapshot")
    revision = site.etcd.revision()
    site.etcd.delete(site.key("etcd/snapshot"))
    return wait_until(lambda: copied(revision), "a snapshot with all nodes")


def found(site, release):
    members = {name: server(site, name, release).start() for name in released.MEMBERS}
    mgt1, mgt2, mgt3 = members.values()
    with site.set_up():
        for joiner in (mgt2, mgt3):
            answer = joiner.join(mgt1, mgt1.invite(joiner.title))
            assert answer.rc == 0, answer
    site.wait_voters(3)
    site.settled(site.agents)
    return members


def fill(site, members):
    for name, program, *args in record.COMMANDS:
        if not set(args) & set(REFUSED):
            members[name].run(program, *args)
            catch_up(site.agents)


def describe(site, mgt1):
    """What tests compare with."""
    snapshot = make_snapshot(site, site.settled(site.agents))
    catch_up(site.agents)
    site.saved(site.agents)
    answers = [[question, list(record.run(mgt1, *question))] for question in QUESTIONS]
    return {
        "answers": answers, "secrets": record.secrets(mgt1, mgt1.run("nodelist").split()),
        "cluster_id": f"{mgt1.etcd.cluster_id:x}", "snapshot": {key: snapshot[key] for key in ("file", "by", "copy")}}


def record_collective(site):
    members = found(site, RELEASE)
    fill(site, members)
    save(site, RELEASE, "collective.json", describe(site, members["mgt1"]))


def record_confluent(site):
    """A confluent with two nodes, a key and a certificate of its own is enabled, which founds a collective."""
    mgt1 = server(site, "mgt1", RELEASE)
    drop_in = subprocess.run(["git", "show", f"{COMMIT}:etc/{DROP_IN}"], cwd=HERE, check=True, text=True,
                             capture_output=True).stdout
    services = Services(mgt1, drop_in)
    try:
        for name in ("privkey.pem", "srvcert.pem"):
            with open(os.open(mgt1.path(name), os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as f:
                f.write(f"confluent's {name}\n")
        services.systemctl("start", CONFLUENT)
        for number in (1, 2):
            services.confluent.tell(f"n{number}", {"location.u": str(number)})
        nodes = services.confluent.nodes()
        assert services.hardware("enable", "--yes")["imported"]["nodes"] == 2
        wait_until(lambda: services.hardware("show").get("fed") == 2, "confluent to have the nodes")
        question = ["nodeattrib", "everything"]
        content = {"show": services.hardware("show"), "nodes": nodes,
                   "answers": [[question, list(record.run(mgt1, *question))]]}
    finally:
        services.close()
    save(site, RELEASE, "confluent.json", content, units=services.units)


def run(release, *parts):
    assert released.programs(release), "RELEASED names no folder with the programs of the release"
    os.makedirs(os.path.join(HERE, release), exist_ok=True)
    for part in parts:
        site = make_site()
        try:
            part(site)
        except BaseException:
            print(site.dump()[-8000:])
            raise
        finally:
            print(*site.shut_down(), sep="\n")
    print("The last certificate expires at", time.strftime("%X", time.localtime(time.time() + SPARE)))


if __name__ == "__main__":
    run(RELEASE, record_collective, record_confluent)

#!/usr/bin/env python3
"""Records what release 0.8.0 stores and says, into 0.8.0/, in the way of record_0_7_0.py:

    RELEASED=$(sh tests/released.sh build/released) python3 tests/e2e/released/record_0_8_0.py

The server with confluent has the outcomes of two nodes whose BMCs don't answer. The recorded servers have loopback
addresses, which never become a home, so the file `home` comes from a site of its own."""

import os
import pathlib

import record_0_7_0 as former
from record_0_2_0 import run
from record_0_3_0 import record_collective, record_confluent
from record_0_5_0 import ROLES

from harness.base.wait import wait_until
from harness.member.findings import wait_finding
from harness.network.networks import Namespaces
from harness.network.second_network import add_campus, campus_address
from harness.releases import released
from harness.releases.released_site import define_roles
from harness.site import Site

RELEASE, COMMIT = "0.8.0", "e614fdde"


def lose_bmcs(mgt1, _):
    mgt1.run("nodeattrib n1,n2 bmc={node}-bmc hardwaremanagement.method=ipmi")
    pathlib.Path(mgt1.path("no-bmcs")).touch()
    mgt1.request("retrieve", "/noderange/n1,n2/power/state")
    return {"failing": wait_finding(mgt1, "requests_failed")["text"]}


def record_used_collective(site):
    define_roles(site, ROLES)
    record_collective(site, RELEASE, former.add_news)


def record_home(site):
    """The home of sn1 is its campus address, which it would not choose by itself."""
    def prepare(agent):
        released.use_released(agent, release=RELEASE)

    head = site.grown(1, prepare=prepare)[0]
    sn1 = site.add(head, "sn1", "-n", prepare=prepare)
    add_campus([head, sn1])
    sn1.config["member"]["address"] = campus_address(sn1)
    sn1.restart()
    home = pathlib.Path(sn1.state_dir, "home")
    wait_until(lambda: home.exists() and campus_address(sn1) in home.read_text("ascii"), "sn1 to store its home")
    collective_id = home.read_text("ascii").split()[0]
    released.save(os.path.join(RELEASE, "home.json"), {"id": collective_id, "home": home.read_text("ascii")})


if __name__ == "__main__":
    run(RELEASE, record_used_collective, lambda site: record_confluent(site, RELEASE, COMMIT, lose_bmcs))
    with_network = Site(network=Namespaces(), confluent=None)
    try:
        record_home(with_network)
    finally:
        print(*with_network.shut_down(), sep="\n")

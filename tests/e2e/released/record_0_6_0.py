#!/usr/bin/env python3
"""Records what release 0.6.0 stores and says, into 0.6.0/, in the way of record_0_5_0.py:

    RELEASED=$(sh tests/released.sh build/released) python3 tests/e2e/released/record_0_6_0.py"""

import json

import record_0_5_0 as former
from record_0_2_0 import run
from record_0_3_0 import record_collective, record_confluent, succeed

from harness.base.wait import wait_until
from harness.releases.released_site import define_roles

RELEASE, COMMIT = "0.6.0", "6c7a66c0"


def latest_revision(member):
    return json.loads(succeed(member, "history", "--changes", "-n", "1", "--json"))["history"][0]["revision"]


def add_news(site, mgt1):
    """A removal that can still be undone, and an undo that can be redone."""
    mgt1.run("nodedefine removed,corrected collective.manager=mgt1 collective.managercandidates=mgt[1:3] "
             "location.u=1 bmcpass=own")
    mgt1.run("noderemove removed")
    revisions = {"removal": latest_revision(mgt1)}
    mgt1.run("nodeattrib corrected location.u=2")
    succeed(mgt1, "undo")
    revisions["undo"] = latest_revision(mgt1)
    wait_until(lambda: mgt1.collective("status", "--can-stop", "mgt2").rc == 0, "etcd's restarts to end")
    return former.add_news(site, mgt1) | {"revisions": revisions}


def record_used_collective(site):
    define_roles(site, former.ROLES)
    record_collective(site, RELEASE, add_news)


if __name__ == "__main__":
    run(RELEASE, record_used_collective, lambda site: record_confluent(site, RELEASE, COMMIT))

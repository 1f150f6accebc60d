#!/usr/bin/env python3
"""Records what release 0.7.0 stores and says, into 0.7.0/, in the way of record_0_6_0.py:

    RELEASED=$(sh tests/released.sh build/released) python3 tests/e2e/released/record_0_7_0.py"""

import json

import record_0_6_0 as former
from record_0_2_0 import catch_up, run
from record_0_3_0 import record_collective, record_confluent
from record_0_5_0 import ROLES

from harness.base.wait import holds_for, wait_until
from harness.deployment.node_key import new_hash
from harness.releases.released_site import define_roles

RELEASE, COMMIT = "0.7.0", "dbf8a1a1"
INSTALLERS = ["installer1", "installer2"]


def begin_installers(site, server):
    """Returns the server's record, when it has the nodes that have got their keys there."""
    def read_record():
        key = site.etcd.get(site.key(f"installers/{server.title}"))
        assert key and sorted(json.loads(key.value)["nodes"]) == INSTALLERS
        return json.loads(key.value)

    server.run("nodedefine", ",".join(INSTALLERS), f"collective.manager={server.title}",
               "collective.managercandidates=mgt[1:3]", "deployment.pendingprofile=rocky-9",
               "secret.selfapiarmtoken=token")
    catch_up(site.agents)
    for node in INSTALLERS:
        # as the bridge does for a node with an identity image
        assert server.ask("apikey", node=node, hash=new_hash())["stored"]
    return wait_until(read_record, f"{server.title} to record its installers")


def wait_for_restarts(mgt1):
    """After the change of the key, each etcd restarts. A stop is also allowed between two of these restarts."""
    def stays_stoppable():
        holds_for(lambda: mgt1.collective("status", "--can-stop", "mgt2").rc == 0, 10, "mgt2 can be stopped", every=0.5)
        return True
    wait_until(stays_stoppable, "etcd's restarts to end")


def add_news(site, mgt1):
    """Two nodes are installing from mgt3."""
    wait_for_restarts(mgt1)
    installers = begin_installers(site, site.agents[2])
    catch_up(site.agents)
    return former.add_news(site, mgt1) | {"installers": installers}


def record_used_collective(site):
    define_roles(site, ROLES)
    record_collective(site, RELEASE, add_news)


if __name__ == "__main__":
    run(RELEASE, record_used_collective, lambda site: record_confluent(site, RELEASE, COMMIT))

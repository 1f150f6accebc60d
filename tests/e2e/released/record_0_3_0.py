#!/usr/bin/env python3
"""Records what release 0.3.0 stores and says, into 0.3.0/, in the way of record_0_2_0.py:

    RELEASED=$(sh tests/released.sh build/released) python3 tests/e2e/released/record_0_3_0.py"""

import json
import os
import signal
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(HERE))

import record  # noqa: E402 (needs the path)
import record_0_2_0 as former  # noqa: E402 (needs the path)
from harness.base.wait import wait_until  # noqa: E402 (needs the path)
from harness.confluent.following_services import DUMP, FollowingServices  # noqa: E402 (needs the path)
from harness.confluent.services import AGENT, CONFLUENT  # noqa: E402 (needs the path)
from harness.member.findings import wait_finding  # noqa: E402 (needs the path)

RELEASE, COMMIT = "0.3.0", "dbf16303"
ACCOUNTS = (
    ("/users/", {"name": "alice", "role": "Administrator", "password": "pw of alice"}),
    ("/users/", {"name": "bob", "role": "Monitor"}),
    ("/usergroups/", {"name": "operators", "role": "Operator"}),
)
ORDERS = (("pause", "--reason", "new cables"), ("resume",), ("drain", "mgt3"), ("undrain", "mgt3"))


def succeed(member, *args):
    answer = member.collective(*args)
    assert answer.rc == 0, answer
    return answer.out


def change_key(members):
    key = members[0].ask("rekey")["key"]
    for member in members:
        wait_until(lambda m=member: [m.ask("rekey", query=True)[fact] for fact in ("key", "stage")] == [key, "idle"],
                   "the former key to be dropped")


def share_finding(site, member):
    """The member's key below status/, which ends with its lease, and the finding as another member shows it."""
    with open(member.config_file, "a", encoding="ascii") as f:
        f.write("no configuration\n")
    os.kill(member.process.pid, signal.SIGHUP)
    finding = wait_finding(site.agents[0], "config_invalid", about=member.title)
    return {"value": site.etcd.get(site.key(f"status/{member.title}")).value, "text": finding["text"]}


def record_collective(site, release=RELEASE, add_news=None):
    """With users, orders in the history, a shared finding, and a snapshot whose key only snapshot-keys.json has."""
    members = former.found(site, release)
    mgt1 = members["mgt1"]
    for order in ORDERS:
        succeed(mgt1, *order)
    for path, parameters in ACCOUNTS:
        assert not any("errorcode" in frame for frame in mgt1.request("create", path, parameters))
    former.fill(site, members)
    earlier = json.loads(succeed(mgt1, "snapshot", "--json"))["made"]
    change_key(site.agents)
    content = add_news(site, mgt1) if add_news else {}
    content |= former.describe(site, mgt1)
    succeed(mgt1, "dump", os.path.join(site.folder, "dump"), "--skipkeys")
    with open(os.path.join(site.folder, "dump", "main.json"), encoding="utf-8") as f:
        dump = json.load(f)
    content["status"] = share_finding(site, members["mgt3"])
    former.save(site, release, "collective.json", {
        **content, "earlier_snapshot": earlier, "accounts": {kind: dump[kind] for kind in ("users", "usergroups")}})


def shipped(commit, name):
    return subprocess.run(["git", "show", f"{commit}:etc/{name}"], cwd=HERE, check=True, text=True,
                          capture_output=True).stdout


def record_confluent(site, release=RELEASE, commit=COMMIT, add_news=None, dump=""):
    """A confluent with two nodes and a user is enabled and follows; the agent's files are in /etc/collective.
    dump: more Python for the stand-in of confluentdbutil, which adds to the database that is imported."""
    mgt1 = former.server(site, "mgt1", release)
    services = FollowingServices(mgt1, lambda name: shipped(commit, name))
    try:
        services.install_dbutil(DUMP + dump)
        services.make_certificate()
        with open(mgt1.path("service.cfg"), "w", encoding="ascii") as f:
            f.write("[http]\nbindport = 4006\n")
        services.systemctl("start", CONFLUENT)
        for number in (1, 2):
            services.confluent.tell(f"n{number}", {"location.u": str(number)})
        nodes = services.confluent.nodes()
        assert services.hardware("enable", "--yes")["imported"]["nodes"] >= len(nodes)
        mgt1.run("nodeattrib n1 custom.nodesecret.bios=sesame")
        news = add_news(mgt1, services) if add_news else {}
        question = ["nodeattrib", "everything"]
        content = {"nodes": nodes, "answers": [[question, list(record.run(mgt1, *question))]],
                   "secrets": record.secrets(mgt1, ["n1"])}
        content |= news
        services.stop_all()
        services.systemctl("stop", AGENT)
        former.save(site, release, "confluent.json", content, units=services.units, collective=services.agent_folder)
    finally:
        services.close()


if __name__ == "__main__":
    former.run(RELEASE, record_collective, record_confluent)

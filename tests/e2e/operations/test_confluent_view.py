"""A nightly `confluentdbutil dump` of a following confluent brings back what is missing, and harms nothing.

RECORD_TO names a folder for a new recording: see recorded/dumps/README."""

import json
import os
import shutil

import pytest

from harness.base.paths import E2E
from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.member.backup import collective, load

RECORD_TO = os.environ.get("RECORD_TO")
RECORDED = os.path.join(E2E, "recorded", "dumps")


@pytest.fixture(scope="module")
def member(shared_site):
    return shared_site(etcd=External(), confluent=None).collective(1)[0]


def furnish(agent):
    agent.run("nodegroupdefine rack bmc=127.0.1.{n1} bmcpass=shared location.rack=7 net.bootable=yes "
              "info.note=U{location.u} console.method=ipmi console.logging=none collective.managercandidates=mgt1")
    agent.run("nodegroupdefine gpu")
    agent.run("nodegroupdefine spare")
    agent.run("nodegroupdefine first noderange=v1")
    agent.run("nodedefine pdu1 console.method=ssh")
    agent.run("nodedefine v1 groups=gpu,rack location.u={n1*2} location.room=A deployment.pendingprofile=os")
    agent.run("nodedefine v2 groups=spare,rack location.u=5 location.rack=8 power.pdu=pdu1")
    agent.run("nodedefine v3 groups=rack bmcpass=own")
    agent.run("nodedefine v4 groups=spare,rack location.room=B")
    agent.run("nodedefine v5 groups=spare")
    agent.run("nodeattrib rack collective.manager=mgt1")
    agent.request("create", "/users/", {"name": "alice", "role": "Administrator"})


def check_merge(agent, folder):
    def blame():
        return [line for line in agent.run("nodeattrib v1-v5,pdu1 --blame").splitlines() if "id.index" not in line]

    # These changes are newer than the dump.
    agent.run("nodeattrib v1 -c deployment.pendingprofile")
    agent.run("nodeattrib v4 groups=rack location.room=C")
    agent.request("update", "/users/alice", {"role": "Monitor"})
    before, group = blame(), agent.run("nodegroupattrib rack")
    assert "use --merge" in collective(agent, "restore", folder, "--replace", rc=1).err
    assert "confluent that follows" in collective(agent, "restore", folder, "--merge").err
    assert blame() == before

    agent.run("noderemove v2,v3")
    agent.run("nodegroupremove gpu")
    agent.run("nodegroupremove first")
    agent.run("nodeattrib v1 -c location.room")
    assert collective(agent, "restore", folder, "--merge", "--dry-run", rc=3).out.splitlines()[:-1] == [
        "v1: groups: rack -> gpu,rack", "v1: location.room: (unset) -> A", "group first,gpu: created",
        "v[2:3]: created"]
    collective(agent, "restore", folder, "--only", "v2")
    assert agent.run("nodelist rack") == "v1\nv2\nv4\n"
    assert "To undo this restore: collective undo " in collective(agent, "restore", folder, "--merge").err
    assert (blame(), agent.run("nodegroupattrib rack")) == (before, group)
    assert agent.run("nodelist first") == "v1\n"
    assert "Monitor" in json.dumps(agent.request("retrieve", "/users/alice"))
    collective(agent, "restore", folder, "--merge", "--dry-run")
    agent.run("nodegroupattrib rack bmcpass=later")
    assert [collective(agent, "secret", "get", node, "bmcpass").out for node in ("v2", "v3")] == ["later\n", "own\n"]
    agent.request("delete", "/users/alice")
    assert "added 1 user" in collective(agent, "restore", folder, "--merge").out
    assert "mgt1" not in agent.run("nodelist")


@pytest.mark.real_confluent
@pytest.mark.takes(30)
@pytest.mark.parametrize("kind", ["view", "view-without-quorum"])
def test_a_dump_of_the_installed_confluent(new_site, tmp_path, kind):
    folder, site = str(tmp_path / "dump"), new_site(etcd=External(), ttl=8)
    server = site.start(1).servers[0]
    server.agent.config["hardware"]["grace"] = 0
    server.agent.write_config()
    server.process("agent").term()
    site.heal()
    furnish(server.agent)
    site.serving()
    if kind != "view":
        server.agent.network("blackhole")

    def is_on_disk():
        server.confluent.run("confluentdbutil", "-u", "dump", folder)
        node = load(folder)["nodes"].get("v4", {})
        if kind == "view":
            return "collective.manager" in node and "suspended" not in str(node) and "alice" in load(folder)["users"]
        return "suspended" in str(node) and "crypted.selfapikey" in node

    wait_until(is_on_disk, "confluent to write its view", every=1)
    if RECORD_TO:
        shutil.copytree(folder, f"{RECORD_TO}-{kind}", dirs_exist_ok=True)
    site.heal()
    check_merge(server.agent, folder)


@pytest.mark.parametrize("dump", ["3.15.6-view", "4.0.0-view-without-quorum"])
def test_a_recorded_dump(member, dump):
    member.wipe()
    furnish(member)
    check_merge(member, f"{RECORDED}/{dump}")


@pytest.mark.parametrize("reason", ["by-this-member", "at-the-moment"])
def test_what_stands_for_the_candidates_is_not_restored(member, tmp_path, reason):
    folder = tmp_path / "dump"
    shutil.copytree(f"{RECORDED}/3.15.6-view", folder)
    content = load(str(folder))
    content["nodes"]["v1"]["collective.managercandidates"] = {"value": f"v1@~not-served-{reason}"}
    (folder / "main.json").write_text(json.dumps(content))
    member.wipe()
    assert "may lack collective.managercandidates" in collective(member, "restore", str(folder)).err
    assert "managercandidates" not in member.run("nodeattrib v1")


@pytest.mark.parametrize("lost", ["globals.json", "collective.json"])
def test_an_empty_collective_gets_no_placeholder(member, tmp_path, lost):
    folder = str(tmp_path / "dump")
    shutil.copytree(f"{RECORDED}/4.0.0-view-without-quorum", folder, ignore=shutil.ignore_patterns(lost))
    member.wipe()
    assert "a placeholder for console.method of" in collective(member, "restore", folder).err
    stored = member.run("nodeattrib everything")
    assert "v1: hardwaremanagement.manager: 127.0.1.1\n" in stored
    for placeholder in ("managercandidates", "console.method", "selfapikey", "collective.mark", "pdu1: collective"):
        assert placeholder not in stored

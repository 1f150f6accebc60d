"""Release 0.9.0 stored the attributes that it did not know as custom ones. An upgrade gives them confluent's names."""

import pytest

from harness.base.wait import wait_until
from harness.confluent.confluents import followers
from harness.confluent.following import start_bridge
from harness.member.backup import collective
from harness.releases import released

LEASE, PASSWORD = "net.eth0.lease_time", "secret.initialhardwaremanagementpassword"
FORMER_LEASE, FORMER_PASSWORD = f"custom.{LEASE}", f"custom.nodesecret.{PASSWORD}"


def run_release(server):
    """Agent and bridge are those of the release at first."""
    server.processes["bridge"] = start_bridge(released.use_released(server.agent))
    server.log.append(server.processes["bridge"])


def knows_them(server):
    return any(PASSWORD in frame for frame in server.ask("retrieve", "/nodegroups/everything/attributes/all"))


def names_in(server):
    """The names under which its confluent has these attributes. Nodes can read all but those of secrets."""
    return {name for name in server.state()["nodes"]["n1"] if name.endswith((LEASE, PASSWORD))}


def keys_in(site):
    return {key.key.rsplit("/", 1)[1] for key in site.etcd.list(site.key("")) if key.key.endswith((LEASE, PASSWORD))}


@pytest.mark.takes(10)
@pytest.mark.confluent
def test_no_confluent_lacks_a_setting_while_the_attributes_get_their_names(new_site, tmp_path):
    site = new_site(confluent=followers(run_release)).start(2)
    first, second = site.servers
    wanted = {one: {LEASE, PASSWORD} if knows_them(one) else set() for one in site.servers}
    assert first.confluent or (wanted[second] and not wanted[first])

    def all_have_them():
        for one in site.servers:
            assert names_in(one) == wanted[one], one

    site.run(f"nodegroupattrib everything {FORMER_PASSWORD}=initial")
    site.run(f"nodeattrib n1 {FORMER_LEASE}=3600 custom.location.u=mine")
    collective(first.agent, "dump", str(tmp_path / "dump"), "--unprotected")
    released.use_released(first.agent, False).restart()
    site.settled(site.agents)
    assert f"is stored as {FORMER_LEASE} until" in first.agent.on_nodes("nodeattrib", "n1", f"{LEASE}=7200").err
    site.serving()
    assert names_in(first) == wanted[first] and keys_in(site) == {FORMER_LEASE, FORMER_PASSWORD}
    if wanted[second]:
        assert names_in(second) == wanted[second] and second.value("n1", LEASE) == "7200"

    # The bridge of the new package may start before its agent.
    assert second.processes["bridge"].term() == 0
    second.start("bridge")
    site.serving()
    all_have_them()

    def renamed():
        """Unlike a failed assertion, this error ends the wait."""
        if not wanted[second] <= names_in(second):
            raise RuntimeError("a setting is missing")
        return keys_in(site) == {LEASE, PASSWORD}

    released.use_released(second.agent, False).restart()
    wait_until(renamed, "the attributes to be renamed")
    site.serving()
    all_have_them()
    assert site.stored("n1", LEASE) == "7200" and site.stored("n1", "custom.location.u") == "mine"
    assert collective(second.agent, "secret", "get", "n1", PASSWORD).out == "initial\n"

    site.run(f"nodegroupattrib everything {PASSWORD}=changed")
    collective(first.agent, "restore", str(tmp_path / "dump"), "--replace", "--yes")
    assert keys_in(site) == {LEASE, PASSWORD} and site.stored("n1", LEASE) == "3600"
    assert collective(first.agent, "secret", "get", "n1", PASSWORD).out == "initial\n"
    site.serving()
    all_have_them()

"""The requests with which xCAT's makeconfluentcfg copies its nodes."""

import pytest

NODES = {
    "head": {"groups": ["__mgmtnode"], "secret.hardwaremanagementuser": None,
             "secret.hardwaremanagementpassword": None},
    "vm1": {"groups": ["all", "__mgmtnode"], "console.method": "xcatkvm", "console.logging": "none"},
    "blade1": {"groups": [], "console.method": "xcatblade", "location.u": "12", "enclosure.manager": "cmm1",
               "enclosure.bay": "3"},
}


@pytest.mark.confluent
@pytest.mark.takes(10)
def test_its_groups_and_consoles_reach_confluent_and_outlast_a_restore(new_site, tmp_path):
    def request(*arguments):
        frames = server.agent.request(*arguments)
        assert "error" not in str(frames), frames
    site = new_site().start(1)
    (server,) = site.servers
    # It creates a new group once for each of its nodes.
    for group in sum((node["groups"] for node in NODES.values()), []):
        request("create", "/nodegroups/", {"name": group})
    for name, attributes in NODES.items():
        request("create", "/nodes/", attributes | {"name": name})
        request("update", f"/nodes/{name}/attributes/current", attributes)
    assert server.agent.collective("dump", "--skipkeys", str(tmp_path / "dump")).rc == 0
    site.run("nodegroupremove __mgmtnode")
    assert server.agent.collective("restore", "--replace", "--yes", str(tmp_path / "dump")).rc == 0
    site.serving()
    assert site.run("nodelist __mgmtnode").split() == ["head", "vm1"]
    assert server.value("vm1", "console.method") == "xcatkvm"
    assert "__mgmtnode" in server.state()["nodes"]["head"]["groups"]

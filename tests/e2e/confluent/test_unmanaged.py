"""Nodes without a manager, as a confluent collective may have them."""

import pytest

from harness.base.wait import wait_until


@pytest.mark.real_confluent
def test_a_node_without_a_manager_is_served_as_by_confluent(new_site, each_etcd):
    following = new_site(etcd=each_etcd).start(2)
    server = following.servers[0]
    following.run("nodedefine loose1 hardwaremanagement.method=noop")
    following.run("nodedefine loose2 hardwaremanagement.method=geist")
    following.run("nodedefine loose3")
    following.run("nodedefine mgt1,mgt2 hardwaremanagement.method=ipmi")

    def is_the_same():
        ours, theirs = (server.tool("nodepower", "loose1-loose2", direct=direct) for direct in (False, True))
        assert "collective.manager is not set" in theirs.err
        assert sorted((ours.out + ours.err).splitlines()) == sorted((theirs.out + theirs.err).splitlines())
        return True
    wait_until(is_the_same, "confluent's own answers")
    for node in ("loose3", "mgt1", "mgt2"):
        assert "no member manages this node" in server.tool("nodepower", node).err

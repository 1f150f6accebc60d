"""A server is added to a site in use, and another one is rebooted, as docs/operation.md has it. The servers are booted
machines with the real confluent."""

import contextlib
import re

import pytest

from harness.confluent.real import BMC_PASSWORD
from harness.deployment.installer import together
from harness.machines.confluent_machine import Room
from harness.machines.confluent_steps import enable
from harness.manual.guide_reader import Reader
from harness.manual.pages import REST_OF_THE_LIST, blocks

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow]


class FourServers(Room):
    NAMES = "mgt1", "mgt2", "mgt3", "mgt4"


def assert_each_member_drives_a_node(reader):
    assert [reader.type(f"collective nodes {name}").count("\n") for name in FourServers.NAMES] == [1, 1, 1, 1]
    assert len(re.findall(r"(?m)^n\d: o(n|ff)$", reader.type("[root@mgt4]# nodepower compute"))) == 4


@pytest.mark.takes(150)
def test_a_server_is_added_and_another_is_rebooted():
    with contextlib.closing(FourServers()) as room:
        room.boot()
        *old, new = room.servers.values()
        together(enable, old)
        reader = Reader(room)
        reader.block("setup.md", "Found the collective and add members")
        reader.type("nodegroupdefine compute collective.managercandidates=mgt1,mgt2,mgt3 console.method=ipmi "
                    f"hardwaremanagement.method=ipmi bmcuser=admin bmcpass={BMC_PASSWORD}")
        for number in range(1, 5):
            reader.type(f"nodedefine n{number} groups=compute bmc={room.bmc()}")
        reader.type("collective rebalance --unmanaged && nodepower compute")

        enable(new)
        for line in blocks("Add a server to a running site")[0]:
            # This site deploys no nodes.
            if line != REST_OF_THE_LIST:
                reader.type(line)
        assert_each_member_drives_a_node(reader)

        ((drain, reboot, _, *afterwards),) = blocks("Reboot one server")
        reader.type(drain)
        server, command = re.fullmatch(r"\[root@(\w+)\]# (.*)", reboot).groups()
        machine = room.servers[server]
        machine.process.expected_exit = True
        machine.ask(*command.split())
        machine.process.wait()
        machine.kill()
        assert len(reader.type("nodepower compute").splitlines()) == 4
        reader.switch_on(server)
        for line in afterwards:
            reader.type(line)
        assert_each_member_drives_a_node(reader)

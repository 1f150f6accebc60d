"""Three servers, installed from the package and set up as docs/hooks.md describes: consoles and monitoring are where the
nodes are managed, also after a server has lost its power."""

import json

import pytest

from harness.base.wait import wait_until
from harness.confluent.serial import CONTROLLER, CONTROLLER_COMMANDS, Serial
from harness.machines.machine import Machine, of_the_hooks_page, require_machines
from harness.network.netns import Wire

pytestmark = pytest.mark.slow

PASSWORD = "pa$s'\"1"

ETCD = """\
ETCD_NAME={name}
ETCD_DATA_DIR=/var/lib/etcd/site
ETCD_LISTEN_CLIENT_URLS=http://{ip}:2379,http://127.0.0.1:2379
ETCD_ADVERTISE_CLIENT_URLS=http://{ip}:2379
ETCD_LISTEN_PEER_URLS=http://{ip}:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://{ip}:2380
ETCD_INITIAL_CLUSTER=mgt1=http://10.77.0.1:2380,mgt2=http://10.77.0.2:2380,mgt3=http://10.77.0.3:2380
ETCD_PRE_VOTE=true
"""
CONFIGURATION = """\
etcd: { endpoints = ["http://10.77.0.1:2379", "http://10.77.0.2:2379", "http://10.77.0.3:2379"]; };
"""


@pytest.fixture(name="site")
def make_site():
    """mgt1 to mgt3, with an etcd on each, in one collective."""
    require_machines()
    wire = Wire()
    machines = [Machine(f"mgt{i}", wire.host(f"mgt{i}")) for i in (1, 2, 3)]
    for machine in machines:
        machine.wait()
        machine.write("/etc/default/etcd", ETCD.format(name=machine.name, ip=machine.host.ip))
        machine.run("systemctl", "start", "--no-block", "etcd")
    for machine in machines:
        machine.run("dpkg", "-i", "/root/collective.deb")
    mgt1 = machines[0]
    wait_until(lambda: mgt1.ask("etcdctl", "endpoint", "health")[0] == 0, "etcd")
    mgt1.write("/etc/confluent/collective.conf", CONFIGURATION)
    mgt1.run("systemctl", "restart", "collectived")
    for machine in machines[1:]:
        token = mgt1.run("collective", "invite", machine.name)
        assert machine.run("collective", "join", "mgt1", "-i", token.strip()).endswith("Success\n")
    yield wire, machines
    for machine in machines:
        print(machine.dump())
        machine.kill()
    wire.close()


def has_console(machine):
    """conserver there holds the serial line of n1, as its log says."""
    return "SOL Session operational" in machine.run("cat", "/var/log/conserver/n1.log", check=False)


def targets(machine):
    answer = machine.run("curl", "-s", "http://127.0.0.1:9090/api/v1/targets?state=active", check=False)
    return {t["labels"]["node"]: t["labels"].get("location_rack")
            for t in json.loads(answer)["data"]["activeTargets"] if t["labels"]["job"] == "nodes"}


@pytest.mark.takes(40)
def test_consoles_and_monitoring_follow_the_managers_of_the_nodes(site):
    wire, (mgt1, mgt2, mgt3) = site
    bmc = wire.host("bmc")
    serial = Serial(bmc.run(Serial.listen))
    mgt3.write("/root/lan.conf", CONTROLLER % {
        "address": mgt3.host.ip, "port": 623, "serial": f"{bmc.ip}:{serial.port}", "password": PASSWORD})
    mgt3.write("/root/commands", CONTROLLER_COMMANDS)
    mgt3.shell("mkdir -p /root/state; setsid ipmi_sim -n -s /root/state -c /root/lan.conf -f /root/commands "
               ">/root/ipmi_sim.log 2>&1 </dev/null &")

    for machine in (mgt1, mgt2):
        machine.run("systemctl", "start", "prometheus")
        machine.write("/etc/default/collective-hooks", "IPMITOOL_OPTIONS='-C 3'\n")
        machine.shell(of_the_hooks_page("systemctl restart conserver-server"))
        machine.shell(of_the_hooks_page("systemctl reload prometheus").replace("/etc/collective/", "/etc/confluent/"))

    mgt3.run("nodegroupdefine", "compute")
    mgt3.run("nodegroupattrib", "compute", "collective.managercandidates=mgt1,mgt2", "location.rack=7")
    mgt3.run("nodedefine", "n1-n2", "groups=compute", "collective.manager=mgt1")
    mgt3.run("nodeattrib", "n1", "console.method=ipmi", f"hardwaremanagement.manager={mgt3.host.ip}",
             "secret.hardwaremanagementuser=admin", f"secret.hardwaremanagementpassword={PASSWORD}")
    mgt1.run("/usr/share/collective/hooks/conserver")
    wait_until(lambda: has_console(mgt1), "the console of n1 at mgt1")
    wait_until(lambda: targets(mgt1) == {"n1": "7", "n2": "7"}, "the targets at mgt1")
    assert targets(mgt2) == {} and not has_console(mgt2)

    # as after a boot: conserver has read its configuration before the agent knows whose the nodes are
    mgt1.run("systemctl", "stop", "conserver-server", "collectived")
    mgt1.shell("rm -r /run/collective /var/log/conserver/n1.log")
    mgt1.run("systemctl", "start", "--no-block", "conserver-server", "collectived")
    wait_until(lambda: has_console(mgt1), "the console of n1 to be at mgt1 again")

    mgt1.kill()
    wait_until(lambda: targets(mgt2) == {"n1": "7", "n2": "7"}, "the targets at mgt2")
    wait_until(lambda: has_console(mgt2), "the console of n1 at mgt2")
    assert "mgt2: n[1:2] (2 nodes)" in mgt2.run("collective", "nodes")

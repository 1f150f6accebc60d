"""The first pages of the guide on three machines with systemd and the package: nobody sets up an etcd, and the servers go
on after the loss of one, of all, and of their addresses."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.base.wait import wait_until
from harness.machines.booted_trio import make_servers  # noqa: F401 (a fixture)
from harness.machines.machine import of_the_release

pytestmark = pytest.mark.slow

NOT_ENABLED = "Collective mode not enabled on this system\n"


def install(*machines):
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda m: m.run("dpkg", "--force-unsafe-io", "-i", "/root/collective.deb"), machines))


def join(machine, other):
    token = other.run("collective", "invite", machine.name).strip()
    assert machine.run("collective", "join", other.name, "-i", token).endswith("Success\n")


def voters(machine):
    """How many servers keep the database, as this one knows."""
    return machine.run("collective", "show", "-v", check=False).count(", voter, version")


def works(machine):
    """It has quorum, knows a leader, and nobody is offline."""
    shown = machine.run("collective", "show", check=False)
    return "Quorum: True" in shown and "Leader: mgt" in shown and "Offline" not in shown


@pytest.mark.takes(60)
@pytest.mark.usefixtures("short_leases")
def test_three_servers_need_no_etcd_to_be_set_up(servers):
    mgt1, mgt2, mgt3 = servers.switch_on("mgt1", "mgt2", "mgt3")
    # Debian's own etcd has the usual ports of 127.0.0.1, as after its installation
    mgt1.run("systemctl", "start", "etcd")
    theirs = mgt1.run("systemctl", "show", "-P", "MainPID", "etcd")
    install(mgt1, mgt2, mgt3)

    assert mgt1.run("nodedefine", "n1-n4") == "n1: created\nn2: created\nn3: created\nn4: created\n"
    assert mgt1.run("collective", "show") == NOT_ENABLED
    # its address is not that of its etcd, which is private until somebody joins
    mgt1.run("systemctl", "restart", "collectived")
    join(mgt2, mgt1)
    join(mgt3, mgt2)
    # a join may be answered before the new member is registered
    wait_until(lambda: mgt3.run("collective", "show") == """\
Quorum: True
Leader: mgt1
Active collective members:
    mgt2
    mgt3
""", "all to be active")
    wait_until(lambda: voters(mgt3) == 3, "three servers to keep the database")
    assert mgt1.run("systemctl", "show", "-P", "MainPID", "etcd") == theirs
    assert mgt3.run("collective", "on", "mgt1", "nodelist") == "n1\nn2\nn3\nn4\n"
    assert '{"level"' not in mgt1.run("journalctl", "-u", "collectived-etcd", "-o", "cat"), "it is for people"

    servers.switch_off("mgt1")
    wait_until(lambda: mgt3.ask("nodedefine", "n5")[0] == 0, "the others to go on")

    # all lose power, and the network of one comes up late, with another address
    servers.switch_off("mgt2", "mgt3")
    servers.hosts["mgt3"].drop_address()
    mgt2, = servers.switch_on("mgt2")
    wait_until(lambda: "start mgt1 or mgt3, or fix" in mgt2.ask("collective", "show")[2], "mgt2 to say what it waits for")
    mgt1, mgt3 = servers.switch_on("mgt1", "mgt3")
    wait_until(lambda: mgt2.ask("nodedefine", "n6")[0] == 0, "two of three to go on")
    servers.wire.readdress(servers.hosts["mgt3"])
    wait_until(lambda: works(mgt3) and voters(mgt3) == 3, "the third at its new address")
    assert mgt3.run("nodelist") == "n1\nn2\nn3\nn4\nn5\nn6\n"
    # the others were told where it is now
    wait_until(lambda: mgt1.ask("collective", "on", "mgt3", "nodelist")[0] == 0, "mgt1 to reach mgt3")


@pytest.mark.takes(60)
@pytest.mark.usefixtures("short_leases")
def test_f93_all_servers_move_into_another_network(servers):
    """No etcd finds another one there. The agents do, by the names of the servers."""
    names = ("mgt1", "mgt2", "mgt3")
    machines = servers.switch_on(*names)
    install(*machines)
    machines[0].run("nodedefine", "n1-n4")
    join(machines[1], machines[0])
    join(machines[2], machines[1])
    wait_until(lambda: voters(machines[2]) == 3, "three servers to keep the database")
    for machine in machines:
        machine.run("systemctl", "stop", "collectived")
    servers.switch_off(*names)
    for name in names:
        servers.wire.readdress(servers.hosts[name])
    known = "127.0.0.1 localhost\n" + "".join(f"{servers.hosts[name].ip} {name}\n" for name in names)
    machines = servers.switch_on(*names)
    for machine in machines:
        machine.write("/etc/hosts", known)
    wait_until(lambda: "as this server did: collective rescue" in machines[0].ask("collective", "show")[2],
               "the way out to be told")
    # where the database is complete: the others name that server
    told = wait_until(lambda: [out for rc, out, _ in (m.ask("collective", "rescue", "-y") for m in machines) if rc == 0],
                      "the rescue")
    assert "their addresses have changed" in told[0] and "Given up" not in told[0], told
    for machine in machines:
        wait_until(lambda m=machine: works(m) and voters(m) == 3, f"{machine.name} to follow")
        assert machine.run("nodelist") == "n1\nn2\nn3\nn4\n"


@pytest.mark.takes(40)
def test_a_server_that_shuts_down_hands_over(servers):
    mgt1, mgt2, mgt3 = machines = servers.switch_on("mgt1", "mgt2", "mgt3")
    install(*machines)
    mgt1.run("nodedefine", "n1-n4", "collective.manager=mgt1", "collective.managercandidates=mgt[1:3]")
    join(mgt2, mgt1)
    join(mgt3, mgt2)
    wait_until(lambda: all(works(m) and voters(m) == 3 for m in machines), "three voters")
    mgt2.run("systemctl", "restart", "collectived")
    wait_until(lambda: works(mgt2), "mgt2 to be back")
    assert "shut down" not in mgt2.run("collective", "history")

    mgt1.process.expected_exit = True
    mgt1.ask("systemctl", "poweroff")
    wait_until(lambda: "mgt1" not in mgt2.run("nodeattrib", "n1-n4", "collective.manager"), "the nodes to move")
    assert ": mgt1 was shut down\n" in mgt2.run("collective", "history", "-n", "2")
    mgt1.process.wait()
    servers.switch_off("mgt1")
    mgt1, = servers.switch_on("mgt1")
    log = mgt1.run("journalctl", "-b", "-1", "-o", "cat")
    assert log.index("the lease is revoked") < log.index("Stopping collectived-etcd.service"), log


def rpm(machine, platform):
    """Installs the release's RPM for that platform. Debian has no database of RPMs to depend on."""
    machine.run("rpm", "-U", "--nodeps", "--oldpackage", of_the_release(machine, f"*.{platform}.*.rpm"))


def etcd_versions(machine):
    """The minor versions of the voters, by the names of their servers."""
    shown = machine.run("collective", "show", "-v", check=False)
    return [version for _, version in sorted(re.findall(r"(mgt\d): \S+, voter, version (\d+\.\d+)", shown))]


def libcrypto(machine):
    """The folder of the one that the agent has loaded."""
    maps = machine.shell("cat /proc/$(systemctl show -P MainPID collectived)/maps")
    return re.search(r"(/\S+)/libcrypto", maps).group(1)


@pytest.mark.takes(50)
def test_the_release_is_installed_upgraded_and_removed(servers):
    mgt1, mgt2, mgt3 = machines = servers.switch_on("mgt1", "mgt2", "mgt3")
    for machine, platform in zip(machines, ("el8", "el8", "sles15")):
        # As on Enterprise Linux, there is no etcd, and new services are disabled.
        machine.shell("rm /usr/bin/etcd*; echo 'disable *' >/usr/lib/systemd/system-preset/99-default.preset")
        rpm(machine, platform)
        assert machine.run("systemctl", "is-enabled", "collectived") == "enabled\n"
        assert libcrypto(machine) == "/usr/lib/collective"
    assert mgt1.run("nodedefine", "n1-n2", "collective.manager=mgt1") == "n1: created\nn2: created\n"
    join(mgt2, mgt1)
    join(mgt3, mgt2)
    wait_until(lambda: etcd_versions(mgt3) == ["3.5"] * 3 and works(mgt3), "three voters")
    mgt2.run("nodegroupattrib", "everything", "collective.managercandidates=mgt1,mgt2,mgt3")

    def leases():
        listed = json.loads(mgt2.run("collective", "etcdctl", "get", "--prefix", "/confluent/active/", "-w", "json"))
        return [key["lease"] for key in listed["kvs"]]
    before = leases()
    assert len(before) == 3
    for machine in machines:
        rpm(machine, "el9")
        assert libcrypto(machine) != "/usr/lib/collective"
        wait_until(lambda at=machine: works(at), f"the new agent of {machine.name}")
    assert leases() == before
    assert mgt3.run("nodeattrib", "n1", "collective.manager") == "n1: collective.manager: mgt1\n"

    # The snapshot of a rescue is restored by the bundled etcdutl.
    servers.switch_off("mgt2", "mgt3")
    wait_until(lambda: not works(mgt1), "mgt1 to lose quorum")
    mgt1.run("collective", "rescue", "--yes", "--lost", "mgt2,mgt3")
    wait_until(lambda: mgt1.ask("nodedefine", "n3")[0] == 0, "mgt1 to work alone")

    for machine in (mgt1, *servers.switch_on("mgt2", "mgt3")):
        machine.run("rpm", "-e", "collective")
        assert machine.run("pgrep", "-a", "etcd|collectived", check=False) == ""
        assert not machine.has("/usr/libexec/collective") and not machine.has("/usr/lib/collective")
    assert mgt1.has("/etc/confluent/privkey.pem") and mgt1.run("ls", "/var/lib/collectived-etcd")


@pytest.mark.takes(50)
def test_native_and_bundled_packages_replace_each_other(servers):
    """The machines have Debian's etcd 3.4, and the release brings 3.5."""
    mgt1, mgt2, mgt3 = machines = servers.switch_on("mgt1", "mgt2", "mgt3")
    install(*machines)
    mgt1.run("nodedefine", "n1")
    join(mgt2, mgt1)
    join(mgt3, mgt1)
    wait_until(lambda: etcd_versions(mgt1) == ["3.4"] * 3, "three voters")
    for n, machine in enumerate(machines, 1):
        machine.run("dpkg", "--force-unsafe-io", "-i", of_the_release(machine, "*.deb"))
        wait_until(lambda n=n: etcd_versions(mgt1) == ["3.5"] * n + ["3.4"] * (3 - n) and works(mgt1),
                   f"etcd 3.5 on {machine.name}")

    install(*machines)
    assert not mgt1.has("/usr/libexec/collective/etcd")
    servers.switch_off("mgt1", "mgt2", "mgt3")
    mgt1, mgt2, mgt3 = servers.switch_on("mgt1", "mgt2", "mgt3")
    wait_until(lambda: etcd_versions(mgt1) == ["3.5"] * 3 and works(mgt1), "the kept etcd after a loss of power")
    assert mgt3.run("nodelist") == "n1\n"
    mgt3.run("dpkg", "--remove", "collective")
    assert not mgt3.has("/usr/libexec/collective")

"""The packages, installed, upgraded and removed under systemd, with the limits of the shipped units."""

import json
import re
from xml.etree import ElementTree

import pytest

from harness.base.wait import wait_until
from harness.machines.machine import Machine, require_machines
from harness.manual.pages import blocks
from harness.network.keepalived import HEALTH
from harness.network.netns import Wire

pytestmark = pytest.mark.slow

CONFIGURATION = "etcd: { allow_loopback = true; };\n"
PAGES = ["collective.1", "collective.conf.5", "collectived.8", "noderange.5", "nodeattributes.5",
         "nodeattribexpressions.5", "nodeattrib.8", "nodegroupattrib.8", "nodelist.8", "nodegrouplist.8",
         "nodedefine.8", "nodegroupdefine.8", "noderemove.8", "nodegroupremove.8", "noderename.8",
         "nodegrouprename.8"]
UNPACKAGED_UNIT = """\
[Service]
Type=notify
ExecStart=/usr/sbin/collectived
StateDirectory=collectived
RuntimeDirectory=confluent
[Install]
WantedBy=multi-user.target
"""
INSTALL = {"deb": ["dpkg", "-i", "/root/collective.deb"],
           "rpm": ["rpm", "-U", "--nodeps", "--replacepkgs", "/root/collective.rpm"]}
KEYS = ["privkey.pem", "srvcert.pem", "cfg/collective", "cfg/myname"]


@pytest.fixture(name="boot")
def make_boot():
    """Boots machines."""
    require_machines()
    wire, machines = Wire(), []

    def boot(name):
        machines.append(Machine(name, wire.host(name)))
        return machines[-1].wait()
    yield boot
    for machine in machines:
        print(machine.dump())
        machine.kill()
    wire.close()


def install(machine, kind="deb"):
    return machine.run(*INSTALL[kind])


def names_next_steps(machine, said):
    """True if the output of an installation says what to do next. The pages that it names have to exist."""
    guide = re.search(r"The guide is in (\S+), and begins with setup.md", said)
    assert not guide or machine.has(f"{guide[1]}/setup.md") and machine.has(f"{guide[1]}/switching.md"), said
    return bool(guide) and "collective hardware enable" in said and "collective invite NAME" in said


def found(machine):
    """A collective of this machine alone, on its own etcd."""
    machine.run("systemctl", "start", "etcd")
    machine.write("/etc/confluent/collective.conf", CONFIGURATION)
    machine.run("systemctl", "restart", "collectived")
    machine.run("collective", "invite", "mgt2")
    wait_until(lambda: "Leader: mgt1" in machine.run("collective", "show"), "mgt1 to lead")


def installed_files(machine):
    """What both packages have to bring, wherever they put it."""
    for page in PAGES:
        assert machine.run("sh", "-c", f"ls /usr/share/man/man{page[-1]}/{page}*"), page
    assert "complete" in machine.run("cat", "/usr/share/bash-completion/completions/nodelist")
    assert machine.run("stat", "-c", "%a %U", "/var/lib/collectived") == "700 root\n"
    assert machine.run("getent", "group", "collective")
    service = ElementTree.fromstring(machine.run("cat", "/usr/lib/firewalld/services/collective.xml"))
    assert [(port.get("port"), port.get("protocol")) for port in service.iter("port")] == [
        ("13001", "tcp"), ("13002", "tcp"), ("13003", "tcp")]


def test_the_deb_is_installed_upgraded_and_removed(boot):
    machine = boot("mgt1")
    assert names_next_steps(machine, install(machine))
    installed_files(machine)
    assert machine.run("collective", "show") == "Collective mode not enabled on this system\n"
    assert "There is no licence yet" in machine.run("cat", "/usr/share/doc/collective/copyright")
    machine.run("cmp", "/etc/confluent/collective.conf", "/usr/share/doc/collective/collective.conf")
    found(machine)

    # the lease of before it is the lease of after it: nobody sees the member go
    def active():
        return json.loads(machine.run("etcdctl", "get", "/confluent/active/mgt1", "-w", "json"))["kvs"][0]
    before, agent = active(), machine.run("systemctl", "show", "-P", "MainPID", "collectived")
    assert not names_next_steps(machine, install(machine))
    assert machine.run("systemctl", "show", "-P", "MainPID", "collectived") != agent
    wait_until(lambda: "Quorum: True" in machine.run("collective", "show"), "the new agent")
    assert active()["lease"] == before["lease"]
    assert machine.run("cat", "/etc/confluent/collective.conf") == CONFIGURATION

    machine.run("dpkg", "--remove", "collective")
    assert machine.ask("systemctl", "is-active", "collectived", "collectived-hook.socket")[0] != 0
    assert not machine.has("/usr/sbin/collectived")
    for key in (*KEYS, "collective.conf"):
        assert machine.has("/etc/confluent/" + key), key
    assert machine.has("/var/lib/collectived/copy")
    said = machine.run("dpkg", "--purge", "collective")
    assert "removed its configuration and /var/lib/collectived" in said
    assert not machine.has("/var/lib/collectived") and not machine.has("/etc/confluent/collective.conf")
    for key in KEYS:
        assert machine.has("/etc/confluent/" + key) and "/etc/confluent/" + key in said, said


@pytest.mark.takes(40)
def test_the_firewall_of_the_guide_admits_only_members_to_etcd(boot):
    mgt1, mgt2, node = boot("mgt1"), boot("mgt2"), boot("n1")
    mgt1.run("systemctl", "start", "firewalld")
    install(mgt1)
    install(mgt2)
    (lines,) = blocks("Open the ports", "setup.md")
    mgt1.shell("\n".join(lines).replace("10.0.0.2", mgt2.host.ip))
    mgt2.run("collective", "join", "mgt1", "-i", "-", stdin=mgt1.run("collective", "invite", "mgt2"))
    mgt2.run("collective", "status", "--wait")

    def open_to(machine):
        return [port for port in (13001, 13002, 13003) if machine.ask("bash", "-c", f": </dev/tcp/mgt1/{port}")[0] == 0]
    assert open_to(mgt2) == [13001, 13002, 13003]
    assert open_to(node) == [13001]


# Other comments in the sample. Up to 0.5.0 the configuration was a conffile.
FORMER_DEB = """
dpkg-deb -R /root/collective.deb /root/former
cd /root/former
sed -i 's/^Version: .*/Version: 0.5.0-1/' DEBIAN/control
echo '# a former comment' | tee -a usr/share/collective/collective.conf usr/share/doc/collective/collective.conf
if [ $0 = conffile ]; then
    mv usr/share/collective/collective.conf etc/confluent
    echo /etc/confluent/collective.conf >>DEBIAN/conffiles
fi
dpkg-deb -Znone -b . /root/former.deb
"""


@pytest.mark.parametrize("former", ["conffile", "sample"])
def test_an_unattended_upgrade_keeps_an_edited_configuration_and_renews_a_sample(boot, former):
    machine, path = boot("mgt1"), "/etc/confluent/collective.conf"
    machine.run("sh", "-euc", FORMER_DEB, former)
    for edited in True, False:
        machine.run("dpkg", "-i", "/root/former.deb")
        assert "a former comment" in machine.run("cat", path)
        if edited:
            machine.write(path, CONFIGURATION)
        install(machine)
        sample = machine.run("cat", "/usr/share/doc/collective/collective.conf")
        assert machine.run("cat", path) == (CONFIGURATION if edited else sample)
        machine.run("dpkg", "--purge", "collective")
        assert not machine.has(path)


def test_the_first_package_takes_over_from_an_agent_without_one(boot):
    """Nobody can answer dpkg's question about the configuration here."""
    machine = boot("mgt1")
    machine.shell("dpkg-deb -x /root/collective.deb /root/files; cp /root/files/usr/sbin/collectived /usr/sbin")
    machine.write("/lib/systemd/system/collectived.service", UNPACKAGED_UNIT)
    machine.write("/etc/confluent/collective.conf", CONFIGURATION)
    machine.run("systemctl", "enable", "--now", "collectived")
    agent = machine.run("systemctl", "show", "-P", "MainPID", "collectived")
    machine.run("dpkg", "-i", "/root/collective.deb")
    assert machine.run("systemctl", "show", "-P", "MainPID", "collectived") != agent
    assert machine.run("cat", "/etc/confluent/collective.conf") == CONFIGURATION
    assert machine.run("ls", "/etc/confluent") == "collective.conf\n"
    assert machine.run("systemctl", "is-active", "collectived", "collectived-hook.socket") == "active\nactive\n"


def test_the_rpm_is_installed_upgraded_and_removed(boot):
    machine = boot("mgt1")
    assert names_next_steps(machine, install(machine, "rpm"))
    installed_files(machine)
    assert "License     : None yet: the owner has to choose one" in machine.run("rpm", "-qi", "collective")
    assert machine.run("rpm", "-qc", "collective").splitlines() == [
        "/etc/confluent/collective.conf", "/etc/profile.d/collective.csh", "/etc/profile.d/collective.sh",
        "/etc/profile.d/zz-collective.csh", "/etc/profile.d/zz-collective.sh"]
    machine.run("systemctl", "enable", "--now", "collectived")
    found(machine)
    agent = machine.run("systemctl", "show", "-P", "MainPID", "collectived")
    install(machine, "rpm")
    assert machine.run("systemctl", "show", "-P", "MainPID", "collectived") != agent
    assert machine.run("cat", "/etc/confluent/collective.conf") == CONFIGURATION
    machine.shell("mkdir -p /etc/firewalld/services /etc/firewalld/zones")
    machine.write("/etc/firewalld/zones/public.xml", '<zone><service name="collective"/></zone>')
    machine.run("rpm", "-e", "collective")
    assert machine.has("/etc/firewalld/services/collective.xml")
    assert machine.ask("systemctl", "is-active", "collectived", "collectived-hook.socket")[0] != 0
    for key in (*KEYS, "collective.conf.rpmsave"):
        assert machine.has("/etc/confluent/" + key), key
    assert machine.has("/var/lib/collectived/copy")
    install(machine, "rpm")
    assert machine.run("cat", "/etc/confluent/collective.conf") == CONFIGURATION


def pretend_release(machine, release):
    """The installed agent reports this release. The package's scripts know no more of a former one."""
    machine.shell("[ -e /usr/sbin/collectived.real ] || mv /usr/sbin/collectived /usr/sbin/collectived.real")
    machine.write("/usr/sbin/collectived", f'''#!/bin/sh
[ "$1" != --version ] || exec echo collectived {release}
exec /usr/sbin/collectived.real "$@"
''', "0755")


def refusal(machine, kind):
    """Returns what a refused installation says. It must not have replaced the agent."""
    before = machine.run("stat", "-c", "%i %z", "/usr/sbin/collectived")
    rc, out, err = machine.ask(*INSTALL[kind])
    assert rc != 0 and "collective: NOT installed" in err, out + err
    assert machine.run("stat", "-c", "%i %z", "/usr/sbin/collectived") == before
    return err


@pytest.mark.parametrize("kind", ["deb", "rpm"])
def test_an_upgrade_from_0_8_0_is_refused_while_a_service_runs(boot, kind):
    machine = boot("mgt1")
    install(machine, kind)
    found(machine)
    machine.run("nodedefine", "n1")
    for release in ("0.9.0", "0.10.0"):
        pretend_release(machine, release)
        assert not upgrade(machine, kind)[1]

    pretend_release(machine, "0.8.0")
    agent = machine.run("systemctl", "show", "-P", "MainPID", "collectived")
    said = refusal(machine, kind)
    assert "release 0.8.0 can't run beside this one" in said and "to release 0.9.0" in said, said
    assert machine.run("systemctl", "show", "-P", "MainPID", "collectived") == agent

    def type_step(beginning):
        machine.shell(re.search(f"{beginning}.*", said)[0])
    type_step("collective pause")
    for unit in ("collectived-bridge", "collectived-guard", "collectived-etcd"):
        # These services have no work on this machine, so a stand-in keeps the unit active.
        machine.write(f"/run/systemd/system/{unit}.service.d/idle.conf",
                      "[Service]\nType=simple\nExecStart=\nExecStart=/bin/sleep infinity\n")
        type_step("systemctl stop 'collectived")
        machine.shell(f"systemctl daemon-reload; systemctl start {unit}")
        assert f"Still running: {unit}\n" in refusal(machine, kind)

    type_step("systemctl stop 'collectived")
    machine.shell("rm /run/systemd/system/*/idle.conf; systemctl daemon-reload")
    install(machine, kind)
    type_step("systemctl start collectived")
    wait_until(lambda: "Leader: mgt1" in machine.run("collective", "show"), "mgt1 to lead")
    type_step("collective resume")
    assert machine.run("nodelist") == "n1\n"


FORMER_HEALTH = "/usr/share/collective/serves-nodes"
# As the real one, it reads its configuration once, and then starts the health script each second.
KEEPALIVED = """#!/bin/sh
script=$(sed -n 's/^ *script "\\(.*\\)"/\\1/p' /etc/keepalived/keepalived.conf)
while sleep 1; do $script; done
"""


@pytest.mark.parametrize("kind", ["deb", "rpm"])
def test_an_upgrade_is_refused_until_the_keepalived_recipe_of_0_7_0_is_out_of_use(boot, kind):
    machine, conf = boot("mgt1"), "/etc/keepalived/keepalived.conf"
    install(machine, kind)
    assert not machine.has(FORMER_HEALTH)
    machine.write(FORMER_HEALTH, "#!/bin/sh\nsleep 0.2\n", "0755")
    machine.write("/usr/sbin/keepalived", KEEPALIVED, "0755")
    machine.write("/etc/systemd/system/keepalived.service",
                  "[Service]\nExecStart=/usr/sbin/keepalived\n[Install]\nWantedBy=multi-user.target\n")
    present = machine.run("cat", "/usr/share/collective/floating/keepalived.conf")
    machine.write(conf, present.replace(HEALTH, FORMER_HEALTH))
    # A configuration that no keepalived reads is no obstacle.
    install(machine, kind)

    machine.run("systemctl", "enable", "keepalived")
    said = refusal(machine, kind)
    assert f"\n{conf}\n" in said and HEALTH in said and "Reboot" in said, said
    machine.shell("systemctl disable keepalived; systemctl start keepalived")
    assert f"\n{conf}\n" in refusal(machine, kind)

    machine.write("/srv/vrrp/health.conf", f"script {FORMER_HEALTH}\n")
    machine.write(conf, f"{present}# script {FORMER_HEALTH}\ninclude /srv/vrrp/*.conf\n")
    said = refusal(machine, kind)
    assert "\n/srv/vrrp/health.conf\n" in said and f"\n{conf}\n" not in said, said
    machine.run("rm", "/srv/vrrp/health.conf")
    assert "the running keepalived" in refusal(machine, kind)
    machine.run("systemctl", "restart", "keepalived")
    install(machine, kind)


def upgrade(machine, kind):
    """Returns the standard error of the package manager, and whether the same agent runs afterwards."""
    agent = machine.run("systemctl", "show", "-P", "MainPID", "collectived")
    assert int(agent)
    rc, out, err = machine.ask(*INSTALL[kind])
    assert rc == 0, out + err
    return err, machine.run("systemctl", "show", "-P", "MainPID", "collectived") == agent


@pytest.mark.parametrize("kind", ["deb", "rpm"])
def test_an_upgrade_tests_before_it_restarts(boot, kind):
    machine = boot("mgt1")
    install(machine, kind)
    machine.shell("install -d -g staff -m 2775 /var/lib/collectived/site")
    machine.write("/etc/confluent/collective.conf", 'paths: { state_dir = "/var/lib/collectived/site/state"; };\n')
    said, same = upgrade(machine, kind)
    assert not same and "warning: paths.state_dir" in said and "collective: " not in said, said

    machine.run("chown", "nobody", "/etc/confluent/collective.conf")
    said, same = upgrade(machine, kind)
    assert same and "chmod go-w /var/lib/collectived/site" in said and said.count("NOT restarted") == 1, said
    machine.run("chmod", "go-w", "/var/lib/collectived/site")
    machine.shell(re.search("then: (.*)", said)[1])
    assert machine.ask("systemctl", "is-active", "collectived-guard")[1] == "inactive\n"

    # the test does not find every reason
    machine.shell("mkdir /run/systemd/system/collectived.service.d -p")
    machine.write("/run/systemd/system/collectived.service.d/fail.conf", "[Service]\nExecStartPre=/bin/false\n")
    said, _ = upgrade(machine, kind)
    assert "the restart FAILED" in said, said


# As much of confluent's packages as the agent meets.
CONFLUENT_FILES = """
mkdir -p /root/c/opt/confluent/bin /root/c/etc/profile.d
for name in confluent collective nodelist; do install -m 0755 /bin/true /root/c/opt/confluent/bin/$name; done
echo 'export PATH=/opt/confluent/bin:$PATH' >/root/c/etc/profile.d/confluent_env.sh
echo 'export MANPATH=/opt/confluent/share/man:$MANPATH' >>/root/c/etc/profile.d/confluent_env.sh
for name in collective nodepower; do install -D -m 0644 /etc/hosts /root/c/opt/confluent/share/man/man1/$name.1; done
echo 'setenv PATH /opt/confluent/bin:$PATH' >/root/c/etc/profile.d/confluent_env.csh
useradd -r confluent
"""
CONFLUENT_DEB = """
mkdir /root/c/DEBIAN
printf 'Package: confluent-server\\nVersion: 1\\nArchitecture: all\\nMaintainer: x\\nDescription: x\\n' \\
    >/root/c/DEBIAN/control
dpkg-deb -b /root/c /root/c.deb
dpkg -i /root/c.deb
"""
CONFLUENT_SPEC = """
Name: confluent_server
Version: 1
Release: 1
Summary: x
License: x
%description
x
%install
cp -a /root/c/. %{buildroot}
%post
chown -R confluent /etc/confluent
%files
/opt/confluent
/etc/profile.d/*
"""
CONFLUENT_RPM = """
rpmbuild -bb --define '__os_install_post %{nil}' --define '_build_id_links none' /root/c.spec
rpm -i --nodeps /root/rpmbuild/RPMS/*/*.rpm
"""


@pytest.mark.parametrize("kind", ["deb", "rpm"])
def test_confluent_is_installed_later(boot, kind):
    machine = boot("mgt1")
    install(machine, kind)
    machine.run("systemctl", "enable", "--now", "collectived")
    machine.write("/etc/confluent/hooks.d/started", "#!/bin/sh\ntouch /run/started\n", "0755")
    found(machine)
    assert machine.run("ls", "/etc/collective") == ""
    wait_until(lambda: machine.has("/run/started"), "the hook to have run")
    machine.run("rm", "/run/started")

    machine.write("/root/c.spec", CONFLUENT_SPEC)
    machine.shell(CONFLUENT_FILES + (CONFLUENT_DEB if kind == "deb" else CONFLUENT_RPM))
    assert machine.run("ls", "/etc/confluent") == "collective.conf\n"
    assert machine.run("stat", "-c", "%a %U", "/etc/collective") == "700 root\n"
    assert machine.run("find", "/etc/collective", "!", "-user", "root") == ""
    wait_until(lambda: machine.has("/run/started"), "the hook to have run from its new place")
    ours, theirs = "/usr/share/collective/bin/collective\n", "/opt/confluent/bin/nodelist\n"
    assert machine.run("bash", "-lc", "command -v collective nodelist") == ours + theirs
    login = "foreach f (/etc/profile.d/*.csh)\nsource $f\nend\nunalias *\nwhich collective nodelist\n"
    assert machine.run("tcsh", "-f", stdin=login) == ours + theirs
    pages = "/usr/share/collective/man/man1/collective.1\n/opt/confluent/share/man/man1/nodepower.1\n"
    assert machine.run("bash", "-lc", "man -w collective nodepower") == pages
    assert machine.run("tcsh", "-f", stdin=login.replace("which collective nodelist", "man -w collective nodepower")) == pages
    wait_until(lambda: "Leader: mgt1" in machine.run("bash", "-lc", "collective show"), "mgt1 to lead")

    # the four files restore the member from either folder
    machine.run("tar", "-czf", "/root/mgt1.tar.gz", "-C", "/etc/collective", *KEYS)
    for folder in ("/etc/confluent", "/etc/collective"):
        machine.shell(f"systemctl stop collectived; rm -r /etc/collective/*; tar -xpzf /root/mgt1.tar.gz -C {folder};"
                      "systemctl start collectived")
        wait_until(lambda: "Leader: mgt1" in machine.run("collective", "show"), "mgt1 to lead")
        assert machine.run("ls", "/etc/confluent") == "collective.conf\n"


HOOK = """#!/bin/sh
set -eu
ip address add 192.0.2.7/32 dev lo
mkdir -p /var/lib/site
cat >/var/lib/site/nodes
systemctl restart etcd
( while :; do date; sleep 1; done ) &
echo $! >/var/lib/site/background
"""


def test_a_hook_may_do_what_root_may(boot):
    """The agent itself may not: its unit is as it is shipped."""
    machine = boot("mgt1")
    install(machine)
    found(machine)
    # the agent's unit protects /root, and hooks may lie there
    machine.write("/root/gained", HOOK, "0755")
    machine.shell("mkdir -p /etc/confluent/hooks.d; ln -s /root/gained /etc/confluent/hooks.d/manager-gained")
    machine.write("/etc/confluent/hooks.d/manager-lost", "#!/bin/sh\necho 'no such switch'; exit 3\n", "0755")
    etcd = machine.run("systemctl", "show", "-P", "MainPID", "etcd")
    machine.run("nodedefine", "n1-n3", "collective.manager=mgt1")
    wait_until(lambda: machine.has("/var/lib/site/background"), "the hook to have run")
    assert machine.run("cat", "/var/lib/site/nodes") == "n1\nn2\nn3\n"
    assert "192.0.2.7/32" in machine.run("ip", "address", "show", "dev", "lo")
    assert machine.run("systemctl", "show", "-P", "MainPID", "etcd") != etcd
    wait_until(lambda: "Quorum: True" in machine.run("collective", "show"), "etcd to be back")
    assert re.search(r"manager-gained: /root/gained, .* ok",
                     machine.run("collective", "show", "-v"))
    machine.run("noderemove", "n3")
    wait_until(lambda: "failed (exited with status 3), said no such switch" in machine.run(
        "collective", "show", "-v"), "the other hook to fail")
    machine.run("systemctl", "stop", "collectived")
    machine.shell("kill -0 $(cat /var/lib/site/background)")
    machine.run("systemctl", "start", "collectived")
    # what the units take away is still taken away
    limits = machine.run("systemctl", "show", "-P", "ProtectSystem", "-P", "NoNewPrivileges", "collectived")
    assert limits.split() == ["strict", "yes"]

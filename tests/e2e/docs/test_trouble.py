"""The procedures of docs/trouble.md, typed on three booted servers with the real confluent.

The tests share one site, and each leaves it whole. A person is slower than the agent's timers, so a server has made its
first snapshot before the next step is typed."""

import json
import re
import shutil

import pytest

from harness.base.wait import wait_until
from harness.confluent.real import BMC_PASSWORD
from harness.deployment.installer import together
from harness.machines.confluent_machine import Room
from harness.machines.confluent_steps import SIGN, enable, install, repeat
from harness.manual.guide_reader import Reader
from harness.manual.pages import blocks, read_page

pytestmark = [pytest.mark.real_confluent, pytest.mark.slow]

PAGE = "trouble.md"
ETCD = "/var/lib/collectived-etcd"
ALL = Room.NAMES
ANY, FAILS = range(256), range(1, 256)  # exit statuses


class Administrator(Reader):
    def switch_off(self, *names):
        for name in names:
            self.room.servers[name].kill()

    def on_each(self, line):
        return together(lambda name: self.type(f"[root@{name}]# {line}"), ALL)

    def sees(self, line, text):
        """Repeats a command until it prints the text, and returns all of that output."""
        def there():
            out = self.type(line, ANY)
            assert text in out, out
            return out
        return wait_until(there, f"{line} to print {text}", every=1)

    def assert_whole(self):
        self.sees("collective status --json", '"tolerated":1')
        self.type("collective status --wait")
        for name in ALL:
            assert self.type(f"[root@{name}]# collective secret get n2 secret.hardwaremanagementpassword") == \
                BMC_PASSWORD + "\n"
            # A script has confluent's own command.
            repeat(self.room.servers[name], f"nodeattrib n1 info.note={name}")
            repeat(self.room.servers[name], "nodepower n1-n3 | grep -cE '^n.: o(n|ff)$' | grep -x 3")


def set_up(server, enabled=True):
    server.provide_ssh()
    if enabled:
        enable(server)
        repeat(server, f"ls {ETCD}/snapshots/*")
    else:
        install(server)


def quoted(text):
    """A command or a message that the page has in its prose."""
    assert f"`{text}`" in read_page(f"docs/{PAGE}"), text
    return text


def typed(lines):
    return [line for line in lines if line.startswith("[root@")]


@pytest.fixture(name="site", scope="module")
def make_site():
    room = Room()
    try:
        room.boot_servers()
        room.connect_consoles()
        site = Administrator(room)
        together(set_up, room.servers.values())
        site.block("setup.md", "Found the collective and add members")
        site.type(f"nodegroupdefine compute collective.managercandidates={','.join(ALL)} bmcuser=admin "
                  f"bmcpass={BMC_PASSWORD} hardwaremanagement.method=ipmi")
        for number, name in enumerate(ALL, 1):
            site.type(f"nodedefine n{number} groups=compute bmc={room.bmc()} collective.manager={name}")
        site.assert_whole()
        yield site
    finally:
        room.close()


@pytest.fixture(name="admin")
def make_admin(site):
    yield site
    try:
        site.assert_whole()
    finally:
        print(*(server.dump() for server in site.room.servers.values()))


@pytest.mark.takes(90)
def test_a_single_server():
    """These faults need a server that is the only voter, or one that has no agent yet."""
    class SingleRoom(Room):
        NAMES = ("mgt1",)

    def sees(line, text):
        def there():
            out = server.at_prompt(line)[1]
            assert text in out, out
            return True
        wait_until(there, f"{line} to print {text}", every=1)

    room = SingleRoom()
    try:
        room.boot()
        server = room.servers["mgt1"]
        server.shell("systemctl enable --now confluent")
        repeat(server, "nodedefine n1")
        server.install_agent()
        sees("collective status", "hardware enable")
        server.type("collective hardware enable --yes")
        repeat(server, f"ls {ETCD}/snapshots/*")
        sees("collectived", quoted("already running"))

        server.shell(f"systemctl stop collectived collectived-etcd; mv {ETCD}/data /root; systemctl start collectived")
        sees("collective show", quoted("etcd has no data"))
        server.shell(f"rm -rf {ETCD}/data; mv /root/data {ETCD}; systemctl restart collectived")
        repeat(server, "nodeattrib n1 info.note=mounted")

        server.shell("cp -p /etc/collective/cfg/collective /root; truncate -s 100 /etc/collective/cfg/collective")
        server.login("systemctl restart collectived")
        sees(quoted("journalctl -u collectived"), "cfg/collective")
        assert server.login("systemctl is-active collectived")[0] != 0
        server.shell("cp -p /root/collective /etc/collective/cfg; "
                     "sed -i 's/#quota = 2048;/quota = 16;/' /etc/confluent/collective.conf; "
                     "systemctl restart collectived; systemctl restart collectived-etcd")

        repeat(server, "nodedefine big1-big300")
        sees("for n in big{1..300}; do nodeattrib $n info.note=$(printf %060000d 0) >/dev/null || break; done",
             "is reserved for failovers")
        server.type("noderemove big1-big300")
        repeat(server, "nodeattrib n1 info.note=room")
        server.type("collective status --wait")
    finally:
        room.close()


@pytest.mark.takes(60)
def test_quorum_is_false(admin):
    admin.switch_off("mgt2", "mgt3")
    assert "mgt2" in admin.sees("collective show", quoted("Quorum: False"))
    assert quoted("Collective does not have quorum") in admin.type("nodeattrib n1 info.note=refused", FAILS)
    admin.type("systemctl restart collectived")
    admin.sees("nodelist", "n1\nn2\nn3\n")
    for line in read_page(f"docs/{PAGE}").split("\n\n")[1].splitlines():
        assert "mgt" in admin.type(line.strip().split("#")[0], ANY)
    admin.switch_off("mgt1")
    admin.switch_on(*reversed(ALL))


@pytest.mark.takes(90)
def test_a_majority_is_lost(admin):
    rescue, headline = blocks("A majority of the servers is lost", PAGE)[0]
    admin.switch_off("mgt1", "mgt2")
    admin.sees("[root@mgt3]# collective show", "Quorum: False")
    out = admin.type(f"{rescue} <<<mgt1,mgt2")
    assert "A new etcd runs on mgt3; the other members follow by themselves" in out
    assert headline in out
    repeat(admin.mgt3, "nodepower n1 | grep -E '^n1: o(n|ff)$'")
    admin.switch_on("mgt1", "mgt2")


@pytest.mark.takes(90)
def test_only_a_snapshot_and_the_caches_are_left(admin):
    snapshots, (merge,) = blocks("A majority of the servers is lost", PAGE)[-2:]
    show, rescue = typed(snapshots)
    admin.type("[root@mgt3]# collective snapshot")
    admin.type("nodeattrib n1 location.room=later")
    admin.sees("[root@mgt3]# nodeattrib n1 location.room", "later")
    admin.on_each("systemctl stop collectived collectived-etcd")
    admin.on_each(f"rm -r {ETCD}/data*")
    admin.on_each("systemctl start collectived")
    admin.sees("[root@mgt3]# collective show", "Quorum: False")
    snapshot = re.search(r"mgt3@\S+-manual", admin.type(show))[0]
    admin.type(re.sub(r"mgt1@\S+", f"{snapshot} <<<yes", rescue))
    assert "later" not in admin.type("[root@mgt3]# nodeattrib n1 location.room")
    saved = re.search(r"/\S+/saved-[\w-]+", admin.sees("[root@mgt3]# collective show", "/saved-"))[0]
    admin.type("[root@mgt3]# " + re.sub(r"/\S+", saved, merge))
    admin.sees("nodeattrib n1 location.room", "later")
    remove_saved_caches(admin)


def remove_saved_caches(admin):
    for name in ALL:
        admin.sees(f"[root@{name}]# collective show", "Quorum: True")
    admin.on_each("rm -f /var/lib/collectived/copy/saved-*")


@pytest.mark.takes(150)
def test_all_servers_are_lost(admin):
    unpack, (rescue,), (invite,), finish = blocks("All servers are lost", PAGE)
    for name in ("mgt1", "mgt2"):
        # This site does not deploy, so it keeps only the private keys.
        admin.type(f"[root@{name}]# mkdir -p /var/lib/confluent/public/site; chown -R confluent: /var/lib/confluent; "
                   "osdeploy initialize -s -a && rm -r /var/lib/confluent/public")
        admin.type(f"[root@{name}]# " + " && ".join(blocks("Each night, to another host", "backup.md")[0]))
    admin.switch_off(*ALL)
    for server in admin.room.servers.values():
        shutil.rmtree(server.disk)
    admin.switch_on(*ALL)
    # `hardware enable` can wait, but need not.
    together(lambda server: set_up(server, enabled=server.name == "mgt2"), admin.room.servers.values())

    unpack = [line.replace("-Mon.", "-*.") for line in unpack]
    for line in unpack:
        admin.type(line)
    out = admin.type(rescue)
    assert "WARNING" not in out and "another" not in out
    for line in unpack:
        admin.type(line.replace("mgt1", "mgt2"))
    admin.type("[root@mgt3]# " + quoted("collective hardware enable") + " <<<y")
    admin.sees("collective show --json", '"offline":["mgt3"]')
    admin.type(invite)
    admin.on_each(quoted("collective hardware enable") + " <<<y")
    for line in finish:
        admin.type(line)

    # The new confluent had another master key. Nodes trust the former SSH authority, which only the former key opens.
    for name in ("mgt1", "mgt2"):
        admin.type(f"[root@{name}]# {SIGN}")
        admin.type(f"[root@{name}]# systemctl restart confluent")
        admin.type(f"[root@{name}]# {SIGN}")


@pytest.mark.takes(90)
def test_etcd_was_emptied(admin):
    (save,), forget, found = blocks("etcd was emptied", PAGE)
    admin.type("collective " + quoted("etcdctl del --prefix /confluent/"))
    for name in ALL:
        admin.sees(f"[root@{name}]# collective status", "create a new collective")
    assert "3 nodes" in admin.type(save)
    admin.on_each(" && ".join(forget))
    for line in [found[0], found[0].replace("mgt2", "mgt3"), *found[1:]]:
        admin.type(line)
    admin.on_each("rm -rf /root/nodes /root/former-collective")


@pytest.mark.takes(90)
def test_all_servers_have_other_addresses(admin):
    hosts = [server.host for server in admin.room.servers.values()]
    for addresses in ([f"10.77.0.{100 + host.number}" for host in hosts], [host.ip for host in hosts]):
        moves = "; ".join(f"s/^{host.ip} /{address} /" for host, address in zip(hosts, addresses))
        admin.switch_off(*ALL)
        for host, address in zip(hosts, addresses):
            admin.room.wire.readdress(host, address)
        admin.switch_on(*ALL)
        admin.on_each(f"sed -i '{moves}' /etc/hosts")
        out = admin.sees("collective rescue </dev/null", "their addresses have changed")
        assert "Given up" not in out
        newer = re.search(r"(mgt\d) has newer data", out)
        admin.type(f"[root@{newer[1] if newer else 'mgt1'}]# {quoted('collective rescue')} <<<yes")
        admin.assert_whole()


@pytest.mark.takes(60)
def test_the_log_of_one_etcd_is_missing(admin):
    admin.type("[root@mgt2]# systemctl stop collectived collectived-etcd")
    admin.type(f"[root@mgt2]# rm {ETCD}/data/member/{quoted('wal/*.wal')}")
    admin.type("[root@mgt2]# systemctl start collectived")
    repeat(admin.mgt2, f"ls {ETCD}/data/member/wal/*.wal")


@pytest.mark.takes(60)
def test_the_quota_is_raised(admin):
    admin.on_each("sed -i 's/#quota = 2048;/quota = 3072;/' /etc/confluent/collective.conf")
    for name, server in admin.room.servers.items():
        admin.type(f"[root@{name}]# systemctl restart collectived && systemctl restart {quoted('collectived-etcd')}")
        config = repeat(server, "pgrep -ax etcd | grep -o 'config-file=[^ ]*'").strip().split("=")[1]
        assert json.loads(server.run("cat", config))["quota-backend-bytes"] == 3072 << 20
        # The other members may not have noticed the restart yet.
        admin.sees(f"[root@{name}]# collective status --json", '"tolerated":1')


@pytest.mark.takes(90)
def test_etcd_was_restored(admin):
    _, (adopt, accepted) = blocks("etcd was restored or replaced", PAGE)
    admin.on_each("systemctl stop collectived collectived-etcd")
    admin.on_each(f"cp -a {ETCD}/data /root/data && systemctl start collectived")
    admin.assert_whole()
    admin.type("for u in $(seq 100); do nodeattrib n1 location.u=$u; done")
    admin.on_each("systemctl stop collectived collectived-etcd")
    admin.on_each(f"rm -r {ETCD}/data && mv /root/data {ETCD} && systemctl start collectived")
    for name in ALL:
        admin.sees(f"[root@{name}]# collective show", "etcd went back")
    for name in ALL:
        assert accepted in admin.type(adopt.replace("mgt1", name))
    remove_saved_caches(admin)


@pytest.mark.takes(60)
def test_hardware_errors_and_their_remedies(admin):
    admin.type("collective pause")
    admin.type("nodeattrib n2 collective.manager=mgt2")
    admin.type("[root@mgt2]# systemctl stop confluent")
    admin.sees("nodepower n2", quoted("mgt2: the program for hardware is not running"))
    assert "inactive" in admin.type("[root@mgt2]# " + quoted("systemctl status confluent"), (3,))
    admin.type("[root@mgt2]# systemctl start confluent")
    admin.sees("nodepower n2", "n2: o")

    admin.type("[root@mgt2]# systemctl stop collectived-bridge")
    admin.sees("nodepower n2", quoted("the bridge does not answer"))
    admin.type("[root@mgt2]# " + quoted("systemctl restart collectived-bridge"))
    admin.sees("nodepower n2", "n2: o")

    admin.switch_off("mgt2")
    admin.sees("nodepower n2", quoted("Collective member MEMBER is unreachable").replace("MEMBER", "mgt2"))
    assert "n2: o" in admin.type(quoted("collective on --here") + " nodepower n2")
    admin.sees(quoted("collective plan"), "paused")
    admin.type(quoted("nodeattrib NODERANGE collective.manager=mgt1").replace("NODERANGE", "n2"))
    admin.sees("nodepower n2", "n2: o")
    admin.switch_on("mgt2")
    admin.type("collective resume")

    admin.type("nodedefine n4 bmc=n4-bmc")
    assert quoted("no member manages this node") in admin.type("nodepower n4", FAILS)
    admin.type("noderemove n4")
    admin.type(quoted("collective log apikey debug"))


@pytest.mark.takes(60)
def test_members_that_do_not_start_or_join(admin):
    admin.type("[root@mgt3]# chmod 644 /etc/collective/cfg/collective; systemctl restart collectived", (0, 1))
    admin.sees("[root@mgt3]# " + quoted("journalctl -u collectived"), quoted("chmod 600"))
    admin.type("[root@mgt3]# chmod 600 /etc/collective/cfg/collective; systemctl restart collectived")
    admin.assert_whole()

    admin.type(quoted("collective drain mgt2"))
    admin.type("collective undrain mgt2")
    admin.type("collective drain mgt3")
    admin.switch_off("mgt3")
    repeat(admin.mgt1, "collective delete mgt3")
    admin.switch_on("mgt3")
    admin.sees("[root@mgt3]# collective show; collective status", quoted("redo invitation process"))
    token = admin.type(quoted("collective invite NAME").replace("NAME", "mgt3") + " 2>/dev/null").strip()
    for server, error in (("mgt9", "unknown host name"), ("mgt1:13009", "Connection refused"),
                          ("mgt2", "Invalid token")):
        assert quoted(error) in admin.type(f"[root@mgt3]# collective join {server} -i - <<<'{token}'", FAILS)
    admin.type(f"[root@mgt3]# collective join mgt1 -i - <<<'{token}'")


@pytest.mark.takes(60)
def test_a_copy_of_a_member_joins_under_its_own_name(admin):
    admin.type("[root@mgt3]# systemctl stop collectived collectived-etcd")
    repeat(admin.mgt1, "collective delete mgt3")
    files = admin.mgt2.run("sh", "-c", "tar -cP /etc/collective | base64")
    admin.room.servers["mgt3"].run("sh", "-c", "base64 -d | tar -xpP", stdin=files)
    admin.type(f"[root@mgt3]# rm -rf {ETCD}/data /var/lib/collectived/* && systemctl start collectived")
    admin.sees("[root@mgt3]# collective show", "another agent named mgt2 is active")
    admin.type("collective invite mgt3 | ssh mgt3 /usr/bin/collective join mgt1 -i -")

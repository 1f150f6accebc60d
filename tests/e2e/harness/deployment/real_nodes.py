"""Booted servers that deploy with the real confluent and Apache, and nodes that run its programs and scripts.

OSDEPLOY is the folder confluent_osdeploy of confluent's source, in which the programs of utils/ have been built. The
nodes have the profile of Enterprise Linux. Anaconda's part is left out: a test runs post.sh and firstboot.sh itself.

The members talk on the wire. Nodes and VRRP need broadcasts, so each machine has a further interface on a bridge."""

import json
import os
import pathlib
import shutil
import subprocess

from ..base.required import missing
from ..base.wait import wait_until
from ..machines.confluent_machine import Room, Server
from ..machines.confluent_steps import enable, repeat
from ..network.netns import Host
from .installer import together

OSDEPLOY = os.environ.get("OSDEPLOY", "")
FILES = "/var/lib/confluent"
MODULES = "mpm_event authz_core alias proxy proxy_http ssl substitute".split()
# apiclient names the interface by the index that one server has announced, and may then ask another server. So all have
# the same index at each boot, as servers of one model do.
LAN_INDEX = 100

APACHE = "".join(f"LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so\n" for name in MODULES) + f"""
ServerName server
User nobody
Group nobody
DefaultRuntimeDir /run
PidFile /run/httpd.pid
ErrorLog /var/log/httpd.log
Listen 443
IncludeOptional /etc/httpd/conf.d/*.conf
<VirtualHost *:443>
SSLEngine on
SSLCertificateFile /etc/ssl/server.pem
SSLCertificateKeyFile /etc/ssl/server.key
Alias /confluent-public {FILES}/public
ProxyPass /confluent-api/ http://127.0.0.1:4005/ retry=0 disablereuse=on
</VirtualHost>
"""
HTTPD = "[Service]\nExecStart=/usr/sbin/apache2 -DFOREGROUND\nExecReload=kill -USR1 $MAINPID\n"
WANTED = "[Install]\nWantedBy=multi-user.target\n"
SSHD = "[Service]\nExecStart=/usr/sbin/sshd -D\nRuntimeDirectory=sshd\nKillMode=process\n"

# The site's scripts. The first one lasts until the test lets it go on.
SCRIPTS = {"1-hold": "touch /root/{0}.held; until [ -e /root/{0}.go ]; do sleep 0.2; done",
           "2-mark": "touch /root/{0}.done"}

# What the initramfs and the kickstart do. $1: the server that the node takes; without one, apiclient chooses.
BEGIN = """
cd /etc/confluent
api="python3 /opt/confluent/bin/apiclient"
if [ -z "$1" ]; then
    $api /confluent-api/self/deploycfg2
else
    clortho "$(hostname)" "$1" >confluent.apikey
    curl -fsS "https://$1/confluent-api/self/deploycfg2" \\
        -H "CONFLUENT_NODENAME: $(hostname)" -H "CONFLUENT_APIKEY: $(cat confluent.apikey)"
fi >/root/deploycfg
mv /root/deploycfg confluent.deploycfg
for script in functions post.sh firstboot.sh; do
    $api /confluent-public/os/el/scripts/$script -o $script
done
bash functions run_remote setupssh
"""


def ip(host, *lines):
    subprocess.run([*host.enter, "ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)


class Plugged(Server):
    """`address` is the one in the network of the nodes. A machine with the host of a former one is its next boot."""

    def __init__(self, room, name, host=None):
        number = int(name[3:]) if name.startswith("mgt") else 100 + int(name[1:])
        self.address, self.mac = f"10.1.0.{number}", f"02:00:00:00:00:{number:02x}"
        self.has_power = True
        host = host or room.wire.host(name)
        # The kernel takes the peer's index only if the other end has one, too.
        ip(room.switch, f"link add {name} index {1000 + number} up master bridge type veth "
           f"peer name lan index {LAN_INDEX} address {self.mac} netns /proc/{os.getpid()}/fd/{host.namespace}")
        ip(host, f"address add {self.address}/16 brd + dev lan", "link set lan up")
        super().__init__(room, name, host)

    def software(self):
        files, binds = super().software()
        files["etc/passwd"] += "nobody:x:65534:65534::/:/bin/false\nsshd:x:914:65534::/:/bin/false\n"
        files["etc/group"] += "nobody:x:65534:\n"
        return files | {"etc/vconsole.conf": "KEYMAP=us\n", "etc/locale.conf": "LANG=C.UTF-8\n"}, binds

    def power_off(self):
        """The cable goes first, so that the peers of its connections hear nothing."""
        self.has_power = False
        ip(self.room.switch, f"link delete {self.name}")
        self.kill()
        self.names.close()


class Deployer(Plugged):
    web_server = "httpd"

    def software(self):
        files, binds = super().software()
        return (files | {"etc/apache2/apache2.conf": APACHE, "etc/systemd/system/httpd.service": HTTPD + WANTED},
                [*binds, f"--bind={self.share()}:{FILES}"])

    def share(self):
        """The folder of this host in which the server finds the shared files."""
        return self.room.shared

    def furnish(self):
        """What the site's installation of the OS provides."""
        self.shell("for n in 1 2 3 4 5 6; do echo 10.1.0.10$n n$n; done >>/etc/hosts; mkdir -p /etc/ssh\n"
                   "mkdir -p /etc/keepalived /etc/httpd/conf.d\n"
                   "ssh-keygen -q -t ed25519 -N '' -f ~root/.ssh/id_ed25519")

    def initialize(self):
        self.furnish()
        self.type(f"osdeploy initialize -u -s -a -t && systemctl enable --now {self.web_server}")

    def holds(self, address):
        return self.has_power and f" {address}/" in self.run("ip", "-o", "address")


class Node(Plugged):
    def __init__(self, room, name):
        host = Host(name, 200 + len(room.nodes))
        # copernicus crashes on an interface without a hardware address.
        ip(host, "link delete wire")
        super().__init__(room, name, host)

    def software(self):
        files, _ = super().software()
        return (files | {"etc/systemd/system/sshd.service": SSHD,
                         "etc/ssh/sshd_config": "UsePAM no\nPrintLastLog no\n", "etc/shadow": "root:*:1::::::\n"},
                [f"--bind-ro={self.room.shared}/public/site:/srv/site", f"--bind-ro={OSDEPLOY}:/srv/osdeploy"])

    def unpack(self):
        """Gives it the contents of the initramfs."""
        self.wait().shell("mkdir -p /etc/confluent /etc/ssl/certs /etc/pki/tls/certs; cd /etc/confluent\n"
                          "tar -xf /srv/site/initramfs.tgz; cp confluent_uuid /; cat tls/*.pem >ca.pem\n"
                          "cp ca.pem /etc/ssl/certs/ca-certificates.crt; ln -sf bash /bin/sh\n"
                          "cd /srv/osdeploy; cp -r common/initramfs/opt /; cp utils/clortho utils/copernicus /usr/bin\n"
                          "ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key; systemctl start sshd")

    def search(self):
        """Returns the IPv4 addresses that have answered."""
        lines = self.shell("copernicus >/etc/confluent/confluent.info; cat /etc/confluent/confluent.info").splitlines()
        return {line.split()[1] for line in lines if line.startswith("MANAGER: 10.")}

    def begin(self, server=None):
        """Returns the server that its scripts will use."""
        self.shell("cd /etc/confluent; rm -f /root/*.held /root/*.go /root/*.done confluent.* *.sh functions")
        wait_until(lambda: server.address in self.search() if server else self.search(), "an answer")
        self.run("sh", "-ec", BEGIN, "sh", server.address if server else "")
        address = self.configured("deploy_server")
        holders = [one for one in self.room.servers.values() if one.holds(address)]
        assert holders, self.shell("cd /etc/confluent; cat confluent.info confluent.deploycfg")
        return holders[0]

    def configured(self, key):
        return self.shell(f"sed -n 's/^{key}: //p' /etc/confluent/confluent.deploycfg").strip()

    def enter(self, stage):
        """Runs post.sh or firstboot.sh as far as the site's first script."""
        self.run("systemd-run", "--collect", f"--unit={stage}", "bash", f"/etc/confluent/{stage}.sh")
        wait_until(lambda: self.has(f"/root/{stage}.held"), f"{stage}.sh on {self.name}", every=0.5)

    def leave(self, stage):
        """Lets the script run to its end. Returns whether the site's second script has run."""
        self.run("touch", f"/root/{stage}.go")
        wait_until(lambda: self.ask("systemctl", "is-active", stage)[0] != 0, f"{stage}.sh to end", every=0.5)
        return self.has(f"/root/{stage}.done")

    def finish(self):
        """From within post.sh."""
        assert self.leave("post")
        self.enter("firstboot")
        assert self.leave("firstboot")

    def dump(self):
        return f"---- {self.name}\n" + self.run("sh", "-c", "tail -n 25 /var/log/confluent/*", check=False)


class Cluster(Room):
    """Three members, and the nodes n1 to n3 in the group compute."""

    SERVER = Deployer
    INVITER = "mgt1"

    def __init__(self):
        if not os.access(f"{OSDEPLOY}/utils/clortho", os.X_OK):
            missing("OSDEPLOY is not confluent's folder confluent_osdeploy, with built programs in utils/")
        for program in ("apache2", "keepalived", "sshd", "rsync", "ping"):
            if not shutil.which(program):
                missing(f"{program} is not installed")
        super().__init__()
        self.nodes = []
        self.shared = pathlib.Path(self.folder, "shared")
        self.shared.mkdir()
        os.chown(self.shared, 913, 913)
        self.switch = Host("switch", 250)
        ip(self.switch, "link add name bridge up type bridge mcast_snooping 0")

    def boot(self):
        self.boot_servers()
        first, *others = self.servers.values()
        together(enable, self.servers.values())
        for server in others:
            self.join(server)
        for server in self.servers.values():
            server.initialize()
        together(lambda server: server.type("osdeploy initialize -k"), self.servers.values())
        self.add_profile()
        first.type("nodegroupdefine compute collective.managercandidates=mgt1,mgt2,mgt3")
        self.add_nodes(first)
        together(Node.unpack, self.nodes)
        repeat(first, "collective status --wait --timeout 60")

    def add_nodes(self, first):
        for number in (1, 2, 3):
            node = Node(self, f"n{number}")
            self.nodes.append(node)
            first.type(f"nodedefine {node.name} groups=compute collective.manager=mgt{number} net.hwaddr={node.mac} "
                       f"net.ipv4_address={node.address}/16")

    def join(self, server):
        token = self.servers["mgt1"].type(f"collective invite {server.name}").strip()
        server.type(f"echo {token} | collective join {self.INVITER} -i -")
        key = "cat /etc/collective/confluent-master.key"
        repeat(server, f"[ $({key}) = {self.servers['mgt1'].type(key).strip()} ]")
        repeat(server, "collective show -v | grep 'permit.*serving'")

    def add_profile(self):
        profile = self.shared / "public/os/el"
        for source in ("common/profile", "el8/profiles/default"):
            shutil.copytree(f"{OSDEPLOY}/{source}", profile, dirs_exist_ok=True,
                            ignore=shutil.ignore_patterns(".gitignore"))
        (profile / "boot.ipxe").touch()
        (profile / "syncfiles").write_text(f"{FILES}/public/os/el/syncfiles -> /etc/synced\n")
        for stage in ("post", "firstboot"):
            for name, line in SCRIPTS.items():
                (profile / f"scripts/{stage}.d/{name}").write_text(f"#!/bin/sh\n{line.format(stage)}\n")

    def power_on(self, name):
        self.servers[name] = self.SERVER(self, name, self.servers[name].host)
        return self.servers[name].wait()

    def close(self):
        for node in self.nodes:
            node.kill()
            node.names.close()
            node.host.close()
        super().close()
        self.switch.close()


def findings(server, command="status"):
    return {row["id"]: row for row in json.loads(server.login(f"collective {command} --json")[1])["findings"]}


def begin(node, server=None):
    """Leaves the node in the middle of post.sh, and returns its server."""
    node.room.servers["mgt1"].type(f"nodedeploy {node.name} -n el -p")
    server = node.begin(server)
    node.enter("post")
    return server


def assert_installed(server, nodes):
    for node in nodes:
        assert server.type(f"nodedeploy {node.name}") == f"{node.name}: completed: el\n"
        assert node.has("/etc/synced")


def settle(server):
    repeat(server, "collective status --wait --timeout 20")

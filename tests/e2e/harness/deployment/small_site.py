"""A Cluster (real_nodes.py) whose BMCs, file server and router are in the nodes' subnet, as most small sites have them.

The kernel need not have NFS, so the share is sshfs without SSH. It waits while its server is out of
reach. mgt3 runs nginx."""

import os
import pathlib
import shutil
import subprocess
import threading

from ..base.process import Process
from ..base.required import missing
from ..base.wait import wait_until
from ..confluent.real import BMC_PASSWORD, BMC_USER, Bmc
from ..confluent.serial import Serial
from ..network.netns import Host
from .real_nodes import FILES, WANTED, Cluster, Deployer, Node, ip

FILE_SERVER, ROUTER, RELAY = "10.1.0.200", "10.1.0.254", "10.3.0.254"
SFTP = "/usr/lib/openssh/sftp-server"
EXPORT = f"""mount -n --bind "$0" /etc/passwd
exec setpriv --reuid=913 --regid=913 --clear-groups --pdeathsig=KILL \\
    socat -d -d TCP-LISTEN:2049,fork,reuseaddr,nodelay EXEC:{SFTP}
"""
NGINX = f"""
user nobody nobody;
pid /run/nginx.pid;
error_log /var/log/httpd.log;
events {{}}
http {{
    access_log off;
    include /etc/nginx/conf.d/*.conf;
    server {{
        listen 443 ssl; listen [::]:443 ssl;
        server_name server; ssl_certificate /etc/ssl/server.pem; ssl_certificate_key /etc/ssl/server.key;
        location /confluent-public/ {{ alias {FILES}/public/; }}
        location /confluent-api/ {{
            proxy_pass http://127.0.0.1:4005/;
            proxy_set_header X-Forwarded-Host $http_host;
            proxy_set_header X-Forwarded-For $remote_addr;
        }}
        underscores_in_headers on;
    }}
}}
"""
NGINX_UNIT = """[Service]
ExecStart=/usr/sbin/nginx -g 'daemon off;'
ExecReload=kill -HUP $MAINPID
StateDirectory=nginx
"""


class Head(Deployer):
    """It also has the subnets 10.4.0.0/24 and fd01::/64 on the nodes' wire."""

    def software(self):
        files, binds = super().software()
        number = self.name[3:]
        ip(self.host, f"address add 10.4.0.{number}/24 dev lan", f"address add fd01::{number}/64 dev lan nodad",
           f"route replace 10.3.0.0/24 via {ROUTER}")
        if self.name == "mgt3":
            # The alias lets the tests and the manual call all web servers alike.
            self.web_server = "nginx"
            del files["etc/systemd/system/httpd.service"]
            files |= {"etc/nginx/nginx.conf": NGINX, "etc/nginx/conf.d/empty.conf": "",
                      "etc/systemd/system/nginx.service": NGINX_UNIT + WANTED + "Alias=httpd.service\n"}
        return files, binds

    def share(self):
        folder = pathlib.Path(self.room.folder, f"share-{len(self.room.mounts)}")
        folder.mkdir()
        options = "directport=2049,allow_other,dir_cache=no,reconnect"
        self.sshfs = Process("sshfs", [*self.host.enter, "sshfs", "-f", "-o", options,
                                       f"{FILE_SERVER}:{self.room.shared}", str(folder)])
        self.room.mounts[folder] = self.sshfs
        wait_until(lambda: os.path.ismount(folder), "the share")
        return folder

    def kill(self):
        """No signal ends a process that waits for the share."""
        self.sshfs.kill()
        super().kill()


class RoutedNode(Node):
    """It is behind the router, where no search finds a server."""

    def __init__(self, room, name):
        super().__init__(room, name)
        self.address = self.address.replace("10.1.", "10.3.")
        ip(room.switch, f"link set {name} master far")
        ip(self.host, "address flush dev lan scope global", f"address add {self.address}/24 dev lan",
           f"route add default via {RELAY}")

    def search(self):
        servers = {one.address for one in self.room.servers.values()}
        self.write("/etc/confluent/confluent.info", f"NODENAME: {self.name}\n")
        return servers


class SmallSite(Cluster):
    """The members talk in the nodes' subnet. n1 has its address in an attribute, n2 in /etc/hosts, n3 by DHCP, and n4
    is behind a relay."""

    SERVER = Head
    INVITER = "10.1.0.1"

    def __init__(self):
        for program in ("sshfs", "socat", "nginx", SFTP):
            if not shutil.which(program):
                missing(f"{program} is not installed")
        super().__init__()
        self.mounts, self.boxes = {}, []
        os.chmod(self.folder, 0o711)
        files = self.box("files", FILE_SERVER)
        self.serial = Serial(files.run(Serial.listen))
        self.serial.address = f"{FILE_SERVER}:{self.serial.port}"
        self.router = self.box("router", ROUTER)
        ip(self.switch, "link add name far up type bridge",
           f"link add uplink up master far type veth peer name far "
           f"netns /proc/{os.getpid()}/fd/{self.router.namespace}")
        ip(self.router, f"address add {RELAY}/24 dev far", "link set far up")
        subprocess.run([*self.router.enter, "sysctl", "-qw", "net.ipv4.ip_forward=1"], check=True)
        passwd = pathlib.Path(self.folder, "passwd")
        passwd.write_text("confluent:x:913:913::/:/bin/false\n", "ascii")
        self.exports = Process("socat", [*files.enter, "unshare", "--mount", "sh", "-ec", EXPORT, str(passwd)],
                               own_group=True)
        self.exports.wait_for_line("listening")

    def box(self, name, address):
        host = Host(name, 210 + len(self.boxes))
        self.boxes.append(host)
        ip(self.switch, f"link add {name} up master bridge type veth peer name lan "
           f"netns /proc/{os.getpid()}/fd/{host.namespace}")
        ip(host, f"address add {address}/16 dev lan", "link set lan up")
        return host

    def add_nodes(self, first):
        self.nodes = [Node(self, "n1"), Node(self, "n2"), Node(self, "n3"), RoutedNode(self, "n4")]
        addressing = ["net.ipv4_address=10.1.0.101/16", "", "net.ipv4_method=dhcp",
                      f"net.ipv4_address=10.3.0.104/24 net.ipv4_gateway={RELAY} trusted.subnets=10.3.0.0/24"]
        for server in self.servers.values():
            server.shell("sed -i 's/10.1.0.104/10.3.0.104/' /etc/hosts")
        for number, (node, attributes) in enumerate(zip(self.nodes, addressing)):
            address = f"10.1.1.{number + 1}"
            host = self.box(f"bmc{number}", address)
            self.bmcs.append(Bmc(host.enter, os.path.join(self.folder, host.name), address, self.serial.address))
            first.type(f"nodedefine {node.name} groups=compute collective.manager=mgt{number % 3 + 1} {attributes} "
                       f"net.hwaddr={node.mac} hardwaremanagement.method=ipmi bmc={address} bmcuser={BMC_USER} "
                       f"bmcpass={BMC_PASSWORD}")

    def close(self):
        for folder, process in self.mounts.items():
            process.kill()
            subprocess.run(["umount", "-c", "-l", folder], check=False)
        os.killpg(self.exports.pid, 9)
        self.exports.kill()
        super().close()
        for host in self.boxes:
            host.close()


class Operator(threading.Thread):
    """Runs `nodepower` for these nodes on that server again and again, for the duration of a `with` block."""

    def __init__(self, server, noderange="compute"):
        super().__init__()
        self.server, self.noderange = server, noderange
        self.rounds, self.failures = 0, []
        self.ended = threading.Event()

    def run(self):
        while not self.ended.wait(0.5) or not self.rounds:
            answer = self.server.login(f"nodepower {self.noderange}")
            self.rounds += 1
            if answer[0] != 0 or answer[2]:
                self.failures.append(answer)

    def __enter__(self):
        self.start()

    def __exit__(self, kind, *_):
        self.ended.set()
        self.join()
        assert kind or not self.failures, (self.rounds, self.failures)

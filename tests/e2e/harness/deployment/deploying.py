"""A site that deploys. Each server is a host on a wire, with a confluent that follows its agent, the files that
`osdeploy initialize` makes, a web server and a TFTP server."""

import contextlib
import http.server
import os
import pathlib
import shutil
import socket
import ssl
import struct
import subprocess

from .. import EVENTUALLY
from ..base.required import missing
from ..base.wait import wait_until
from ..confluent.confluents import RealConfluents, StandIns
from ..confluent.following import RealServer, Server
from ..confluent.real import CONFLUENT
from ..standins.follower_link import spawn


def run(*argv, **kwargs):
    subprocess.run([str(word) for word in argv], check=True, capture_output=True, timeout=EVENTUALLY, **kwargs)


def newc(name, data):
    """An entry of a cpio archive."""
    fields = [0, 0o100644, 0, 0, 1, 0, len(data), 0, 0, 0, 0, len(name) + 1, 0]
    head = b"070701" + b"".join(b"%08X" % field for field in fields) + name.encode() + b"\0"
    return head + bytes(-len(head) % 4) + data + bytes(-len(data) % 4)


# Those that `osdeploy initialize -p` installs for x86_64.
BOOT_FILES = "ipxe.efi", "ipxe.kkpxe", "ipxe-shim.efi"


class Deployer(Server):
    """`files` is its /var/lib/confluent, `etc` its /etc/confluent. `api` is the status of /confluent-api/, or None for
    confluent's. `boot_files` are those that its TFTP server sends."""

    UDP_PORTS = {67, 69, 1900, 4011}  # at which the test listens

    def __init__(self, agent, version="3.15.6"):
        super().__init__(agent, version)
        self.files = pathlib.Path(agent.home, "confluent/var/lib" if self.confluent else "files")
        self.files.mkdir(parents=True)
        agent.config["hardware"]["files"] = str(self.files)
        agent.write_config()
        agent.enter = [*agent.enter, "unshare", "--mount"]
        self.etc, self.site = pathlib.Path(self.folder), self.files / "public/site"
        self.udp, self.web, self.tls = {}, None, None
        self.api, self.boot_files = None, BOOT_FILES

    def shell(self, script, *arguments, **kwargs):
        """Runs it in the agent's mount namespace."""
        run("nsenter", "-m", "-t", self.agent.process.pid, "sh", "-ec", script, "sh", *arguments, **kwargs)

    # files

    def make_ssh_key(self, name, passphrase):
        for old in self.etc.glob(f"ssh/{name}*"):
            old.unlink()
        run("ssh-keygen", "-t", "ed25519", "-a", "1", "-N", passphrase, "-f", self.etc / "ssh" / name)

    def make_ssh_keys(self):
        (self.etc / "ssh").mkdir()
        for name in ("ca", "automation"):
            self.make_ssh_key(name, self.master_key)

    def initialize(self, site):
        """Makes its keys, and publishes them in that folder."""
        self.make_ssh_keys()
        (self.etc / "tls").mkdir(exist_ok=True)
        for folder in ("ssh", "tls"):
            (site / folder).mkdir(parents=True, exist_ok=True)
        for name, suffix in (("ca", "ca"), ("automation", "automationpubkey")):
            shutil.copy(self.etc / f"ssh/{name}.pub", site / f"ssh/{self}.{suffix}")
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj",
            f"/CN={self}", "-addext", f"subjectAltName=IP:{self.agent.host.ip}", "-keyout", "key.pem", "-out",
            "cacert.pem", cwd=self.etc / "tls")
        shutil.copy(self.etc / "tls/cacert.pem", site / f"tls/{self}.pem")
        (site / f"tls/{self.agent.host.number:08x}.0").symlink_to(f"{self}.pem")

    def pack(self):
        names = [self.site / "confluent_uuid", *self.site.glob("ssh/*"), *self.site.glob("tls/*")]
        (self.site / "initramfs.cpio").write_bytes(b"".join(
            newc(str(path.relative_to(self.site)),
                 os.readlink(path).encode() if path.is_symlink() else path.read_bytes())
            for path in names) + newc("TRAILER!!!", b""))

    def add_profile(self, name, boots=("boot.ipxe", "boot.img")):
        profile = self.files / "public/os" / name
        (profile / "boot/initramfs").mkdir(parents=True)
        (profile / "boot/initramfs/site.cpio").symlink_to("../../../../site/initramfs.cpio")
        for file in ("profile.yaml", *boots):
            (profile / file).write_text(name)

    # services

    def show_certificate(self, owner):
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(owner.etc / "tls/cacert.pem", owner.etc / "tls/key.pem")

    def serve(self):
        """Starts what does not run."""
        def bind(port):
            made = socket.socket(type=socket.SOCK_DGRAM)
            made.bind(("", port))
            return made
        self.api, self.boot_files = None, BOOT_FILES
        self.show_certificate(self)
        for port in self.UDP_PORTS - set(self.udp):
            self.udp[port] = self.agent.host.run(lambda port=port: bind(port))
            if port == 69:
                spawn(self._serve_tftp, self.udp[port])
        if not self.web:
            self.web = self.agent.host.run(lambda: socket.create_server(("", 443)))
            spawn(self._serve_web, self.web)

    def listens(self):
        bound = pathlib.Path(f"/proc/{self.agent.process.pid}/net/udp").read_text(encoding="ascii")
        return all(f":{port:04X} " in bound for port in Deployer.UDP_PORTS)

    def close(self, port):
        listener = self.udp.pop(port, None) if port != 443 else self.web
        self.web = None if port == 443 else self.web
        if listener:
            with contextlib.suppress(OSError):
                listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def _serve_tftp(self, listener):
        with contextlib.suppress(OSError):
            while (got := listener.recvfrom(512))[0]:
                if got[0].startswith(b"\0\1"):
                    found = got[0].decode() in (f"\0\1confluent/x86_64/{name}\0octet\0" for name in self.boot_files)
                    listener.sendto(b"\0\3\0\1iPXE" if found else b"\0\5\0\1not found\0", got[1])

    def api_status(self):
        return 401

    def _serve_web(self, listener):
        server = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                path = server.files / self.path.replace("/confluent-public", "public")
                if self.path == "/confluent-api/":
                    self.send_response(server.api or server.api_status())
                else:
                    self.send_response(200 if path.is_file() else 404)
                body = path.read_bytes() if self.path != "/confluent-api/" and path.is_file() else b""
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        def session(connection, peer):
            with contextlib.suppress(OSError), self.tls.wrap_socket(connection, server_side=True) as secure:
                Handler(secure, peer, None)

        with contextlib.suppress(OSError):
            while True:
                spawn(session, *listener.accept())


class RealDeployer(RealServer, Deployer):
    """The real confluent listens for nodes, answers behind the web server, and makes the SSH keys."""

    UDP_PORTS = {69}

    def make_ssh_keys(self):
        self.confluent.run("osdeploy", "initialize", "-s", "-a")

    def api_status(self):
        try:
            return self.confluent.http("GET", "/")[0]
        except OSError:
            return 503


class Deployers(StandIns):
    """The confluents of a Site, with the files and services that deployment needs."""

    needs_wire = True

    def __init__(self, real=bool(CONFLUENT)):
        super().__init__()
        self.real, self.original = real, None
        if real:
            self.complaint = RealConfluents.complaint

    def attach(self, site):
        if not shutil.which("ssh-keygen"):
            missing("ssh-keygen is not installed")
        super().attach(site)
        self.original = pathlib.Path(site.folder, "original")

    def make_server(self, agent):
        if not self.real:
            return Deployer(agent)
        server = RealDeployer(agent, None)
        self.site.cleanup.callback(server.system.close)
        return server

    def start(self, size=3):
        """Nobody deploys yet."""
        self.site.start_servers(size)
        for server in self.site.servers:
            wait_until(lambda server=server: server.state()["following"] and server.state()["uuid"],
                       f"{server} to follow")

    def deploy(self):
        """Initializes all servers, and gives them equal files with the profile tiny."""
        first = self.site.servers[0]
        for server in self.site.servers:
            server.initialize(first.site)
            shutil.copytree(server.etc / "ssh", self.original / server.title)
        (first.site / "confluent_uuid").write_text(first.state()["uuid"] + "\n")
        first.pack()
        first.add_profile("tiny")
        shutil.copytree(first.files, self.original / "files", symlinks=True)
        self.restore()
        for server in self.site.servers:
            wait_until(server.listens, f"{server} to listen for nodes", every=0.2)

    def restore(self):
        """As after deploy()."""
        self.site.wire.heal()
        for server in self.site.servers:
            for source, target in (("files", server.files), (server.title, server.etc / "ssh")):
                shutil.rmtree(target, ignore_errors=True)
                shutil.copytree(self.original / source, target, symlinks=True)
            server.serve()

    def stop(self):
        for server in self.site.servers:
            for port in (443, *server.udp):
                server.close(port)
        return super().stop()


class DeadMount:
    """A file system at `path` that never answers, for that process of the server alone. All but `owner` get EACCES.

    Who waits for it can be killed, as with NFS. After swallow(), those who wait then can't."""

    def __init__(self, server, path, owner=0, process="agent"):
        try:
            self.fd = os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK)
        except OSError as error:
            missing(f"/dev/fuse: {error.strerror}")
        self.process, self.path = server.process(process), path
        options = f"fd={self.fd},rootmode=40000,user_id={owner},group_id=0"
        self._run("mount", "-i", "-t", "fuse", "-o", options, "dead", path, pass_fds=[self.fd])
        unique = struct.unpack_from("8xQ", os.read(self.fd, 1 << 20))[0]
        # the answer to FUSE_INIT: protocol 7.22, without any feature
        os.write(self.fd, struct.pack("IiQIIIIHHI", 40, 0, unique, 7, 22, 0, 0, 0, 0, 4096))

    def _run(self, *argv, **kwargs):
        run("nsenter", "-m", "-t", self.process.pid, *argv, **kwargs)

    def swallow(self):
        """Takes the requests that are waiting, and returns their number."""
        count = 0
        with contextlib.suppress(BlockingIOError):
            while os.read(self.fd, 1 << 20):
                count += 1
        return count

    def close(self):
        os.close(self.fd)
        if self.process.running:
            self._run("umount", "-c", "-l", self.path)

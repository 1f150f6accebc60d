"""Booted machines (machine.py) on which the real confluent is installed and runs under systemd as its own user.

Confluent needs the Python packages of this host, so /usr is an overlay of this host's. The agent is installed from the
package in the folder RELEASE, or else from the build in the folder BUILD. There is no SSH server: `ssh` asks the test
to run the command on the other machine."""

import json
import os
import pathlib
import shutil
import socketserver
import subprocess
import sys
import tempfile

from .. import EVENTUALLY
from ..base.required import missing
from ..confluent.real import CONFLUENT, Bmc, NameServer, require_gdbm, shipped_unit
from ..confluent.serial import Serial
from ..member.wire import Session
from ..network.netns import Wire, why_not
from ..standins.follower_link import spawn
from .machine import RELEASE, Machine

BUILD = os.environ.get("BUILD", "")

MOUNT = """
disk=$1
shift
mkdir -p "$disk/upper" "$disk/work" "$disk/root/usr" "$disk/root/etc" "$disk/root/var"
mount -n -t overlay "$0" -o "lowerdir=/usr,upperdir=$disk/upper,workdir=$disk/work" "$disk/root/usr"
for name in bin sbin lib lib64; do
    [ ! -L /$name ] || cp -Pf /$name "$disk/root"
done
for name in alternatives default/locale ld.so.cache login.defs nsswitch.conf os-release pam.d profile protocols \\
        security services ssl/openssl.cnf; do
    [ ! -e /etc/$name ] || tar -c -C / etc/$name | tar -x -C "$disk/root"
done
ln -sfn ../run "$disk/root/var/run"
exec "$@"
"""

UNIT = "usr/lib/systemd/system/confluent.service"
CONFLUENT_UID = 913
# Python prefers this folder to the distribution's packages, and ignores the links if CONFLUENT has no such modules.
OWN_MODULES = {f"usr/local/lib/python3.{sys.version_info.minor}/dist-packages/{name}":
               pathlib.PurePath("/opt/confluent/lib/python", name) for name in ("pysnmp", "pyasn1")}
# Confluent's has aliases for its commands, too.
PROFILE = "export PATH=/opt/confluent/bin:$PATH PYTHONPATH=/opt/confluent/lib/python\nalias nodelist=':; nodelist'\n"
CSH_PROFILE = "setenv PATH /opt/confluent/bin:$PATH\nsetenv PYTHONPATH /opt/confluent/lib/python\n"

# The machine has this host's libraries, but not its list of packages. The host's policy may forbid to start services.
INSTALL_PACKAGE = """
rm -f /usr/sbin/policy-rc.d
dpkg --install --force-depends /srv/built/*.deb
"""
# As README has it for a tarball, but the build may have another prefix than /usr.
INSTALL_BUILD = """
cd /srv/built; find . ! -type d | tar -c -T - | tar -x -C /
[ -e /usr/bin/collective ] || ln -s /$(find * -path '*/bin/collective' -type f) /usr/bin
for d in share/collective libexec/keepalived; do [ -e /usr/$d ] || ln -s /usr/local/$d /usr/$d; done
systemd-sysusers; systemd-tmpfiles --create collective.conf
systemctl daemon-reload; systemctl enable --now collectived
"""
REMOVE_BUILD = """
systemctl disable --now collectived-bridge; systemctl stop collectived-etcd
cd /srv/built; find . ! -type d | (cd /; xargs rm -f); rm -f /usr/bin/collective
"""

SSH = """#!/usr/bin/python3
import json, socket, sys
with socket.socket(socket.AF_UNIX) as test:
    test.connect("/run/ssh.sock")
    stdin = sys.stdin.read() if sys.argv[-1] == "-" or sys.argv[-2] == "join" else ""
    test.sendall(json.dumps([sys.argv[1], " ".join(sys.argv[2:]), stdin]).encode() + b"\\n")
    status, out, err = json.loads(test.makefile().read())
sys.stdout.write(out)
sys.stderr.write(err)
sys.exit(status)
"""
# Archives are binary, and SSH above carries only text. Confluent and the nodes need the real one.
SSH_WITH_BACKUP = """#!/bin/sh
case "$1 $2" in
"-n backup") shift 2; cd /srv/backup && exec sh -c "$*" </dev/null ;;
"backup "*) shift; cd /srv/backup && exec sh -c "$*" ;;
mgt*) exec /usr/local/bin/ssh-member "$@" ;;
*) exec /usr/bin/ssh "$@" ;;
esac
"""


class Server(Machine):
    def __init__(self, room, name, host=None):
        self.room = room
        super().__init__(name, host or room.wire.host(name), os.path.join(room.folder, name))
        self.names = NameServer(self.host)

    def software(self):
        """Its files by their paths, each a text or the target of a link; and systemd-nspawn's options for folders."""
        require_gdbm()
        return ({"etc/passwd": "root:x:0:0::/root:/bin/bash\n"
                               f"confluent:x:{CONFLUENT_UID}:{CONFLUENT_UID}::/var/lib/confluent:/bin/false\n",
                 "etc/group": f"root:x:0:\nconfluent:x:{CONFLUENT_UID}:\n",
                 "etc/profile.d/confluent_env.sh": PROFILE,
                 "etc/profile.d/confluent_env.csh": CSH_PROFILE,
                 "etc/csh.cshrc": "foreach file (/etc/profile.d/*.csh)\nsource $file\nend\n",
                 UNIT: shipped_unit(), **OWN_MODULES},
                [f"--bind-ro={CONFLUENT}:/opt/confluent", f"--bind-ro={self.room.folder}/built:/srv/built"])

    def files(self):
        files, binds = self.software()
        root = pathlib.Path(self.disk, "root")
        hosts = "".join(f"10.77.0.{number} {name}\n" for number, name in enumerate(self.room.NAMES, 1))
        for path, content in {
                **files,
                "etc/machine-id": "",
                "etc/cron.d/.placeholder": "",
                "etc/hosts": "127.0.0.1 localhost\n" + hosts,
                "etc/resolv.conf": "nameserver 127.0.0.1\n",
                "root/.profile": ""}.items():
            file = pathlib.Path(self.disk, "upper", path[len("usr/"):]) if path.startswith("usr/") else root / path
            file.parent.mkdir(parents=True, exist_ok=True)
            if os.path.lexists(file):
                continue
            if isinstance(content, str):
                file.write_text(content)
            else:
                file.symlink_to(content)
        # Confluent's package makes this folder, and its unit all others.
        if UNIT in files and not (home := root / "var/lib/confluent").exists():
            home.mkdir(parents=True)
            os.chown(home, CONFLUENT_UID, CONFLUENT_UID)
        # Confluent takes its interfaces from /sys, which is mounted before the machine enters its network.
        return ([*self.host.enter, "unshare", "--mount", "sh", "-euc", MOUNT, self.name, self.disk],
                [f"--directory={root}", *binds, f"--bind={self.room.folder}/ssh.sock:/run/ssh.sock",
                 f"--bind={self.room.folder}/backup:/srv/backup"])

    def provide_ssh(self):
        """Lets `ssh` reach the other members and the host `backup`."""
        self.write("/usr/local/bin/ssh-member", SSH, "0755")
        self.write("/usr/local/bin/ssh", SSH_WITH_BACKUP, "0755")

    def session(self, timeout=EVENTUALLY):
        """At the socket that commands use."""
        return Session(f"/proc/{self._first_process()}/root/run/confluent/api.sock", timeout)

    def request(self, operation, path, parameters=None):
        """The frames of an answer without an error."""
        with self.session() as session:
            frames = session.ask(operation, path, parameters)
        assert not any("error" in frame for frame in frames), (path, frames)
        return frames

    def login(self, line):
        """As ask(), in a login shell."""
        return self.ask("bash", "--login", "-o", "pipefail", "-c", line)

    def type(self, line):
        """Its standard output; it has to succeed."""
        status, out, err = self.login(line)
        assert status == 0, f"[root@{self.name}]# {line}\n{out}{err}"
        return out

    def at_prompt(self, line):
        """The exit status and all output of a line in an interactive shell, which has the aliases of the profile."""
        status, out, _ = self.ask("bash", "--login", "-i", "-o", "pipefail", "-c", f"{{ {line}\n}} 2>&1")
        return status, out

    def terminal(self, lines, shell="bash"):
        """All that an interactive login shell prints. Unlike a script, it has the aliases of the profile."""
        start = "bash --login -i" if shell == "bash" else "tcsh -i"
        return self.ask("sh", "-c", f"{start} 2>&1", stdin=lines + "\n")[1]

    def install_agent(self):
        self.shell(INSTALL_PACKAGE if RELEASE else INSTALL_BUILD)

    def remove_agent(self):
        self.shell("dpkg --remove collective" if RELEASE else REMOVE_BUILD)

    def dump(self):
        logs = self.run("sh", "-c", "cd /var/log/confluent; tail -n 15 events trace", check=False)
        return f"{super().dump()}{logs}{self.process.text[-1000:]}\n"


class Room:
    """`servers` has the machines by their names. Confluent does not run yet."""

    NAMES = "mgt1", "mgt2", "mgt3"
    SERVER = Server

    def __init__(self):
        for program in ("systemd-nspawn", "/lib/systemd/systemd", "ipmi_sim"):
            if not shutil.which(program):
                missing(f"{program} is not installed")
        if reason := why_not() or (not BUILD and "BUILD is not set: use make check-e2e"):
            missing(reason)
        self.folder, self.wire = tempfile.mkdtemp(prefix="co-"), Wire()
        self.servers, self.bmcs, self.serial = {}, [], None
        servers = self.servers
        os.mkdir(f"{self.folder}/backup")

        class Ssh(socketserver.StreamRequestHandler):
            def handle(self):
                name, line, stdin = json.loads(self.rfile.readline())
                self.wfile.write(json.dumps(servers[name].ask("sh", "-c", line, stdin=stdin)).encode())
        self.ssh = socketserver.ThreadingUnixStreamServer(f"{self.folder}/ssh.sock", Ssh)
        spawn(self.ssh.serve_forever)

    def provide_agent(self, folder):
        if RELEASE:
            os.symlink(RELEASE, folder)
            return
        done = subprocess.run(["make", "-C", BUILD, "install", f"DESTDIR={folder}"], capture_output=True, text=True,
                              check=False)
        assert done.returncode == 0, done.stderr

    def boot_servers(self):
        self.provide_agent(f"{self.folder}/built")
        for name in self.NAMES:
            self.servers[name] = self.SERVER(self, name)
        for server in self.servers.values():
            server.wait()

    def boot(self):
        self.boot_servers()
        for server in self.servers.values():
            server.write("/usr/bin/ssh", SSH, "0755")
        self.connect_consoles()

    def connect_consoles(self):
        host = self.wire.host("nodes")
        self.serial = Serial(host.run(Serial.listen))
        self.serial.address = f"{host.ip}:{self.serial.port}"

    def bmc(self):
        """The address of a further one. The console of its node answers in upper case."""
        host = self.wire.host(f"bmc{len(self.bmcs)}")
        self.bmcs.append(Bmc(host.enter, os.path.join(self.folder, host.name), host.ip, self.serial.address))
        return host.ip

    def close(self):
        for server in self.servers.values():
            server.kill()
            server.names.close()
        for bmc in self.bmcs:
            bmc.process.kill()
        self.ssh.shutdown()
        self.ssh.server_close()
        self.wire.close()
        if not os.environ.get("E2E_KEEP"):
            shutil.rmtree(self.folder, ignore_errors=True)

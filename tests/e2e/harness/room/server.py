"""A server of the machine room. Its disks, addresses and clock outlast its boots."""

import glob
import json
import os
import pathlib
import shutil
import signal
import subprocess

from .. import EVENTUALLY
from ..base.disk import Disk
from ..base.paths import E2E
from ..base.wait import wait_until
from ..confluent.real import CONFLUENT
from ..deployment.real_nodes import APACHE, FILES, HTTPD, WANTED
from ..etcd.cluster import etcd_binary
from ..machines import confluent_machine, standin_machine
from ..machines.confluent_machine import CONFLUENT_UID
from ..machines.confluent_steps import repeat
from ..machines.machine import RELEASE
from ..member.clock import PRELOADED, Clock

DATA = "/var/lib/collectived", "/var/lib/collectived-etcd"
LOGS = "/var/log/confluent"
# What the site's configuration management writes to service.cfg.
TEMPLATE = f"[globals]\nlogdirectory = {LOGS}\n[log]\nbackup_count = 90\n"

# As a mount of NFS, it waits for its server, and confluent waits for it.
SHARE = f"""[Unit]
Before=confluent.service httpd.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'while [ -e /srv/room/share-is-late ]; do sleep 0.5; done; mkdir -p {FILES}'
ExecStart=mount --bind /srv/exports/share {FILES}
{WANTED}"""
# The search for leaks needs system calls that the units forbid.
ENVIRONMENT = """[Manager]
DefaultEnvironment=LD_PRELOAD=/srv/room/clock.so CLOCK_JUMP_BY=/srv/room/clock GOMAXPROCS=1 \\
    ASAN_OPTIONS=verify_asan_link_order=0:detect_leaks=0:quarantine_size_mb=32:handle_sigill=1
"""
# The agent's own children do not get that environment.
LEAK_SEARCH = "[Service]\nSystemCallFilter=ptrace\nCapabilityBoundingSet=CAP_SYS_PTRACE\n"
TIMEDATECTL = """#!/bin/sh
[ "$*" != "set-ntp true" ] || dd if=/dev/zero of=/srv/room/clock bs=16 count=1 conv=notrunc status=none
"""
NODEPOWER = """#!/bin/sh
exec python3 /opt/confluent/ask.py "${CONFLUENT_HOST-/run/confluent/api.sock}" retrieve "/noderange/$1/power/state" {}
"""
# The stand-in neither forks nor notifies systemd.
STAND_IN_UNIT = f"""[Service]
User=confluent
AmbientCapabilities=CAP_CHOWN CAP_NET_BIND_SERVICE CAP_NET_RAW CAP_SETGID CAP_SETUID
ConfigurationDirectory=confluent
RuntimeDirectory=confluent
LogsDirectory=confluent
CacheDirectory=confluent
StateDirectory=confluent
ExecStart=/opt/confluent/bin/confluent
ExecStop=/opt/confluent/bin/confetty shutdown /
Restart=on-failure
{WANTED}"""
STAND_IN = {
    "etc/profile.d/confluent_env.sh": confluent_machine.PROFILE,
    "opt/confluent/bin/nodepower": NODEPOWER,
    "opt/confluent/ask.py": standin_machine.ASK,
    "opt/confluent/bin/confluent": standin_machine.CONFLUENT,
    "opt/confluent/bin/confluentdbutil": standin_machine.DBUTIL,
    "opt/confluent/bin/confetty": "#!/bin/sh\n",
    "etc/confluent-dump": json.dumps({"main": {"nodegroups": {}, "nodes": {}}}),
    "etc/systemd/system/confluent.service": STAND_IN_UNIT,
    "etc/passwd": f"root:x:0:0::/root:/bin/bash\nconfluent:x:{CONFLUENT_UID}:{CONFLUENT_UID}::{FILES}:/bin/false\n",
    "etc/group": f"root:x:0:\nconfluent:x:{CONFLUENT_UID}:\n"}
INSTALL_STAND_IN = f"""
mkdir -p /etc/confluent/cfg /etc/confluent/follower; chmod +x /opt/confluent/bin/*
echo {standin_machine.MASTER_KEY} {standin_machine.UUID} >/etc/confluent/cfg/globals
cp /etc/confluent/service.cfg /etc/confluent/follower/
"""


class Boot(confluent_machine.Server):
    """The system of a server, from one power-on to the next power-off."""

    def __init__(self, server):
        self.server = server
        super().__init__(server.room, server.name, server.host)

    def confluent(self):
        if CONFLUENT:
            files, binds = super().software()
            files |= {"etc/apache2/apache2.conf": APACHE, "etc/systemd/system/httpd.service": HTTPD + WANTED}
            return files, binds
        return dict(STAND_IN), [f"--bind-ro={E2E}:/opt/standin",
                                f"--bind-ro={self.room.folder}/built:/srv/built"]

    def software(self):
        files, binds = self.confluent()
        files["etc/passwd"] += "nobody:x:65534:65534::/:/bin/false\n"
        files["etc/group"] += "nobody:x:65534:\n"
        files |= {"etc/systemd/system/share.service": SHARE, "etc/systemd/system.conf.d/room.conf": ENVIRONMENT,
                  "etc/vconsole.conf": "KEYMAP=us\n", "etc/locale.conf": "LANG=C.UTF-8\n"}
        server = self.server
        binds += [f"--bind={server.data}/{os.path.basename(path)}:{path}" for path in DATA]
        binds += [f"--bind={server.logs}:{LOGS}", f"--bind={server.outside}:/srv/room",
                  f"--bind={server.outside}/journal:/var/log/journal", f"--bind={self.room.exports}:/srv/exports"]
        if not RELEASE:
            files["etc/systemd/system.control/collectived.service.d/leaks.conf"] = LEAK_SEARCH
            folder = os.path.dirname(os.path.realpath(shutil.which(etcd_binary())))
            binds += [f"--bind-ro={path}:/usr/libexec/collective/{os.path.basename(path)}"
                      for path in glob.glob(f"{folder}/etcd*")]
        return files, binds

    def files(self):
        mount, root = super().files()
        return [*self.room.mounts.enter, *mount], root

    def path(self, path):
        """One of its files, for the test."""
        return pathlib.Path(f"/proc/{self._first_process()}/root{path}")

    def freeze(self, frozen):
        """As a hypervisor does for a snapshot."""
        path, = glob.glob(f"/sys/fs/cgroup/{self.group}/cgroup.freeze") or \
            glob.glob(f"/sys/fs/cgroup/*/{self.group}/cgroup.freeze")
        pathlib.Path(path).write_text(str(int(frozen)), "ascii")

    def kill_frozen(self):
        os.kill(int(self._first_process()), signal.SIGKILL)
        self.freeze(False)


class Server:
    """`boot` is None while it is off. `system` and `data` are its `disks`. `logs` is a small one of its own, which only
    room.mounts sees. `outside` has what is on none of its disks."""

    def __init__(self, room, name):
        self.room, self.name, self.boot = room, name, None
        self.host = room.wire.host(name)
        self.system = pathlib.Path(room.folder, name)
        self.data, self.logs, self.outside = (pathlib.Path(room.folder, f"{name}-{part}")
                                              for part in ("data", "logs", "outside"))
        (self.outside / "journal").mkdir(parents=True)
        self.clock = Clock(self.outside)
        shutil.copy(PRELOADED, self.outside / "clock.so")
        self.disks = [Disk(self.system), Disk(self.data)]
        room.mounts.run(f"mkdir {self.logs}\n"
                        f"mount -n -t tmpfs -o size=24M,mode=755,uid={CONFLUENT_UID} logs {self.logs}\n"
                        f"cd {self.data}; mkdir -m 700 {' '.join(map(os.path.basename, DATA))}")

    def __repr__(self):
        return self.name

    # power

    def power_on(self):
        """Returns when commands can be typed. Its services may still be starting."""
        if not self.boot:
            self.room.note(f"{self} is switched on")
            self.boot = Boot(self)
        wait_until(lambda: self.boot.ask("systemctl", "is-active", "basic.target")[0] == 0,
                   f"{self} to boot", every=0.3)

    def power_off(self):
        """Nobody on the wire hears the end of a connection. Its disks keep all that was written."""
        if self.boot:
            self.room.note(f"{self} is switched off")
            boot, self.boot = self.boot, None
            with self.room.links_down([self.host], self.room.wire.hosts):
                boot.kill()
            boot.names.close()

    def cut_power(self, keep_journal):
        """As power_off(), but what was not synced is lost; see Disk.cut(). The disks fail first, because the end of the
        machine unmounts its overlay, which syncs them."""
        if not self.boot:
            return
        self.room.note(f"the disks of {self} lose what was not synced")
        with self.room.links_down([self.host], self.room.wire.hosts):
            self.boot.freeze(True)
            for disk in self.disks:
                disk.cut(keep_journal)
            self.boot.kill_frozen()
            self.power_off()
        for disk in self.disks:
            disk.restart()

    def shut_down(self):
        if self.boot:
            self.attempt("systemctl --no-block poweroff")
            wait_until(lambda: not self.boot.process.running,
                       f"{self} to shut down", every=0.3, deadline=2 * EVENTUALLY)
            self.power_off()

    def attempt(self, line):
        """Types it, unless the server is off. It may fail, as anything may while the site has faults. Returns the
        exit status."""
        if not self.boot:
            return None
        try:
            status, out, err = self.boot.login(line)
        except subprocess.TimeoutExpired:
            status, out, err = "none", "", ""
        self.room.note(f"[root@{self}]# {line}\n{out}{err}(status {status})")
        return status

    # software

    def install(self):
        """Installs confluent and the agent on a server that has just booted."""
        boot = self.boot
        boot.write("/usr/bin/timedatectl", TIMEDATECTL, "0755")
        boot.write("/etc/confluent/service.cfg", TEMPLATE)
        boot.shell(("" if CONFLUENT else INSTALL_STAND_IN) +
                   "chown -R confluent: /etc/confluent; systemctl enable --now share confluent")
        repeat(boot, "nodelist" if CONFLUENT else "test -S /run/confluent/api.sock")
        boot.install_agent()

    def enable(self):
        self.boot.type("collective hardware enable --yes")

    def initialize(self):
        """Prepares the real confluent for OS deployment."""
        if CONFLUENT:
            self.boot.shell("mkdir -p /etc/ssh /etc/httpd/conf.d\n"
                            "[ -e ~/.ssh/id_ed25519 ] || ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519")
            self.boot.type("osdeploy initialize -u -s -a -t && systemctl enable --now httpd")

    # disks

    def erase_system(self):
        assert not self.boot
        self.room.mounts.run(f"find {self.system} -mindepth 1 -delete")

    def copy_disks(self):
        """Returns the folder with the copy."""
        copy = pathlib.Path(self.room.folder, f"{self}-copy")
        self.room.note(f"the disks of {self} are copied")
        self.boot.freeze(True)
        self.room.mounts.run(f"rm -rf {copy}; mkdir {copy}; cd {self.system}/root\n"
                             f"cp -a --sparse=always etc var {copy}; cp -a --sparse=always {self.data} {copy}/data")
        self.boot.freeze(False)
        return copy

    def put_back(self, copy):
        assert not self.boot
        self.room.mounts.run(f"cd {self.system}/root; rm -r etc var {self.data}/*\n"
                             f"cp -a {copy}/etc {copy}/var .; cp -a {copy}/data/* {self.data}; rm -r {copy}")

    def journal(self):
        """(time, line) of all its boots. The time is that of time.monotonic()."""
        text = subprocess.run(["journalctl", f"--directory={self.outside}/journal", "--output=short-monotonic"],
                              capture_output=True, text=True, errors="replace", check=False).stdout
        parts = (line[1:].split("]", 1) for line in text.splitlines() if line.startswith("["))
        return [(float(stamp), rest) for stamp, rest in parts]

"""A machine with systemd, on which the package is installed as an administrator does it.

It is a container of systemd-nspawn on a host of a wire (netns.py). Its root is the small Debian that
tests/packages.sh has made; what it writes is kept in memory and gone with it. Where it has a disk, a folder, that is
kept there, for a machine that is switched on again."""

import contextlib
import glob
import os
import re
import shutil
import signal
import subprocess
import textwrap
import uuid

from .. import EVENTUALLY
from ..base.paths import TOP
from ..base.process import Process
from ..base.required import missing
from ..base.wait import wait_until
from ..etcd.detached import Warden
from ..network.netns import why_not as why_no_hosts

PACKAGES = os.environ.get("PACKAGES", "")
RELEASE = os.environ.get("RELEASE", "")
HOOKS_PAGE = TOP / "docs/hooks.md"
ENTER = ["-m", "-u", "-i", "-n", "-p", "-C", "-r", "-w"]
ENVIRONMENT = ["env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LANG=C.UTF-8", "TERM=dumb"]

# Each systemd has a part of its own of those hierarchies of control groups that there are.
START = """
for top in /sys/fs/cgroup/systemd /sys/fs/cgroup/unified /sys/fs/cgroup; do
    [ -e "$top/cgroup.procs" ] || continue
    mkdir "$top/$0" && echo $$ >"$top/$0/cgroup.procs" || exit 1
done
exec "$@"
"""

# The first process of a container outlives systemd-nspawn. So when the test's process ends without kill(), this ends
# all that is in the machine's control groups, and removes them.
WARDEN = """
read -r _ && exit
for group in /sys/fs/cgroup/$0 /sys/fs/cgroup/*/$0; do
    while [ -d "$group" ]; do
        find "$group" -name cgroup.procs -exec cat {} + | xargs -r kill -9
        find "$group" -depth -type d -exec rmdir {} + || sleep 0.1
    done 2>/dev/null
done
"""

# The disk lies on top of the small Debian, for this machine alone.
MOUNT = """
disk=$1
shift
mkdir -p "$disk/upper" "$disk/work" "$disk/root"
mount -t overlay "$0" -o "lowerdir=$PACKAGES/root,upperdir=$disk/upper,workdir=$disk/work" "$disk/root"
exec "$@"
"""


def require_machines():
    """Ends the test where no machine can be started."""
    if not PACKAGES or not os.path.isdir(os.path.join(PACKAGES, "root")):
        missing("no packages at hand: PACKAGES is not set")
    if not shutil.which("systemd-nspawn"):
        missing("no systemd-nspawn here")
    if reason := why_no_hosts():
        missing(reason)


def of_the_release(machine, pattern):
    """The path there of the one file of `./bootstrap release` that matches."""
    if not os.path.isdir(RELEASE):
        missing("no release at hand: RELEASE is not set")
    found, = machine.shell(f"ls /root/release/{pattern}").split()
    return found


def of_the_hooks_page(line):
    """The commands that docs/hooks.md has in one piece with this line."""
    with open(HOOKS_PAGE, encoding="utf-8") as f:
        pieces = re.findall(r"(?:^ {4}.*\n|^\n(?= {4}))+", f.read(), re.MULTILINE)
    piece, = (p for p in pieces if f"    {line}\n" in p)
    return textwrap.dedent(piece)


def package(kind):
    """The path of the package: kind is deb or rpm."""
    found, = glob.glob(os.path.join(PACKAGES, f"collective*.{kind}"))
    return found


class Machine:
    """Booted when made; what it needs of others is there when `wait` has returned."""

    def __init__(self, name, host, disk=None):
        self.name, self.host, self.disk = name, host, disk
        self.group = f"collective-{uuid.uuid4().hex[:8]}-{name}"
        self.warden = Warden(self.group, WARDEN)
        mount, root = self.files()
        self.process = Process(name, [
            *mount, "sh", "-c", START, self.group,
            "systemd-nspawn", "--quiet", "--boot", "--register=no", "--keep-unit", "--link-journal=no",
            "--resolv-conf=off", "--capability=CAP_NET_ADMIN,CAP_IPC_LOCK",
            "--console=pipe", *root, f"--hostname={name}",
            f"--machine={self.group}", f"--network-namespace-path=/proc/{os.getpid()}/fd/{host.namespace}"])

    def files(self):
        """What the argv of systemd-nspawn begins with, and its options for the root and for further mounts."""
        binds = [f"--bind-ro={package(kind)}:/root/collective.{kind}" for kind in ("deb", "rpm")]
        if os.path.isdir(RELEASE):
            binds.append(f"--bind-ro={RELEASE}:/root/release")
        if not self.disk:
            return [], ["--volatile=overlay", f"--directory={PACKAGES}/root", *binds]
        return (["unshare", "--mount", "sh", "-euc", MOUNT, self.name, self.disk],
                [f"--directory={self.disk}/root", *binds])

    def __repr__(self):
        return f"<machine {self.name} {self.host.ip}>"

    def _first_process(self):
        pid = self.process.pid
        with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as f:
            return f.read().split()[0]

    def wait(self):
        """Until all of its services are up."""
        state = wait_until(lambda: self._state() in ("running", "degraded") and self._state(),
                           f"{self.name} to have booted")
        assert state == "running", self.run("systemctl", "--failed", "--no-pager")
        return self

    def _state(self):
        return self.run("systemctl", "is-system-running", check=False).strip()

    def ask(self, *argv, stdin="", timeout=EVENTUALLY):
        """(exit status, standard output, standard error) of a command there. Confluent 4.0 can hang in its shutdown,
        and systemd then waits 90 s, once or twice, before it kills it."""
        try:
            first = self._first_process()
        except (OSError, IndexError):
            return 255, "", f"{self.name} does not run"
        done = subprocess.run(["nsenter", "-t", first, *ENTER, "--", *ENVIRONMENT, *argv], input=stdin,
                              capture_output=True, text=True, timeout=timeout, check=False)
        return done.returncode, done.stdout, done.stderr

    def run(self, *argv, stdin="", check=True):
        """Standard output of a command there, which has to succeed."""
        rc, out, err = self.ask(*argv, stdin=stdin)
        assert rc == 0 or not check, f"{self.name}# {' '.join(argv)}: status {rc}\n{out}{err}"
        return out

    def shell(self, script):
        """The same of a piece of shell, as it stands in the guide."""
        return self.run("sh", "-euc", script)

    def write(self, path, text, mode="0644"):
        self.run("install", "-D", "-m", mode, "/dev/stdin", path, stdin=text)

    def has(self, path):
        return self.ask("test", "-e", path)[0] == 0

    def dump(self):
        """For the report of a test that failed."""
        return f"---- {self.name}\n" + self.run("journalctl", "--no-pager", "-n", "60", check=False)

    def kill(self):
        """As when the power fails: with its first process all others end."""
        with contextlib.suppress(OSError, IndexError):
            os.kill(int(self._first_process()), signal.SIGKILL)
        self.process.expected_exit = True
        self.process.wait()
        for top in glob.glob(f"/sys/fs/cgroup/{self.group}") + glob.glob(f"/sys/fs/cgroup/*/{self.group}"):
            for folder, _, _ in os.walk(top, topdown=False):
                wait_until(lambda at=folder: self._remove(at), f"{folder} to be empty")
        if self.warden.popen.returncode is None:
            self.warden.close()

    @staticmethod
    def _remove(group):
        try:
            os.rmdir(group)
        except OSError:
            return False
        return True

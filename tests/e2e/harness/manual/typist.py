"""A shell in which the procedures of the manual are typed, with stand-ins for ssh and systemctl."""

import collections
import json
import os
import re
import signal
import subprocess
import uuid

from ..base.paths import TOP
from ..base.wait import wait_until
from ..etcd import detached
from ..member.agent import COMMAND
from .pages import REST_OF_THE_LIST

NODES = 30
VERBS = ("start", "stop", "restart", "reboot", "poweroff")
# $SERVER is the folder of the server on which the command runs.
PROGRAMS = {
    "ssh": 'while case $1 in -o) shift ;; -n) ;; *) false ;; esac; do shift; done\n'
           'SERVER=$SERVERS/$1; shift; [ -e "$SERVER/up" ] || exit 255; export SERVER; cd "$SERVER"\n'
           '[ "$*" != "cat /proc/sys/kernel/random/boot_id" ] || exec cat boot_id\n'
           'exec bash -c "$*"',
    "scp": 'cp "${1#*:}" "$2"',
    "systemctl": '[ ! -e "$SERVER/inhibited" ] || exit 1\n'
                 'echo "$*" >"$SERVER/new"; mv "$SERVER/new" "$SERVER/$1"\n'
                 'while [ -e "$SERVER/stop" ] || [ -e "$SERVER/start" ] || [ -e "$SERVER/restart" ]; do sleep 1; done',
    "hostname": 'basename "$SERVER"',
    # a script that asks more often is more likely to ask at a bad moment
    "sleep": "exec /bin/sleep 0.2",
    # the servers of a test have ports of their own
    "collective": '[ "$1" != join ] || { to=$(cat "$SERVERS/$2/address"); shift 2; set -- join "$to" "$@"; }\n'
                  f'exec {COMMAND} -s "$SERVER/socket" "$@"',
    **{name: f'exec bash -c \'exec -a {name} "$0" "$@"\' {COMMAND} --socket "$SERVER/socket" "$@"'
       for name in ("nodedefine", "nodegroupattrib", "nodegroupdefine")},
}


class Room:
    """The servers, and a shell that reaches them by name."""

    def __init__(self, site, folder, servers):
        self.site, self.folder = site, folder
        self.servers = {}
        self.booted = []  # names, in the order of their reboots
        self.before_reboot = lambda name: None
        self.errors = ""  # standard error of the last shell
        (folder / "bin").mkdir()
        for name, text in PROGRAMS.items():
            (folder / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
            (folder / "bin" / name).chmod(0o755)
        for script in (TOP / "etc/procedures").iterdir():
            text = script.read_text().replace("/usr/bin/collective", "collective").replace("/etc/", "$SERVER/etc/")
            (folder / "bin" / script.name).write_text(text)
            (folder / "bin" / script.name).chmod(0o755)
        (folder / "backup").mkdir(exist_ok=True)
        (folder / "backup/up").touch()
        for server in servers:
            self.place(server.title, server)

    def place(self, name, server):
        self.servers[name] = server
        for folder in ("etc/confluent", "etc/cron.d"):
            (self.folder / name / folder).mkdir(parents=True, exist_ok=True)
        for link, target in (("socket", server.socket), ("etc/confluent/collective.conf", server.config_file)):
            (self.folder / name / link).unlink(missing_ok=True)
            (self.folder / name / link).symlink_to(target)
        (self.folder / name / "boot_id").write_text(str(uuid.uuid4()))
        (self.folder / name / "address").write_text(server.server)
        (self.folder / name / "up").touch()

    def switch_off(self, name):
        """In systemd's order."""
        server = self.servers[name]
        (self.folder / name / "up").unlink()
        if server.running:
            server.term()
        assert not detached.end(server.home)

    def switch_on(self, name):
        self.servers[name].power_on(wait=False)
        (self.folder / name / "boot_id").write_text(str(uuid.uuid4()))
        (self.folder / name / "up").touch()

    def act_as_systemd(self):
        for name, server in self.servers.items():
            start, stop, restart, reboot, poweroff = (self.folder / name / verb for verb in VERBS)
            if start.exists():
                server.start()
                start.unlink()
            if stop.exists():
                assert stop.read_text().split()[:2] == ["stop", "collectived"]
                server.term()
                stop.unlink()
            if restart.exists():
                server.restart()
                restart.unlink()
            if reboot.exists():
                reboot.unlink()
                self.before_reboot(name)
                self.switch_off(name)
                self.switch_on(name)
                self.booted.append(name)
            if poweroff.exists():
                poweroff.unlink()
                self.switch_off(name)

    def shell(self, script, server="", status=0, interrupt_at=()):
        """Its standard output. interrupt_at: Ctrl-C is pressed as each of these texts appears on standard error."""
        def is_due():
            return interrupt_at and interrupt_at[0] in err.read_text()

        for written, real in (("/usr/bin/collective", "collective"), ("/usr/share/collective", f"{self.folder}/bin"),
                              ("/etc/cron.d", "$SERVER/etc/cron.d")):
            script = script.replace(written, real)
        env = dict(os.environ, PATH=f"{self.folder}/bin:{os.environ['PATH']}", SERVERS=str(self.folder),
                   SERVER=str(self.folder / server))
        out, err = self.folder / "out", self.folder / "err"
        with out.open("w") as to_out, err.open("w") as to_err:
            process = subprocess.Popen(["env", "--default-signal=INT", "bash", "-o", "pipefail", "-c", script],
                                       env=env, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=to_out, stderr=to_err,
                                       start_new_session=True)
        try:
            while process.poll() is None:
                wait_until(lambda: process.poll() is not None or self.has_orders() or is_due(), f"the end of: {script}")
                if is_due():
                    os.killpg(process.pid, signal.SIGINT)
                    interrupt_at = interrupt_at[1:]
                self.act_as_systemd()
            self.act_as_systemd()
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
            self.site.note(f"{server}# {script}\n{out.read_text()}{err.read_text()}")
        self.errors = err.read_text()
        assert process.returncode == status, (script, out.read_text(), self.errors)
        return out.read_text()

    def has_orders(self):
        return any((self.folder / name / verb).exists()
                   for name in self.servers for verb in VERBS)

    def type(self, lines, actions=()):
        """A line in brackets is an action; a line without a prompt is the output of the command before it."""
        # These servers deploy no nodes.
        actions = {"(switch the servers on, in any order)": self.switch_all_on, REST_OF_THE_LIST: lambda: None,
                   **dict(actions)}
        out = None
        for line in lines:
            prompt = re.fullmatch(r"\[root@(\w+)\]# (.*)", line)
            if prompt:
                out = self.shell(prompt[2], prompt[1])
            elif line.startswith("("):
                actions[line]()
            else:
                assert out == line + "\n"

    def status(self):
        answer = self.servers["mgt1"].collective("status", "--json")
        assert answer.rc == 0, answer
        return json.loads(answer.out)

    def switch_all_on(self):
        for name in reversed(self.servers):
            self.switch_on(name)

    def lose(self, name):
        (self.folder / name / "up").unlink()
        self.servers.pop(name).power_off()
        wait_until(lambda: name not in self.site.managers().values(), f"the nodes of {name} to move")

    def assert_well(self):
        def there():
            status = self.status()
            assert status["verdict"] == "ok" and status["tolerated"] == 1, status
            return True
        assert collections.Counter(self.site.managers().values()) == dict.fromkeys(self.servers, NODES // 3)
        wait_until(there, "the collective to be OK", every=0.2)

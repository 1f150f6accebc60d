"""Lets `collective hardware` work on a server of a Site, without booting a machine.

The command has fixed paths and calls systemctl. So it and the agent run in a mount namespace in which those paths lead
into the server's folder, and systemctl is answered by the test: the agent is the server's, confluent is the stand-in,
and the guard only has a state. What systemd makes of the drop-in is left to test_enable.py."""

import json
import os
import re
import socketserver
import subprocess
import sys
import threading

from .. import EVENTUALLY
from ..base.process import Process
from ..base.required import missing
from ..standins.standin import StandIn

AGENT, CONFLUENT, GUARD = "collectived.service", "confluent.service", "collectived-guard.service"
BRIDGE = "collectived-bridge.service"
DROP_IN = "confluent.service.conf"

# Arguments: the server's folder, the command's data folder. The overlays keep new mount points off the host's disk.
MOUNT = """
cd "$1"
parent=$2
while [ ! -d "$parent" ]; do parent=$(dirname "$parent"); done
[ "$parent" != / ]
mount -t tmpfs layers layers
for folder in /etc /var/lib "$parent"; do
    layer=$(mktemp -d "$1/layers/XXXXXX")
    mkdir "$layer/upper" "$layer/work"
    mount -t overlay overlay -o "lowerdir=$folder,upperdir=$layer/upper,workdir=$layer/work" "$folder"
done
for pair in run:/run etc:/etc/confluent units:/etc/systemd/system state:/var/lib/collectived "share:$2"; do
    mkdir -p "${pair#*:}"
    mount --no-mtab --bind "${pair%%:*}" "${pair#*:}"
done
echo mounted
exec sleep infinity
"""
SYSTEMCTL = """#!{python}
import json, socket, sys
with socket.socket(socket.AF_UNIX) as test:
    test.connect("/run/systemctl.sock")
    test.sendall(json.dumps(sys.argv[1:]).encode() + b"\\n")
    print(json.loads(test.makefile().read()), end="")
"""
# The beginning of a stand-in for confluentdbutil. Like the real one, it restores only while it sees no confluent. It
# keeps the users and the whole dump in files of their own. /etc/confluent/refuse makes it fail halfway.
RESTORE = """
import dbm, json, os, pickle, sys
if sys.argv[1] == "restore":
    assert not os.path.exists("/run/confluent/pid")
    main, keys, found = (json.load(open(f"{sys.argv[2]}/{name}.json")) for name in ("main", "keys", "globals"))
    open("/etc/confluent/cfg/globals", "w").write(f"{keys['cryptkey'].split(':')[1]} {found.get('confluent_uuid')}")
    if os.path.exists("/etc/confluent/refuse"):
        sys.exit("no room for the nodes")
    nodes = {name: {key: item["value"] for key, item in node.items() if "value" in item}
             for name, node in main["nodes"].items()}
    json.dump(nodes, open("/etc/confluent/cfg/nodes", "w"))
    json.dump(main, open("/etc/confluent/cfg/restored.json", "w"))
    json.dump(sorted(main["users"]), open("/etc/confluent/cfg/user-names", "w"))
    for area, known in (("users", {"id", "role", "displayname", "cryptpass"}), ("usergroups", {"role"})):
        with dbm.open(f"/etc/confluent/cfg/{area}", "c") as stored:
            for name, entry in main[area].items():
                stored[name] = pickle.dumps({key: entry[key] for key in known & set(entry)})
    sys.exit()
"""


def data_folder(command):
    """Where this build of the command expects the drop-in that is installed with it."""
    with open(command, "rb") as f:
        return re.search(rb"\0(/[ -~]+)/" + re.escape(DROP_IN.encode()) + rb"\0", f.read())[1].decode()


class Systemctl(socketserver.StreamRequestHandler):
    """An exception leaves the call without an answer, and so fails it."""

    def handle(self):
        answer = self.server.services.systemctl(*json.loads(self.rfile.readline()))
        self.wfile.write(json.dumps(answer).encode())


class Services:
    """drop_in: the text that is installed with the server's programs. No service runs at first."""

    def __init__(self, server, drop_in):
        if os.geteuid() != 0:
            missing("mount namespaces are made by root only")
        self.server = server
        self.confluent = None
        self.guard = False
        self.units = self._path("units")
        for folder in ("layers", "run/systemd/system", "units", "share", "tools"):
            os.makedirs(self._path(folder), exist_ok=True)
        self._write(f"share/{DROP_IN}", drop_in)
        self._write("tools/systemctl", SYSTEMCTL.format(python=sys.executable), 0o755)
        self._write("tools/collectived", f'#!/bin/sh\nexec "{server.program}" -c "{server.config_file}" "$@"\n', 0o755)
        self._write("cgroup", f"0::/system.slice/{CONFLUENT}\n")
        self.namespace = Process("mount namespace", [
            "unshare", "--mount", "sh", "-euc", MOUNT, "sh", server.home, data_folder(server.command)])
        self.namespace.wait_for_line("mounted")
        self.enter_network = server.enter
        server.enter = [*server.enter, "nsenter", "--mount", f"--target={self.namespace.pid}"]
        server.env["PATH"] = self._path("tools") + os.pathsep + os.environ["PATH"]
        self.listener = socketserver.UnixStreamServer(self._path("run/systemctl.sock"), Systemctl)
        self.listener.services = self
        threading.Thread(target=self.listener.serve_forever, daemon=True).start()

    def _path(self, name):
        return os.path.join(self.server.home, name)

    def _write(self, name, text, mode=0o644):
        with open(os.open(self._path(name), os.O_WRONLY | os.O_CREAT, mode), "w", encoding="utf-8") as f:
            f.write(text)

    def install_dbutil(self, dump=""):
        """dump: the Python that answers `confluentdbutil dump`."""
        self._write("tools/confluentdbutil", f"#!{sys.executable}{RESTORE}{dump}", 0o755)

    def hardware(self, *args):
        """The answer of `collective hardware ARGS --json`, which has to succeed."""
        server = self.server
        done = subprocess.run([*server.enter, server.command, "-s", server.socket, "hardware", *args, "--json"],
                              env=dict(os.environ, PATH=server.env["PATH"]), stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=EVENTUALLY, check=False)
        assert done.returncode == 0, done
        return json.loads(done.stdout)

    def systemctl(self, verb, *args):
        """Its standard output."""
        if verb == "show":
            return f"LoadState=loaded\nActiveState={'active' if self._is_active(args[-1]) else 'inactive'}\n"
        assert verb in ("daemon-reload", "start", "stop", "restart", "enable", "disable"), verb
        if verb in ("stop", "restart", "disable") and self._is_active(args[-1]):
            self._stop(args[-1])
        if verb in ("start", "restart", "enable") and not self._is_active(args[-1]):
            self._start(args[-1])
        return ""

    def _is_active(self, unit):
        return {AGENT: self.server.running, CONFLUENT: self.confluent is not None, GUARD: self.guard,
                BRIDGE: False}[unit]

    def _start(self, unit):
        if unit == AGENT:
            self.server.start(wait=False)
        elif unit == GUARD:
            self.guard = True
        elif os.path.exists(os.path.join(self.units, CONFLUENT + ".d", "collective.conf")):
            self.confluent = StandIn(self._path("run/confluent-hardware/run/api.sock"), "--restarts")
        else:
            self.confluent = StandIn(self.server.socket, "--database", self.server.path("cfg", "nodes"))
            # the command recognizes confluent by its control group
            subprocess.run([*self.server.enter, "mount", "--no-mtab", "--bind", self._path("cgroup"),
                            f"/proc/{self.confluent.process.pid}/cgroup"], check=True)

    def _stop(self, unit):
        if unit == AGENT:
            self.server.term()
        elif unit == GUARD:
            self.guard = False
        else:
            self.confluent.process.kill()
            os.remove(self.confluent.path)
            self.confluent = None

    def power_off(self):
        """In place of close(), after the server's disk was cut."""
        for process in (self.server.process, self.confluent and self.confluent.process):
            if process:
                process.kill()
        self._end()

    def close(self):
        """The kernel ends a process with the thread that started it, so the agent is ended in order first."""
        for unit in (AGENT, CONFLUENT):
            self.systemctl("stop", unit)
        self._end()

    def _end(self):
        self.listener.shutdown()
        self.listener.server_close()
        self.namespace.kill()

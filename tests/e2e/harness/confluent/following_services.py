"""Services (services.py) for a confluent that follows: guard and bridge are the server's programs, and confluent
is the stand-in of follower.py if its service.cfg names the port of a follower."""

import base64
import os
import pathlib
import subprocess
import sys

from .. import EVENTUALLY
from ..base.paths import E2E
from ..base.process import Service
from ..base.wait import wait_until
from ..member.guard import LIST, Group, Guard
from ..member.wire import Session
from .following import start_bridge
from .services import BRIDGE, CONFLUENT, DROP_IN, GUARD, Services

FOLLOWER_DROP_IN = "confluent-follower.service.conf"
PORT = 13014  # below the ports that other tests get; recorded sites take turns
MASTER_KEY = base64.b64encode(bytes(range(32))).decode()
UUID = "0c011ec7-0000-4000-8000-000000000003"
DUMP = f"""
nodes = json.load(open("/etc/confluent/cfg/nodes"))
files = {{
    "keys": {{"cryptkey": "*unencrypted:{MASTER_KEY}"}},
    "globals": {{"confluent_uuid": "{UUID}"}},
    "main": {{"nodegroups": {{"everything": {{}}}},
             "nodes": {{name: {{k: {{"value": v}} for k, v in node.items()}} for name, node in nodes.items()}},
             "users": {{"alice": {{"id": "1", "role": "Administrator", "cryptpass": "AAAA!AAAA"}}}}}},
}}
for name, kept in (("main", "restored"), ("collective", "members")):
    if os.path.exists(f"/etc/confluent/cfg/{{kept}}.json"):
        files[name] = json.load(open(f"/etc/confluent/cfg/{{kept}}.json"))
for name, content in files.items():
    json.dump(content, open(f"{{sys.argv[3]}}/{{name}}.json", "w"))
"""


class FollowingServices(Services):
    """read(name): the text of a file in etc/ of the server's release."""

    def __init__(self, server, read):
        self.processes = {}
        self.group = Group(os.path.join(server.home, "group"), LIST)
        self.socket = os.path.join(server.home, "run", "confluent-hardware", "run", "api.sock")
        del server.config["paths"]["config_dir"]  # the default
        server.config["hardware"] = {
            "unit": self.group.path, "folder": "/etc/confluent", "port": PORT,
            "socket": "/run/confluent-hardware/run/api.sock", "guard": "/run/guard.sock", "bridge": "/run/bridge.sock"}
        server.config_file = server.path("collective.conf")  # the command reads it there
        server.write_config()
        super().__init__(server, read(DROP_IN))
        self._write(f"share/{FOLLOWER_DROP_IN}", read(FOLLOWER_DROP_IN))
        self.install_dbutil(DUMP)
        self.agent_folder = f"/proc/{self.namespace.pid}/root/etc/collective"

    def control(self, method, *args):
        """See follower.Control."""
        with Session(self.socket + ".control", EVENTUALLY, greet=False) as session:
            session.send([method, *args])
            return session.receive()[0]

    def make_certificate(self):
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:secp384r1", "-nodes",
                        "-subj", "/CN=confluent", "-days", "7300", "-keyout", "privkey.pem", "-out", "srvcert.pem"],
                       cwd=self.server.config_dir, check=True, capture_output=True, timeout=EVENTUALLY)

    def _follows(self):
        settings = pathlib.Path(self.server.path("service.cfg"))
        return settings.exists() and f"bindport = {PORT}" in settings.read_text("ascii")

    def _is_active(self, unit):
        return unit in self.processes or (unit not in (GUARD, BRIDGE) and super()._is_active(unit))

    def _start(self, unit):
        server = self.server
        if unit == GUARD:
            self.processes[unit] = Guard(server.program, server.config_file, None, server.enter).process
        elif unit == BRIDGE:
            self.processes[unit] = start_bridge(server)
        elif unit == CONFLUENT and self._follows():
            self._start_follower()
        else:
            super()._start(unit)

    def _start_follower(self):
        server = self.server
        os.makedirs(os.path.dirname(self.socket), exist_ok=True)
        self.processes[CONFLUENT] = Service("confluent", [
            *self.enter_network, sys.executable, "-m", "harness.standins.follower", self.socket, server.config_dir,
            str(PORT), str(server.port), "3.15.6"], cwd=E2E)
        self.group.add(self.processes[CONFLUENT])
        wait_until(lambda: self.control("state")["following"], "confluent to follow")
        # confluent writes its list of members when it has loaded the database
        pathlib.Path(server.path("cfg", "collective")).touch()

    def _stop(self, unit):
        if unit not in self.processes:
            super()._stop(unit)
        elif unit == CONFLUENT:
            self.processes.pop(unit).kill()
            for path in (self.socket, self.socket + ".control"):
                os.remove(path)
        else:
            process = self.processes.pop(unit)
            assert process.term() == 0 or unit == GUARD, process.text

    def stop_all(self):
        for unit in list(self.processes)[::-1]:
            self.systemctl("stop", unit)

    def power_off(self):
        for process in self.processes.values():
            process.kill()
        super().power_off()

    def close(self):
        try:
            self.stop_all()
        finally:
            super().close()

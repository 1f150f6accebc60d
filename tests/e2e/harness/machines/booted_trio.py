"""Three booted machines (machine.py) on one wire."""

import shutil
import tempfile

import pytest

from ..network.netns import Wire
from .machine import Machine, require_machines


class Servers:
    """mgt1 to mgt3, with disks that outlast a loss of power."""

    def __init__(self):
        self.wire = Wire()
        self.folder = tempfile.mkdtemp(prefix="co-")
        self.machines = {}
        self.hosts = {name: self.wire.host(name) for name in ("mgt1", "mgt2", "mgt3")}

    def switch_on(self, *names):
        for name in names:
            self.machines[name] = Machine(name, self.hosts[name], f"{self.folder}/{name}")
        return [self.machines[name].wait() for name in names]

    def switch_off(self, *names):
        """Nobody hears the end of a connection."""
        hosts = [self.hosts[name] for name in names]
        self.wire.isolate(*hosts)
        for name in names:
            self.machines.pop(name).kill()
        self.wire.rejoin(*hosts)

    def close(self):
        for machine in self.machines.values():
            print(machine.dump())
            machine.kill()
        self.wire.close()
        shutil.rmtree(self.folder)


@pytest.fixture(name="servers")
def make_servers():
    require_machines()
    made = Servers()
    yield made
    made.close()

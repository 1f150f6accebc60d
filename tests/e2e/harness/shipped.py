"""A site as it is shipped: the built-in etcd, confluents that follow, open consoles, and the default lease. Each server
is a host on a wire. With CONFLUENT the confluents are real.

    worlds.append(ShippedSite(hardware={"grace": 5}))   # sections of options for all members
    site = worlds[-1].start()                           # mgt1 manages n1 and its console, and so on
    with site.cut(site.servers[0]):                     # each fault lasts for its block
        site.supervise(8)
    site.heal()
    assert not site.ended_confluents()"""

import contextlib
import pathlib
import time

from .confluent import CONFLUENT
from .following import DEADLINE, RealConfluents, StandInSite
from .own import OwnLab, table
from .released import use_released
from .wait import wait_until


class ShippedSite(RealConfluents if CONFLUENT else StandInSite, OwnLab):
    """releases: {title: the former release that this server runs}."""

    ttl = 6

    def __init__(self, releases=(), **options):
        super().__init__(**options)
        self.releases = dict(releases)
        self.ended = []  # (server, text)
        self.ready_at = 0

    def server(self, title):
        server = super().server(title)
        server.host = server.agent.host
        if title in self.releases:
            server.helper_program = use_released(server.agent, release=self.releases[title]).program
        return server

    def start(self, size=3):
        with self.set_up():
            super().start(size)
        self.wait_voters(*table(size))
        self.wait_for_consoles()
        self.ready_at = time.monotonic()
        return self

    # faults

    @contextlib.contextmanager
    def cut(self, *servers):
        """Each of these loses all other servers. It still reaches the BMCs."""
        hosts, everybody = [one.host for one in servers], [one.host for one in self.servers]
        self.wire.between(hosts, everybody, down=True)
        try:
            yield
        finally:
            self.wire.between(hosts, everybody)

    @staticmethod
    @contextlib.contextmanager
    def stalled(name, *servers):
        """name: etcd, agent, bridge, guard or confluent."""
        processes = [one.agent.etcd.process if name == "etcd" else one.process(name) for one in servers]
        for process in processes:
            process.stop()
        try:
            yield
        finally:
            for process in processes:
                process.cont()

    @staticmethod
    @contextlib.contextmanager
    def killed(name, server):
        """It is started again after the block."""
        server.process(name).kill()
        yield
        server.start(name)

    @staticmethod
    @contextlib.contextmanager
    def terminated(name, server):
        """The same with SIGTERM."""
        status = server.process(name).term(DEADLINE)
        assert status == 0, f"the {name} of {server} has ended with status {status}"
        yield
        server.start(name)

    @contextlib.contextmanager
    def without_power(self, server):
        self.restart_confluents()
        self.wire.isolate(server.host)
        if server.confluent:
            server.confluent.kill()
        for process in server.processes.values():
            process.kill()
        server.agent.power_off()
        # On a real server these files are below /run.
        for helper in ("guard", "bridge"):
            for path in pathlib.Path(server.agent.home).glob(f"{helper}.sock*"):
                path.unlink()
        yield
        self.wire.rejoin(server.host)
        server.revive()

    # in the place of systemd

    def restart_confluents(self):
        """Starts and records those that have ended although the test did not end them."""
        for server in self.servers:
            process = server.process("confluent")
            if process.running or process.expected_exit:
                continue
            text = f"its confluent has ended with status {process.popen.returncode}"
            self.note(f"{server}: {text}")
            if self.ready_at:
                self.ended.append((server, f"{text} at {time.monotonic() - self.began:.1f} s"))
            server.start("confluent")

    def supervise(self, seconds):
        """Lets that time pass."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.restart_confluents()
            time.sleep(0.1)

    def wait(self, condition, what, deadline=3 * DEADLINE):
        """As wait_until(), while confluents that end are started again."""
        def supervised():
            self.restart_confluents()
            return condition()
        return wait_until(supervised, deadline, what, every=0.2)

    def heal(self):
        """Waits until all members are active, and their confluents follow."""
        self.wait(lambda: all(one.agent.is_active() and one.state()["following"] for one in self.servers),
                  "all members to be active, and their confluents to follow")

    # what has happened

    def ended_confluents(self):
        """(server, text) for each confluent that has ended since start() although the test did not end it."""
        self.restart_confluents()
        # A stand-in that is asked to shut down starts again within its process.
        return self.ended + [(server, f"its confluent was shut down at {when - self.began:.1f} s")
                             for server in self.servers for process in server.log for when, line in list(process.lines)
                             if when > self.ready_at and line.startswith("shutdown /")]

    def wait_for_consoles(self):
        """Until the console of each node nN is open at its manager and nowhere else. A real confluent has to log it."""
        def managers():
            found = self.managers()
            return {node: [found[node]] for node in nodes}

        def are_open():
            consoles = {one.title: one.state()["consoles"] for one in self.servers}
            holders = {node: [title for title in consoles if node in consoles[title]] for node in nodes}
            assert holders == managers(), f"open at {holders}, managed by {managers()}"
            return True

        def has_line(server, node):
            path = server.confluent.logs / "consoles" / node
            return path.exists() and line.encode() in path.read_bytes()

        def are_logged():
            self.serial.print(line)
            loggers = {node: [one.title for one in self.servers if has_line(one, node)] for node in nodes}
            assert loggers == managers(), f"logged by {loggers}, managed by {managers()}"
            return True

        nodes = [f"n{number}" for number in range(1, len(self.servers) + 1)]
        line = f"printed at {time.monotonic()}"
        self.wait(are_open, "each console to be open at its manager alone")
        if CONFLUENT:
            self.wait(are_logged, "each console to be logged by its manager alone")

"""Nodes with simulated hardware: behind confluents that follow, or behind programs that are fed."""

import contextlib
import os
import pathlib
import shutil

from .. import EVENTUALLY
from ..standins.follower_hardware import CONSOLE, METHOD
from ..standins.standin import StandIn
from .confluents import followers

PLUGINS = "/opt/confluent/lib/python/confluent/plugins/hardwaremanagement"
WITH_CONSOLE = f"console.method={CONSOLE}"


def add_plugin(server):
    if server.confluent:
        folder = pathlib.Path(server.agent.home, "plugins")
        folder.mkdir()
        shutil.copy(pathlib.Path(__file__).with_name("simulated.py"), folder)
        server.system.run("mount", "-n", "-t", "overlay", "-o", f"lowerdir={folder}:{PLUGINS}", "overlay", PLUGINS)


def start_simulating(make_site, **arguments):
    """A started Site whose confluents can have simulated nodes. simulated.py says what those answer."""
    return make_site(confluent=followers(add_plugin), **arguments).start()


def simulate(site, count, *attributes, prefix="s"):
    """Creates s1, s2, …; the first third is managed by mgt1, and so on. {node: its manager}"""
    managers = {}
    for number, server in enumerate(site.servers):
        first, last = count * number // 3 + 1, count * (number + 1) // 3
        managers |= {f"{prefix}{i}": server.title for i in range(first, last + 1)}
        site.run(f"nodedefine {prefix}[{first}:{last}] hardwaremanagement.method={METHOD} collective.manager={server}",
                 *attributes)
    site.serving()
    return managers


@contextlib.contextmanager
def healing(site, server):
    """For a fault that may cost the server its confluent. The site is whole afterwards, also if the test fails."""
    with server.may_lose("confluent"):
        try:
            yield
        finally:
            if site.wire:
                site.wire.heal()
            site.heal()


def open_console(session, node):
    session.send({"operation": "start", "path": f"/nodes/{node}/console/session", "parameters": {"skipreplay": "True"}})
    assert session.receive() == {"started": 1}
    session.receive()  # from now on it gets the output


def read_console(session, text):
    """Until it has shown the text, in however many frames."""
    seen = ""
    while text not in seen:
        frame = session.receive()
        seen += frame if isinstance(frame, str) else ""


def with_programs(world, *args, **options):
    """mgt1, mgt2 and mgt3, which feed; world.hardware has the programs by member. args: for the stand-ins."""
    world.hardware = {}
    members = []
    for number in (1, 2, 3):
        title = f"mgt{number}"
        path = os.path.join(world.folder, title, "hardware", "api.sock")
        world.options["hardware"] = {"socket": path}
        if members:
            members.append(world.add(members[0], title, **options))
        else:
            members.append(world.found(**options)[0])
        world.hardware[title] = StandIn(path, *args)
    world.settled(members)
    return members


def managed(members, count):
    """Creates n1, n2, …; the first third is managed by mgt1, and so on. {node: its manager}"""
    managers = {}
    with members[0].session(timeout=EVENTUALLY) as session:
        for number, member in enumerate(members):
            first, last = count * number // 3 + 1, count * (number + 1) // 3
            managers |= {f"n{i}": member.title for i in range(first, last + 1)}
            session.ask("create", "/noderange/", {"name": f"n{first}-n{last}", "groups": "",
                                                  "collective.managercandidates": "mgt[1:3]",
                                                  "collective.manager": member.title})
    known = int(members[0].raw_show(True)["database"]["revision"])
    for member in members:
        member.knows(known)
    return managers


def states(frames):
    """Answers by node; a node that is answered twice is an error."""
    found = {}
    for frame in frames:
        for name, about in frame["databynode"].items():
            assert name not in found, (name, found[name], about)
            found[name] = about
    return found

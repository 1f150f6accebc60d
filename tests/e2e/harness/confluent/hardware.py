"""Members with a stand-in for confluent behind each, and nodes that they manage."""

import os

from .. import EVENTUALLY
from ..standins.standin import StandIn


def with_programs(world, *args, **options):
    """mgt1, mgt2 and mgt3; world.hardware has the programs by member. args: for the stand-ins."""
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

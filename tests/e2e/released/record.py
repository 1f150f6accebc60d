#!/usr/bin/env python3
"""Records what release 0.1.0 stores and says, into this folder:

    RELEASED=$(sh tests/released.sh build/released) python3 tests/e2e/released/record.py

Needed only when the record is to hold more; what it holds now was written by that release, and stays. The CA of the
collective is valid for 20 years from the recording on: a clock that is some years behind meanwhile (faketime) lets
the record be used wherever clocks are not right."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))

# pylint: disable=wrong-import-position
from harness import EVENTUALLY  # noqa: E402
from harness.base.wait import wait_until  # noqa: E402
from harness.etcd.hosting import External  # noqa: E402
from harness.member.agent import run_command  # noqa: E402
from harness.releases import released  # noqa: E402
from harness.site import Site  # noqa: E402

LONG = "long " * 500 + "end"
SECRETS = ("secret.hardwaremanagementuser", "secret.hardwaremanagementpassword", "secret.ipmikg",
           "custom.nodesecret.bios", "secret.snmpcommunity")

# (member, command, arguments…)
COMMANDS = (
    ("mgt1", "nodegroupdefine", "rack1,compute,spare"),
    ("mgt1", "nodegroupdefine", "even", "noderange=~[02468]$"),
    ("mgt1", "nodegroupdefine", "first", "noderange=n[1-3],-n2"),
    ("mgt1", "nodegroupdefine", "nested", "noderange=even@rack1,first"),
    # as an empty variable leaves it: the operator counts for nothing
    ("mgt1", "nodegroupdefine", "open", "noderange=first,r1u01,-"),
    ("mgt2", "nodedefine", "n1-n12", "groups=rack1,compute"),
    ("mgt2", "nodedefine", "r1u01,r1u02", "groups=spare"),
    ("mgt2", "nodedefine", "Node-A.b_c", "groups=spare,rack1"),
    # inherited, own, hidden by an empty value
    ("mgt1", "nodegroupattrib", "everything", "ntp.servers=ntp1,ntp2", "location.row=A"),
    ("mgt1", "nodegroupattrib", "rack1", "location.rack=7", "location.row=B", "secret.ipmikg=grouped"),
    ("mgt1", "nodegroupattrib", "compute", "location.rack=8", "console.method=ipmi",
     "hardwaremanagement.manager={node}-bmc", "collective.managercandidates=mgt1,mgt2,mgt3"),
    ("mgt1", "nodeattrib", "n2", "location.row=C"),
    ("mgt1", "nodeattrib", "n3", "location.row="),
    # expressions, broken ones, too
    ("mgt1", "nodeattrib", "n1-n4", "location.u={n1*2}"),
    ("mgt1", "nodeattrib", "n1-n12", "info.note=U{n1:02d} of {location.rack}"),
    ("mgt1", "nodeattrib", "n5", "custom.braces={{literal}}", "custom.deep={{{node}}}"),
    ("mgt1", "nodeattrib", "n6", "custom.broken={nosuch}"),
    # texts
    ("mgt1", "nodeattrib", "n1", "custom.quotes=it's \"quoted\" \\ and `so` $HOME", "custom.empty=",
     "custom.blanks=  two  ", "custom.equals=a=b=c,d", "custom.unicode=Grüße, 東京 😀"),
    ("mgt1", "nodeattrib", "n1", "custom.lines=first\nsecond\tcolumn", "custom.json={{\"a\": [1, 2]}}",
     "custom.looks.like.a.path=/etc/confluent/*", "custom.long=" + LONG),
    ("mgt1", "nodeattrib", "n1", "console.logging=full", "deployment.useinsecureprotocols=always",
     "net.bootable=1", "discovery.passwordrules=expiration=no,loginfailures=5"),
    # secrets and hashes
    ("mgt1", "nodeattrib", "n1-n2", "secret.hardwaremanagementuser=admin",
     "secret.hardwaremanagementpassword=Pa ss'w\"örd{node}"),
    ("mgt2", "nodeattrib", "n2", "custom.nodesecret.bios=  blanks  ", "secret.ipmikg="),
    ("mgt3", "nodegroupattrib", "compute", "secret.snmpcommunity=public"),
    # in clear: only the exact spelling was a secret
    ("mgt1", "nodeattrib", "r1u02", "custom.NodeSecret.Door=open {{sesame}}"),
    ("mgt3", "nodeattrib", "n1", "crypted.rootpassword=root", "crypted.grubpassword=boot"),
    # managers
    ("mgt1", "nodeattrib", "n1-n6", "collective.manager=mgt1"),
    ("mgt1", "nodeattrib", "n7-n9", "collective.manager=mgt2"),
    ("mgt1", "nodeattrib", "n10-n12", "collective.manager=mgt3"),
    ("mgt1", "nodeattrib", "n12", "collective.managercandidates=mgt3"),
    # what was renamed and removed
    ("mgt1", "nodedefine", "gone1,gone2"),
    ("mgt1", "noderename", "gone1", "renamed"),
    ("mgt1", "noderemove", "gone2"),
    ("mgt1", "nodegroupdefine", "old,older"),
    ("mgt1", "nodegrouprename", "old", "new"),
    ("mgt1", "nodegroupremove", "older"),
)

# What is asked, of any member, and must be answered as it was. No times are in the answers.
QUESTIONS = [
    ["nodelist"], ["nodelist", "everything"], ["nodelist", "nested"], ["nodelist", "open"],
    ["nodelist", "location.row=B"], ["nodelist", "rack1,-n[2-4]"], ["nodelist", "~^r1"], ["nodelist", "n1-n3", "groups"],
    ["nodegrouplist"],
    ["nodeattrib", "everything,-r1u02"], ["nodeattrib", "n5", "all"], ["nodeattrib", "n2-n6", "-b"],
    ["nodeattrib", "n2-n4", "--json"], ["nodeattrib", "n1", "custom.quotes", "custom.lines", "--json"],
    *(["nodegroupattrib", group] for group in (
        "everything", "rack1", "compute", "spare", "even", "first", "nested", "open", "new")),
    ["nodegroupattrib", "compute", "--json"],
    ["collective", "nodes", "mgt1"], ["collective", "nodes", "--unmanaged"],
    ["collective", "candidates", "everything"],
    ["collective", "history", "--json"],
]


def run(agent, program, *args):
    if program == "collective":
        got = agent.collective(*args)
        return got.rc, got.out, got.err
    return run_command(program, *args, socket=agent.socket, command=agent.command)


def ask_all(agent):
    """[[question, [exit status, standard output, standard error]], …]"""
    return [[question, list(run(agent, *question))] for question in QUESTIONS]


def secrets(agent, nodes):
    """{node: {attribute: value}} of all secrets there are."""
    found = {}
    for node in nodes:
        for name in SECRETS:
            rc, out, _ = run(agent, "collective", "secret", "get", node, name)
            if rc == 0:
                found.setdefault(node, {})[name] = out
    return found


def format_of(agent):
    with open(agent.path("cfg", "collective"), encoding="ascii") as f:
        return int(f.readline().split()[1])


def catch_format_2(leader, agent):
    """Changes the collective key, and stops the agent while it holds both: its bundle has format 2 then."""
    for _ in range(20):
        change = leader.spawn("rekey")
        while change.poll() is None and format_of(agent) == 1:
            pass
        agent.kill()
        change.communicate(timeout=EVENTUALLY)
        if format_of(agent) == 2:
            return
        agent.start()
        wait_until(agent.is_active, "the member to be back")
    raise AssertionError("the change of the key was too fast each time")


def collective():
    world = Site(etcd=External(make=released.RecordedEtcd), confluent=None)
    members = {}
    for name in released.MEMBERS:
        agent = released.use_released(world.agent(
            name, start=False, proxied=False, name=name if name == "mgt1" else None), release="0.1.0")
        agent.start()
        if members:
            token = members["mgt1"].invite(name)
            joined = agent.join(members["mgt1"], token)
            assert joined.rc == 0, joined
        else:
            agent.invite("nobody", "--ttl", "1s")
            wait_until(agent.is_active, "the founder to be active")
        members[name] = agent
    world.settled(list(members.values()))
    return world, members


def record(world, members):
    mgt1, mgt2, mgt3 = members.values()
    for name, program, *args in COMMANDS:
        got = run(members[name], program, *args)
        assert got[0] == 0, (program, args, got)
        print(program, *[word[:60] for word in args])
    # from before the change of the key: format 1, and the key that is no more
    wait_until(lambda: mgt2.raw_show(True)["database"]["revision"] == mgt1.raw_show(True)["database"]["revision"],
               "mgt2 to have it all")
    mgt2.term()
    wait_until(lambda: mgt1.raw_show()["offline"] == ["mgt2"], "mgt2 to be offline")
    wait_until(lambda: run(mgt1, "collective", "nodes", "mgt2")[1] == "", "its nodes to be moved")
    catch_format_2(mgt1, mgt3)
    wait_until(lambda: "idle" in run(mgt1, "collective", "rekey", "--status")[1], "the new key to be used")
    wait_until(lambda: mgt1.raw_show()["offline"] == ["mgt2", "mgt3"], "mgt3 to be offline")
    got = run(mgt1, "collective", "drain", "mgt2", "--reason", "new memory")
    assert got[0] == 0, got
    wait_until(lambda: run(mgt1, "collective", "nodes", "mgt3")[1] in ("", "n12\n"), "its nodes to be moved")
    tokens = {"mgt4": mgt1.invite("mgt4", "--ttl", "30d"), "mgt9": mgt1.invite("mgt9", "-n", "--ttl", "30d")}

    answers = ask_all(mgt1)
    nodes = run(mgt1, "nodelist")[1].split()
    backup = os.path.join(world.folder, "backup")
    got = mgt1.collective("dump", backup, "-p", "-", stdin="correct horse\n")
    assert got.rc == 0, got
    found = {"answers": answers, "secrets": secrets(mgt1, nodes), "tokens": tokens,
             "backup": released.pack(backup=backup), "password": "correct horse"}
    mgt1.term()
    wait_until(lambda: not world.etcd.list(world.key("active/")), "all leases to end")
    assert not world.etcd.get(world.key("leader"))
    return found


def main():
    assert released.programs("0.1.0"), "RELEASED names no folder with the programs of the release"
    world, members = collective()
    try:
        found = record(world, members)
        released.save("answers.json", found)
        folders = {}
        for agent in members.values():
            folders.update(released.folders_of(agent))
        released.save("members.json", released.pack(**folders))
        released.save("etcd.json", released.revisions(world.etcd))
    finally:
        print("\n".join(world.shut_down()))


if __name__ == "__main__":
    main()

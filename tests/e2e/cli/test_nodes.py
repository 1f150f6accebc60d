"""The commands for nodes and groups on a collective of two, as the manual shows them."""

import json
import os
import shutil
import subprocess

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.required import missing
from harness.base.wait import wait_until
from harness.member.agent import COMMAND, run_command
from harness.member.wire import Session


class Shell:
    """Commands on one member; each must end as it is told to, without a word on standard error."""

    def __init__(self, member):
        self.member = member

    def __call__(self, line, out="", rc=0, err="", env=None, stdin=""):
        words = line.split()
        got = run_command(words[0], *words[1:], socket=self.member.socket, stdin=stdin, env=env)
        self.member.world.note(f"{self.member.title}# {line} -> {got}")
        assert got == (rc, out, err), line

    def lines(self, line):
        return self.member.run(line).splitlines()


@pytest.fixture
def mgt1(pair):
    return Shell(pair[0])


@pytest.fixture
def mgt2(pair):
    return Shell(pair[1])


@pytest.fixture
def clean(pair):
    """No nodes and groups but `everything`, before and after."""
    yield
    pair[0].wipe()


@pytest.mark.smoke
def test_etcd_has_what_was_typed_and_what_is_put_there_counts(clean, mgt1, mgt2, pair):
    world = pair[0].world
    mgt1("nodegroupdefine rack1,compute", "rack1: created\ncompute: created\n")
    mgt1("nodegroupattrib rack1 collective.manager=mgt1")
    mgt1("nodedefine n1 groups=rack1,compute hardwaremanagement.manager={node}-bmc", "n1: created\n")
    mgt1("nodegrouplist", "compute\neverything\nrack1\n")
    mgt1("nodeattrib n1 collective.manager", "n1: collective.manager: mgt1\n")
    folder = world.key("nodes/n1/")
    keys = {kv.key[len(folder):]: kv.value for kv in world.etcd.list(folder)}
    assert keys.pop("id.index").isdigit()
    assert keys == {"groups": "rack1,compute", "hardwaremanagement.manager": "{node}-bmc"}
    world.etcd.put(folder + "collective.manager", "mgt3")
    for sh in (mgt1, mgt2):
        wait_until(lambda sh=sh: sh.lines("nodeattrib n1 collective.manager") ==
                   ["n1: collective.manager: mgt3"], "what was put by hand to be seen")


@pytest.mark.smoke
def test_what_one_member_wrote_another_shows(clean, mgt1, mgt2):
    mgt2("nodedefine n1-n3 location.rack=7 location.u={n1}",
         "n1: created\nn2: created\nn3: created\n")
    wait_until(lambda: mgt1.lines("nodelist") == ["n1", "n2", "n3"], "mgt1 to know the nodes")
    mgt1("nodeattrib n2 location -b",
         "n2: location.height:\nn2: location.rack: 7\nn2: location.room:\nn2: location.row:\n"
         'n2: location.u: 2 (derived from expression "{n1}")\n')
    mgt1("nodeattrib n1-n3 location.u=5 location.rack=",
         "n1: 5\nn2: 5\nn3: 5\nn1: \nn2: \nn3: \n")
    mgt1("nodelist n1-n3 location.u location.rack",
         "".join(f"n{i}: location.rack:\nn{i}: location.u: 5\n" for i in (1, 2, 3)))


@pytest.mark.smoke
def test_groups_are_added_and_taken_away(clean, mgt1):
    mgt1("nodegroupdefine rack1,rack2", "rack1: created\nrack2: created\n")
    mgt1("nodedefine n1", "n1: created\n")
    mgt1("nodeattrib n1 groups,=rack1", "n1: ['rack1', 'everything']\n")
    mgt1("nodeattrib n1 groups,=rack2", "n1: ['rack2', 'rack1', 'everything']\n")
    mgt1("nodegroupattrib rack1 nodes", "rack1: nodes: n1\n")
    mgt1("nodeattrib n1 groups^=rack1 groups-=rack2",
         "n1: ['rack2', 'everything']\nn1: ['everything']\n")
    mgt1("nodegroupattrib rack2 nodes,=n1")
    mgt1("nodeattrib n1 groups", "n1: groups: rack2,everything\n")
    mgt1("nodegrouprename rack2 r2", "rack2: r2\n")
    mgt1("nodeattrib n1 groups", "n1: groups: r2,everything\n")
    mgt1("nodegroupremove r2", "r2: deleted\n")
    mgt1("nodeattrib n1 groups", "n1: groups: everything\n")


def test_what_is_refused_changes_nothing(clean, mgt1, pair):
    world = pair[0].world
    mgt1("nodedefine n1-n2", "n1: created\nn2: created\n")
    before = [(kv.key, kv.value) for kv in world.etcd.list(world.key("nodes/"))]
    mgt1("nodeattrib n1-n2 location.u=5 nosuch=1", rc=144,
         err="Error: Bad Request - nosuch attribute on node n1 is invalid\n")
    mgt1("nodeattrib n1-n2 location.u=5 console.method=telnet", rc=144,
         err="Error: Bad Request - Attribute console.method does not accept value telnet (valid "
             "values would be ssh,ipmi,openbmc,megasol,tsmsol,vcenter,proxmox)\n")
    mgt1("nodeattrib n1 groups=nogrp", rc=144, err="Error: Bad Request - group nogrp does not "
                                                   "exist\n")
    mgt1("nodedefine n3 nosuch=1", rc=1,
         err="Bad Request - nosuch attribute on node n3 is invalid\n")
    assert before == [(kv.key, kv.value) for kv in world.etcd.list(world.key("nodes/"))]


def test_a_change_needs_every_operand(clean, mgt1, pair):
    """An empty variable in compute@$rack or ~$host does not make it all nodes."""
    mgt1("nodegroupdefine compute", "compute: created\n")
    mgt1("nodedefine n1-n3 groups=compute", "n1: created\nn2: created\nn3: created\n")
    for noderange in ("compute@", "compute,-", "~", "location.rack!="):
        for line in (f"noderemove {noderange}", f"nodeattrib {noderange} location.u=1",
                     f"noderename {noderange} x{{n1}}"):
            rc, out, err = run_command(*line.split(), socket=pair[0].socket)
            assert rc != 0 and not out and "is a variable empty?" in err, (line, out, err)
        claim = pair[0].collective("claim", noderange)
        assert claim.rc == 1 and "is a variable empty?" in claim.err, claim
        with Session(pair[0].socket) as session:
            answer = session.ask("delete", f"/noderange/{noderange}")
            assert "is a variable empty?" in answer[0]["error"], answer
    mgt1("nodelist compute@", "n1\nn2\nn3\n")
    mgt1("nodeattrib compute location.u", "n1: location.u:\nn2: location.u:\nn3: location.u:\n")


def test_a_list_may_be_longer_than_a_command_line(clean, mgt1, pair, tmp_path):
    names = [f"x{i:05}-{i * 7919 % 99991:05}" for i in range(12000)]
    listed = "\n".join(names) + "\n"
    (tmp_path / "list").write_text(listed, encoding="ascii")
    mgt1("nodedefine -", "".join(f"{name}: created\n" for name in names), stdin=listed)
    mgt1(f"nodelist @{tmp_path}/list", listed)
    told = pair[0].collective("candidates", "--json", f"@{tmp_path}/list")
    assert told.rc == 0 and len(json.loads(told.out)["candidates"]) == len(names), told
    mgt1("noderemove -", "".join(f"{name}: deleted\n" for name in names), stdin=listed)


@pytest.mark.parametrize("shell", ["bash", "tcsh"])
def test_the_shell_does_not_choose_other_nodes(clean, mgt1, pair, tmp_path, shell):
    """dn[22-23] is dn2 to a shell where there is a file of that name."""
    if not shutil.which(shell):
        missing(f"no {shell}")
    mgt1("nodedefine dn2,dn22,dn23", "dn2: created\ndn22: created\ndn23: created\n")
    (tmp_path / "dn2").touch()
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/noderemove").symlink_to(os.path.abspath(COMMAND))
    profile = os.path.join(TOP, "etc/profile/collective")
    argv = (["bash", "--norc", "--noprofile", "-i"] if shell == "bash" else ["tcsh", "-f", "-i"])
    source = f". {profile}.sh" if shell == "bash" else f"source {profile}.csh"
    env = dict(os.environ, CONFLUENT_HOST=pair[0].socket,
               PATH=f"{tmp_path}/bin:{os.environ['PATH']}", HISTFILE="/dev/null")
    got = subprocess.run(argv, cwd=tmp_path, env=env, text=True, timeout=EVENTUALLY, check=False,
                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                         input=f"{source}\nnoderemove dn[22-23]\nnoderemove 'dn[22-23]' | cat\n")
    assert "shell expanded dn[22-23]: write 'dn[22-23]' in quotes" in got.stdout, got
    assert "dn22: deleted\ndn23: deleted\n" in got.stdout, got
    mgt1("nodelist", "dn2\n")
    got = subprocess.run(argv, cwd=tmp_path, env=env, text=True, timeout=EVENTUALLY, check=False,
                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                         input=f"{source}\nfalse && noderemove dn2\necho dn2 | noderemove -\n")
    assert got.stdout.count("dn2: deleted") == 1 and "empty" not in got.stdout, got
    mgt1("nodelist", "")


def test_names_that_stand_for_nothing_are_told(clean, mgt1):
    """Groups that candidates or noderanges name, and members that are none."""
    candidates = "collective.managercandidates"
    mgt1("nodegroupdefine service,compute", "service: created\ncompute: created\n")
    mgt1("nodegroupdefine all noderange=compute,service", "all: created\n")
    mgt1("nodedefine n1", "n1: created\n")
    mgt1(f"nodegroupattrib compute {candidates}=mgt1,service")
    mgt1("nodegrouprename service servers", "service: servers\n", err=(
        "Warning: The noderange of group all refers to service, which was renamed to servers: the noderange is invalid "
        "until you set it again\n"
        f"Warning: {candidates} of group compute refers to service, which was renamed to servers: it yields no "
        "candidate until you set it again\n"))
    mgt1(f"nodegroupattrib compute {candidates}=mgt1,mgt22", err=(
        f"Warning: {candidates}: mgt22 is neither a member of the collective nor a node or group "
        "(did you mean mgt2?)\n"))
    mgt1("nodeattrib n1 collective.manager=mgt22", "n1: mgt22\n", err=(
        "Warning: collective.manager: mgt22 is not a member of the collective (did you mean mgt2?)\n"))
    mgt1("nodedefine servers", rc=1, err='Bad Request - Node "servers" conflicts with an existing group\n')
    mgt1("nodegroupremove all", "all: deleted\n")
    mgt1("nodeattrib n1 location.uu=5", rc=144, err=(
        "Error: Bad Request - location.uu attribute on node n1 is invalid (did you mean location.u?)\n"))


def test_groups_are_named_with_brackets(clean, mgt1):
    mgt1("nodegroupdefine rack[08-10]", "rack08: created\nrack09: created\nrack10: created\n")
    mgt1("nodegroupattrib rack[08-09] location.room=7")
    mgt1("nodegroupattrib rack[08-10] location.room",
         "rack08: location.room: 7\nrack09: location.room: 7\nrack10: location.room:\n")
    mgt1("nodegroupremove rack[08-10]",
         "rack08: deleted\nrack09: deleted\nrack10: deleted\n")


def test_one_warning_is_told_of_many_nodes_at_once(clean, mgt1):
    mgt1("nodegroupdefine rack1 location.rack=1", "rack1: created\n")
    mgt1("nodedefine n1-n200 groups=rack1", "".join(f"n{i}: created\n" for i in range(1, 201)))
    mgt1("nodeattrib n1-n200 -c location.rack", err=(
        'Warning: The attribute "location.rack" is inherited from group "rack1", leaving the '
        'inherited value alone (use "location.rack=" with no value to explicitly blank the value '
        'if desired) (200 nodes: n[1:200])\n'))


def test_secrets_are_never_shown_but_to_root_on_request(clean, mgt1, pair):
    mgt1("nodedefine n1", "n1: created\n")
    mgt1("nodeattrib n1 secret.hardwaremanagementpassword=hunter2", "n1: ********\n")
    mgt1("nodeattrib n1 bmcpass", "n1: secret.hardwaremanagementpassword: ********\n")
    mgt1("nodeattrib n1 -e secret.snmpcommunity", "n1: ********\n",
         env={"SECRET_SNMPCOMMUNITY": "public2"})
    got = pair[0].collective("secret", "get", "n1", "secret.snmpcommunity")
    assert (got.rc, got.out, got.err) == (0, "public2\n", "")


def test_nodes_are_renamed_and_removed(clean, mgt1):
    mgt1("nodedefine n1-n3 info.note=x", "n1: created\nn2: created\nn3: created\n")
    mgt1("noderename n1-n3 m{n1}", "n1: m1\nn2: m2\nn3: m3\n")
    mgt1("nodeattrib m1 info.note", "m1: info.note: x\n")
    mgt1("noderemove -m 1 m1-m2", "Command is about to affect 2 nodes, continue (y/n)? ", rc=1,
         err="Aborting at user request\n", stdin="n\n")
    mgt1("noderemove m1-m2", "m1: deleted\nm2: deleted\n")
    mgt1("nodelist", "m3\n")


def test_json_holds_the_same_facts(clean, mgt1):
    def asked(line):
        return json.loads("\n".join(mgt1.lines(line)))

    assert asked("nodegroupdefine --json rack1") == {"created": ["rack1"], "changed": True}
    assert asked("nodegroupattrib --json rack1 location.rack=7") == {
        "changed": [{"group": "rack1", "attribute": "location.rack", "value": "7"}]}
    assert asked("nodedefine --json n1-n2 groups=rack1") == {"created": ["n1", "n2"], "changed": True}
    assert asked("nodelist --json rack1") == {"nodes": ["n1", "n2"]}
    assert asked("nodegrouplist --json") == {"groups": ["everything", "rack1"]}
    assert asked("nodeattrib --json n1 location.u={n1}") == {
        "changed": [{"node": "n1", "attribute": "location.u", "value": "1",
                     "expression": "{n1}"}]}
    facts = asked("nodeattrib --json n1-n2")
    assert all(isinstance(node.pop("id.index")["value"], int) for node in facts["nodes"].values())
    assert facts == {"nodes": {
        "n1": {"groups": ["rack1", "everything"],
               "location.rack": {"value": "7", "inheritedfrom": "rack1"},
               "location.u": {"value": "1", "expression": "{n1}"}},
        "n2": {"groups": ["rack1", "everything"],
               "location.rack": {"value": "7", "inheritedfrom": "rack1"}}}}
    assert asked("nodegroupattrib --json rack1") == {"groups": {
        "rack1": {"location.rack": {"value": "7"}, "nodes": ["n1", "n2"]}}}
    assert asked("noderename --json n1 m1") == {"renamed": {"n1": "m1"}, "changed": True}
    assert asked("noderemove --json m1,n2") == {"deleted": ["m1", "n2"], "changed": True}


def test_a_pattern_finds_names_that_only_some_nodes_have(clean, mgt1):
    mgt1("nodedefine n1-n2", "n1: created\nn2: created\n")
    mgt1("nodeattrib n1 custom.Owner=me net.eth0.switch=s1", "n1: me\nn1: s1\n")
    mgt1("nodeattrib n1-n2 custom.owner", "n1: custom.Owner: me\n", rc=1,
         err="Error: custom.owner matches no valid value for n2\n")
    mgt1("nodeattrib n1-n2 net.*switch",
         "n1: net.eth0.switch: s1\nn1: net.switch:\nn2: net.switch:\n")
    mgt1("nodeattrib n1-n2 no.such", rc=1, err="Error: no.such not a valid attribute\n")
    mgt1("nodeattrib n1,nosuch", rc=1, out="",
         err="Target not found - Invalid Noderange: nosuch not a recognized node, group, or alias "
             "(at character 4)\n")

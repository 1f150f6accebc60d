"""collective undo takes one command back, and nothing else."""

import concurrent.futures
import hashlib
import json
import os
import random
import re
import threading

import pytest

from harness import EVENTUALLY
from harness.base.terminal import finish, on_terminal, read_until
from harness.base.wait import wait_until
from harness.deployment.installer import together
from harness.etcd.hosting import External, Migrating
from harness.member.agent import COMMAND
from harness.member.backup import change_key, collective, load
from harness.member.users import ask
from harness.network.httpproxy import HttpProxy
from harness.releases.released import use_released

SEED = int(os.environ.get("FAULT_SEED", "1"))
PARTIAL = 4
PASSWORD = "secret.hardwaremanagementpassword"


@pytest.fixture(scope="module", name="shared")
def make_shared(shared_site, shared_etcd):
    site = shared_site(etcd=shared_etcd, confluent=None)
    site.grown(2)
    return site


@pytest.fixture(name="site")
def make_site(shared):
    """Has n1 to n4 in the groups rack1 and compute."""
    shared.etcd.delete_prefix(shared.key("nodes/"))
    shared.etcd.delete_prefix(shared.key("groups/"))
    wait_until(lambda: shared.run("nodegrouplist") == "everything\n" and not shared.run("nodelist"), "no nodes")
    furnish(shared)
    return shared


def furnish(site):
    site.run("nodegroupdefine compute bmc={node}-bmc bmcpass=of-the-group")
    site.run("nodegroupdefine rack1 location.rack=1")
    site.run("nodedefine n1-n4 groups=rack1,compute info.note={{braces}} location.u={n1} bmcuser=admin")


def keys(site):
    """What etcd has of nodes and groups. A secret is sealed anew each time, so only its presence shows."""
    return {key.key: re.sub("^sealed:.*", "sealed", key.value)
            for folder in ("nodes/", "groups/") for key in site.etcd.list(site.key(folder))}


def undo(site, *arguments, rc=0):
    """On another member than the one that takes the commands; then that one catches up. Without a terminal,
    that member wants a revision, so it gets the one that a dry run chooses."""
    if all(word == "--json" for word in arguments):
        chosen = site.agents[-1].collective("undo", "--dry-run", "--json")
        if chosen.rc != 1:
            arguments += (json.loads(chosen.out)["command"]["label"],)
    answer = collective(site.agents[-1], "undo", *arguments, rc=rc)
    site.agents[0].knows(int(site.agents[-1].raw_show(True)["database"]["revision"]))
    return answer


def latest(site):
    """The revision of the latest command."""
    return site.agents[0].ask("changes", max=1)["history"][-1]["revision"]


def revision_of(site, word, *options):
    """That of the last line of the history with this word."""
    return re.findall(rf"rev +(\d+) .*{word}", collective(site.agents[0], "history", "-n", "0", *options).out)[-1]


def secret(site, node):
    return site.agents[0].ask("secret", node=node, attribute=PASSWORD).get("value")


@pytest.mark.smoke
def test_removed_nodes_come_back_at_a_terminal(site):
    def type_at(member, program, *words):
        return on_terminal(COMMAND, [program, "--socket", member.socket, *words], dict(os.environ))

    before = keys(site)
    pid, terminal = type_at(site.agents[0], "noderemove", "compute")
    wait_until(lambda: not site.run("nodelist"), "the removal")
    revision = latest(site)
    assert finish(pid, terminal, f"To undo: collective undo {revision}".encode())[0] == 0
    for typed, status, result in ((b"\n", 1, b"Nothing was changed"), (b"Yes\n", 0, b"4 nodes are back; to redo: ")):
        assert not site.stored("n1", "groups")
        pid, terminal = type_at(site.agents[1], "collective", "undo")
        assert re.fullmatch(rf"rev {revision}, \d+ s ago, by root on mgt1: n\[1:4\] removed\r\n"
                            r"Would create 4 nodes. Undo it\? \[y/N\] ", read_until(terminal, b"[y/N] ").decode())
        os.write(terminal, typed)
        assert finish(pid, terminal, result)[0] == status
    assert keys(site) == before
    assert f"audit: undo of revision {revision} (n[1:4]: created), asked by root" in site.agents[1].text
    assert f"undo of revision {revision}" in collective(site.agents[1], "history", "--changes").out


COMMANDS = [
    "nodeattrib everything net.hwaddr=02:00:00:00:00:01", "nodeattrib n1-n2 -c location.u info.note bmcuser",
    "nodeattrib n2 bmcpass=another crypted.rootpassword=root", "nodeattrib n1 groups=compute,rack1",
    "nodedefine n3-n6 groups=compute location.u=9", "noderemove n2,n3", "noderename n1-n2 m{n1}",
    "nodegroupremove compute", "nodegroupremove compute,rack1", "nodegroupdefine gpu nodes=n1,n2 info.note=gpu",
    "nodegroupdefine odd noderange=n1,n3", "nodegroupattrib compute nodes=n1 bmcpass=other",
    "nodegroupattrib everything dns.domain=example", "nodegrouprename compute batch",
]


def test_each_command_is_undone_once_and_can_be_redone(site):
    before = keys(site)
    for line in COMMANDS:
        answer = site.agents[0].on_nodes(*line.split())
        assert answer.rc == 0 and "undo" not in answer.err, answer
        after = keys(site)
        preview = undo(site, "--dry-run", rc=3).out
        assert keys(site) == after != before and not re.search("another|other|of-the-group|admin", preview), line
        redo = json.loads(undo(site, "--json").out)["redo"]
        assert keys(site) == before and secret(site, "n2") == "of-the-group", line
        assert "undone already" in undo(site).out and keys(site) == before, line
        undo(site, redo)
        assert keys(site) == after, line
        undo(site)


def test_later_changes_are_kept_and_named(site):
    site.run("nodedefine n3-n6 location.u=9")
    revision = latest(site)
    site.run("nodeattrib n3,n5 location.u=10")
    site.run("nodeattrib n4 info.note=later")
    assert undo(site, revision, rc=PARTIAL).err == ("Not undone for n[3,5]: location.u was changed since\n"
                                                    "Not undone for n5: so it is not removed\n")
    assert [site.stored(f"n{n}", "location.u") for n in (3, 4, 5, 6)] == ["10", "{n1}", "10", None]
    assert site.stored("n4", "info.note") == "later"


def test_a_group_returns_to_its_place_among_later_ones(site):
    site.run("nodegroupremove rack1")
    revision = latest(site)
    site.run("nodegroupdefine gpu nodes=n1")
    undo(site, revision)
    assert [site.stored(node, "groups") for node in ("n1", "n2")] == ["gpu,rack1,compute", "rack1,compute"]


def test_a_rename_is_taken_back_with_what_was_changed_since(site):
    site.run("noderename n1-n2 m{n1}")
    revision = latest(site)
    site.run("nodeattrib m1 bmcpass=later")
    site.run("nodedefine n2")
    assert "m2: its former name is in use" in undo(site, revision, rc=PARTIAL).err
    assert site.run("nodelist").split() == ["m2", "n1", "n2", "n3", "n4"] and secret(site, "n1") == "later"


def test_a_failover_is_no_obstacle(site):
    before = keys(site)
    site.run("nodedefine n4-n5 collective.manager=lost collective.managercandidates=mgt2")
    wait_until(lambda: site.managers() == {"n4": "mgt2", "n5": "mgt2"}, "the leader to move the nodes")
    undo(site)
    assert keys(site) == before


def test_no_node_is_armed_or_unlocked_or_gets_a_former_key(site):
    site.run("nodeattrib n1 deployment.apiarmed=once deployment.pendingprofile=el9 crypted.selfapikey=first")
    key = site.stored("n1", "crypted.selfapikey")
    site.run("noderemove n1")
    assert "n1: deployment.pendingprofile would deploy a node, deployment.apiarmed" in undo(site, rc=PARTIAL).err
    assert not site.stored("n1", "deployment.apiarmed") and not site.stored("n1", "deployment.pendingprofile")
    assert site.stored("n1", "crypted.selfapikey") == key

    site.run("nodeattrib n1 crypted.selfapikey=second")
    assert "would revive a former key" in undo(site, rc=PARTIAL).err
    assert site.stored("n1", "crypted.selfapikey") != key

    site.agents[0].request("update", "/nodes/n2/deployment/lock", {"lock": "locked"})
    assert "would unlock" in undo(site, rc=PARTIAL).err and site.stored("n2", "deployment.lock") == "locked"
    site.agents[0].request("update", "/nodes/n2/deployment/lock", {"lock": "unlocked"})

    site.run("nodegroupattrib rack1 deployment.apiarmed=continuous")
    site.run("nodeattrib n3 groups=compute")
    assert "n3: deployment.apiarmed from its groups would arm" in undo(site, rc=PARTIAL).err
    assert [site.stored("n3", name) for name in ("groups", "deployment.apiarmed")] == ["rack1,compute", ""]
    site.run("nodegroupattrib rack1 -c deployment.apiarmed")
    assert "group rack1: deployment.apiarmed would arm" in undo(site, rc=PARTIAL).err


def test_the_advice_of_a_member_without_profiles_resets_no_node(site):
    site.run("nodeattrib n1-n2 deployment.pendingprofile=image")
    before = keys(site)
    for mistake in ("noderemove n1-n2", "nodeattrib n1-n2 deployment.pendingprofile=el9"):
        site.run(mistake)
        said = undo(site, rc=PARTIAL).err
        assert undo(site, rc=PARTIAL).err == said
        advice = said.split("at the next network boot: ")[1]
        assert advice == "nodeattrib 'n[1:2]' deployment.pendingprofile=image\n"
        site.run(advice.replace("'", ""))
        assert keys(site) == before


def test_only_a_token_that_is_not_empty_arms_through_a_group(site):
    for token, status in (("", 0), ("token", PARTIAL)):
        site.run(f"nodegroupattrib rack1 secret.selfapiarmtoken={token}")
        site.run("noderemove n1")
        undo(site, rc=status)
        assert bool(site.stored("n1", "secret.selfapiarmtoken")) == bool(token)


def test_the_lock_of_a_group_stays_until_it_is_lifted_as_advised(site):
    site.run("nodegroupdefine storage deployment.lock=locked nodes=n1")
    assert "set /nodes/NODE/deployment/lock lock=unlocked" in undo(site, rc=PARTIAL).err
    assert site.stored("n1", "deployment.lock") == "locked"
    ask(site.agents[0], "update", "/nodes/n1/deployment/lock", lock="unlocked")
    assert site.stored("n1", "deployment.lock") == "unlocked"


def test_of_commands_that_share_a_transaction_one_is_undone(site):
    nodes = [f"s{number}" for number in range(40)]
    site.run("nodedefine " + ",".join(nodes))
    values = iter(range(1000))

    def shared_revision():
        value = str(next(values))
        together(lambda node: site.agents[0].request("update", f"/nodes/{node}/attributes/current",
                                                     {"info.note": value}), nodes)
        revisions = [site.etcd.get(site.key(f"nodes/{node}/info.note")).mod_revision for node in nodes]
        return next((str(one) for one in revisions if revisions.count(one) > 1), None)

    revision = wait_until(shared_revision, "two commands to share a transaction")
    before = keys(site)
    node = re.search(rf"{revision}\.2 \(root: (\w+)", undo(site, revision, rc=1).err)[1]
    undo(site, revision + ".2")
    assert [key for key, _ in before.items() - keys(site).items()] == [site.key(f"nodes/{node}/info.note")]


def test_a_node_that_no_transaction_holds_comes_back(site):
    for part in range(3):
        site.run("nodeattrib n1", *(f"custom.a{part}x{number}=v" for number in range(900)))
    before = keys(site)
    site.run("noderemove n1")
    assert "1 node is back" in undo(site).out and keys(site) == before


def test_what_cannot_be_undone_says_what_to_do(site):
    ask(site.agents[0], "create", "/users/", name="alice", role="Monitor")
    assert "change it back with confetty" in undo(site, rc=1).err
    assert "run collective delete" in undo(site, revision_of(site, "joined"), rc=1).err
    assert "'x' is not a revision" in undo(site, "x", rc=1).err


@pytest.mark.takes(15)
def test_an_interrupted_undo_is_completed_on_another_member_and_redone_as_one(site):
    site.run("nodedefine big[1:3000] groups=compute")
    before = keys(site)
    site.run("noderemove compute")
    command = site.agents[0].spawn("undo")
    wait_until(lambda: site.stored("big1", "groups"), "the first node", every=0.001)
    site.agents[0].kill()
    command.communicate(timeout=EVENTUALLY)
    site.agents[0].start()
    revision = revision_of(site, "removed", "--changes")
    site.settled(site.agents)
    site.run("nodedefine between")
    rest = json.loads(undo(site, revision, "--json").out)
    assert int(rest["status"].split()[0]) < 3004 and before.items() < keys(site).items()
    assert "3004 nodes are removed" in undo(site, rest["redo"]).out and site.run("nodelist") == "between\n"


def test_secrets_outlast_a_rekey(new_site, each_etcd):
    site = new_site(etcd=each_etcd, confluent=None)
    first, _ = site.grown(2)
    site.run("nodedefine n1-n4 bmcpass=old")
    labels = []
    for line in ("nodeattrib n1 bmcpass=new", "noderename n2 m2", "nodedefine n5 bmcpass=new", "noderemove n3",
                 "noderemove n4"):
        site.run(line)
        labels.append(latest(site))
    collective(first, "rekey")
    undo(site, labels[-1])
    wait_until(lambda: first.ask("rekey", query=True)["stage"] == "idle", "the former key to be retired")
    change_key(first)
    for label in labels[:-1]:
        undo(site, label)
    assert [(node, secret(site, node)) for node in site.run("nodelist").split()] == [
        (f"n{number}", "old") for number in range(1, 5)]


def test_a_node_that_no_answer_of_etcd_holds_comes_back(site):
    for number in range(14):
        site.agents[0].request("update", "/nodes/n1/attributes/current", {f"custom.a{number}": "x" * 250000})
    before = keys(site)
    site.run("noderemove n1-n2")
    assert "2 nodes are back" in undo(site).out and keys(site) == before


def loop(site, commands):
    """That many commands, of which some share a transaction."""
    def run(node):
        for number in range(commands // 4):
            site.agents[0].request("update", f"/nodes/{node}/attributes/current", {"location.u": str(number)})
    together(run, ["n1", "n2", "n3", "n4"])


def changes(site, *words):
    return collective(site.agents[-1], "history", "--changes", *words).out.splitlines()


@pytest.mark.essential
@pytest.mark.takes(40)
def test_a_long_loop_hides_no_command_and_is_undone_as_one(new_site):
    site = new_site(confluent=None)
    first, = site.grown(1)
    site.run("nodedefine n1-n4,gpu1-gpu200 bmcpass=kept")
    before = keys(site)
    site.run("noderemove gpu1-gpu200")
    removal = int(latest(site))
    loop(site, 2400)
    with first.session() as session:
        session.send({"operation": "update", "path": "/nodes/n1/attributes/current", "for": "confluent",
                      "parameters": {"deployment.state": "booted"}})
        session.answer()
    site.run("nodegroupdefine late nodes=n1")
    span = f"{removal + 1}-{latest(site)}"
    assert len(site.etcd.list(site.key("edits/"))) < 1200
    revisions = [int(line.split()[3]) for line in changes(site, "-n", "0")]
    assert len(revisions) == 2403 and revisions == sorted(revisions) and len(changes(site, "-n", "1500")) == 1500
    pruned, *values = changes(site, "gpu7", "-n", "1")
    assert pruned.split()[3] == str(removal)
    assert "    gpu7: secret.hardwaremanagementpassword: ******** -> (unset)" in values
    assert "see collective history" in undo(site, str(removal - 1), rc=1).err
    assert "200 nodes are back" in undo(site, str(removal)).out

    after = keys(site)
    assert "by root on mgt1: 2401 commands" in undo(site, span, "--dry-run", rc=3).out
    redo = json.loads(undo(site, span, "--json").out)["redo"]
    assert keys(site) == before | {site.key("nodes/n1/deployment.state"): "booted"}
    assert "undone already" in undo(site, span).out
    undo(site, redo)
    assert keys(site) == after
    site.etcd.compact(int(redo))
    assert "etcd has compacted" in undo(site, span, rc=1).err and 1000 <= len(changes(site, "-n", "0")) < 1200


def test_a_range_with_tangled_renames_is_undone_in_the_parts_that_it_names(site):
    before = keys(site)
    site.run("noderename n2 m2")
    older = latest(site)
    site.run("noderename n1 n2")
    undo(site, re.search(r"first undo (\S+),", undo(site, f"{older}-{latest(site)}", rc=1).err)[1])
    undo(site, older)
    assert keys(site) == before


def test_a_plain_undo_does_not_guess(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    site.run("nodedefine n1-n4")
    site.run("noderemove n1")
    removal = rf"\nrev {latest(site)}, \d+ s ago, by root on mgt1: n1 removed\n"
    collective(mgt1, "drain", "mgt2")
    refusal = collective(mgt1, "undo", rc=1).err
    assert "run collective undrain" in refusal and re.search(removal, refusal)
    mgt2.run("nodeattrib n2 bmcpass=new")
    refusal = collective(mgt1, "undo", rc=1).err
    assert "by root on mgt2: n2 " in refusal and re.search(removal, refusal)
    assert secret(site, "n2") == "new" and not site.stored("n1", "groups")


@pytest.mark.takes(15)
def test_nothing_watches_from_far_behind(new_site):
    """etcd would load all later revisions at once."""
    site = new_site(etcd=External(), confluent=None)
    site.net.kind = HttpProxy
    first, = site.grown(1)
    site.run("nodedefine n1")
    site.saved([first])
    first.term()
    together(lambda key: [site.etcd.put(key, "x") for _ in range(150)], [f"/other/{n}" for n in range(8)])
    starts = []

    def on_request(_, connection, __, body):
        if connection.watch:
            starts.append(int(json.loads(body)["create_request"]["start_revision"]))

    first.proxies[0].on_request = on_request
    site.settled([first.start()])
    assert "1 node is removed" in undo(site).out
    assert min(starts) > 1200


@pytest.mark.takes(15)
@pytest.mark.slow
@pytest.mark.parametrize("release", ["0.4.0", "0.5.0", "0.6.0"])
def test_commands_of_a_former_release_are_undone(new_site, release):
    site = new_site(etcd=External(), confluent=None)
    old = use_released(site.agent("mgt1", start=False, name="mgt1"), release=release).start()
    site.settled([old, site.add(old, "mgt2")])
    furnish(site)
    # Their names do not fit into an entry.
    site.run("nodedefine " + ",".join(f"x{hashlib.md5(bytes([n])).hexdigest()}x" for n in range(200)), "groups=compute")
    before = keys(site)
    for line in (*COMMANDS, "noderemove compute"):
        site.run(line)
        undo(site)
        assert keys(site) == before, line


def test_a_compacted_revision_names_a_snapshot(new_site):
    site = new_site(confluent=None)
    first, = site.grown(1)
    site.run("nodedefine n1")
    made = json.loads(collective(first, "snapshot", "--json").out)["made"]
    site.run("noderemove n1")
    revision = int(latest(site))
    site.etcd.compact(revision)
    refusal = undo(site, rc=1).err
    assert "etcd has compacted" in refusal and not site.stored("n1", "groups")
    assert int(re.search(r"-r(\d+)", made)[1]) <= int(re.search(r"before it is \S+-r(\d+)", refusal)[1]) < revision
    advice = refusal.split("compare: collective ")[1].split()
    assert "--keep-managers" in advice and "n1: created" in collective(first, *advice, rc=3).out


def test_a_command_before_a_migration_is_refused(new_site):
    site = new_site(etcd=Migrating(), confluent=None)
    first, _ = site.collective(2)
    site.run("nodedefine n1-n3")
    collective(first, "migrate", "builtin")
    assert "because etcd was migrated since" in collective(first, "undo", rc=1).err
    site.run("noderemove n1")
    collective(first, "undo")
    assert site.run("nodelist").split() == ["n1", "n2", "n3"]


@pytest.mark.confluent
def test_a_change_in_the_web_interface_is_undone(new_site):
    site = new_site().start(2)
    before = keys(site)
    assert site.servers[0].control("write", "_rpc_master_del_nodes", None, ["n1", "n2"]) is None
    assert "by confluent on mgt1: n[1:2] removed" in undo(site, revision_of(site, "removed", "--changes")).out
    assert keys(site) == before
    site.servers[1].has_consoles("n2")


WEB_CALLS = [
    ("set_node_attributes", {node: {"info.note": {"expression": "{n1}"}, PASSWORD: "web"} for node in ("w1", "w2")},
     False),
    ("set_node_attributes", {"w1": {"groups": ["b", "a"]}}, False),
    ("set_node_attributes", {"w3": {"groups": ["a"]}}, True),
    ("set_node_attributes", {"w1": {"info.note": "x"}, "w2": {"info.note": "y"}}, False),
    ("clear_node_attributes", ["w1", "w2"], ["location.u"]),
    ("rename_nodes", {"w1": "v1"}),
    ("rename_nodes", {"w1": "v1", "w2": "v2"}),
    ("set_group_attributes", {"a": {"nodes": ["w1"], PASSWORD: "web"}}, False),
    ("set_group_attributes", {"c": {"nodes": ["w1"]}}, True),
    ("clear_group_attributes", ["a"], [PASSWORD]),
    ("rename_nodegroups", {"a": "c"}),
    ("del_groups", ["a"]),
]


@pytest.mark.confluent
def test_each_kind_of_change_through_confluent_is_undone(new_site):
    site = new_site().start(1)
    site.run("nodegroupdefine a bmcpass=old")
    site.run("nodegroupdefine b")
    site.run("nodedefine w1-w2 groups=a,b location.u={n1} collective.manager=mgt1")
    for function, *arguments in WEB_CALLS:
        site.serving()
        before = keys(site)
        assert site.servers[0].control("write", "_rpc_master_" + function, None, *arguments) is None
        assert keys(site) != before
        undo(site, revision_of(site, "confluent", "--changes"))
        assert keys(site) == before and secret(site, "w2") == "old", (function, arguments)
        site.servers[0].has("w2", "location.u", "2")


def random_command(chance, site, serial):
    """Only the nodes r* and the groups g* come and go. The second writer shares the nodes k* with it."""
    nodes = [name for name in site.run("nodelist").split() if name[0] == "r"]
    groups = [name for name in site.run("nodegrouplist").split() if name[0] == "g"]
    some = ",".join(chance.sample(nodes, min(len(nodes), chance.choice((1, 3, 90)))))
    targets = chance.choice((some or "k1", "k1-k150", f"k{chance.randint(1, 150)}"))
    name = chance.choice(("info.note", "location.u", "bmcpass", "net.eth0.hostname"))
    value = f"{name}=" + chance.choice((f"v{serial}", "") if name == "bmcpass" else (f"v{serial}", "{n1}", "{{}}", ""))
    lines = [f"nodedefine r{serial}x[1:{chance.choice((2, 100))}] {value}", f"nodegroupdefine g{serial} {value}",
             f"nodeattrib {targets} {value}", f"nodeattrib {targets} -c {name}"]
    if nodes:
        lines += [f"noderemove {some}", f"noderename {some} {{node}}y{serial}"]
    if groups:
        group = chance.choice(groups)
        lines += [f"nodeattrib {targets} groups=" + ",".join(chance.sample(groups, min(len(groups), 3))),
                  f"nodegroupattrib {group} {value}", f"nodegroupattrib {group} nodes={targets}",
                  f"nodegrouprename {group} g{serial}", f"nodegroupremove {group}"]
    return chance.choice(lines)


@pytest.mark.essential
@pytest.mark.takes(40)
def test_random_commands_beside_a_second_writer_are_undone_in_reverse(site, tmp_path):
    chance, written, done = random.Random(SEED), {}, threading.Event()

    def write():
        """These are reports of nodes, which have no entry of history, and share the transactions of commands."""
        number = 0
        while not done.wait(0.01):
            number += 1
            node = f"k{number % 150 + 1}"
            with site.agents[number % 2].session() as session:
                session.send({"operation": "update", "path": f"/nodes/{node}/attributes/current", "for": "confluent",
                              "parameters": {"deployment.state": str(number)}})
                assert "error" not in session.receive()
            written[node] = str(number)

    def dump():
        collective(site.agents[0], "dump", "--redact", "--force", str(tmp_path / "dump"))
        content = load(tmp_path / "dump")
        for node in content["nodes"].values():
            node.pop("deployment.state", None)
        return content, [secret(site, node) for node in sorted(content["nodes"])[::20]]

    site.run("nodedefine k1-k150")
    steps, dumps = [(latest(site), "")], [dump()]
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            for serial in range(40):
                line = random_command(chance, site, serial)
                site.run(line)
                if (label := latest(site)) != steps[-1][0]:
                    steps.append((label, line))
                    dumps.append(dump())
            for (label, line), before in zip(steps[:0:-1], dumps[-2::-1]):
                undo(site, label)
                assert dump() == before, f"seed {SEED}: {line}"
        finally:
            done.set()
        writer.result()
    assert len(steps) > 20 and {node: site.stored(node, "deployment.state") for node in written} == written

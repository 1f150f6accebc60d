"""Nodes and groups with more attributes than etcd's 128 operations: each change is still one transaction."""

import json
import time

import pytest

from harness.base.wait import wait_until
from harness.etcd.hosting import External
from harness.member.backup import collective
from harness.network.httpproxy import HttpProxy
from harness.releases import released
from harness.standins.standin import StandIn

COUNT = 1000


def ports(value, count=COUNT):
    return {f"net.port{number}.hostname": f"{value}-{number}" for number in range(count)}


def words(attributes):
    return [f"{name}={value}" for name, value in attributes.items()]


def stored(site, folder, beginning="net."):
    """{attribute: value} below such a folder as nodes/n1."""
    keys = site.etcd.list(site.key(f"{folder}/{beginning}"))
    return {key.key.rsplit("/", 1)[1]: key.value for key in keys}


def revisions(site, folder):
    return {key.mod_revision for key in site.etcd.list(site.key(folder + "/"))}


def shown(member, node):
    return dict(line.split(": ")[1:] for line in member.run("nodeattrib", node, "net").splitlines() if ".port" in line)


class Interceptor:
    """Calls `before` once when the next transaction with nested ones is on its way, and `after` when its answer is."""

    def __init__(self):
        self.before = self.after = None

    def proxy(self, network, target_port, label):
        made = HttpProxy(network, target_port, label)
        made.on_request, made.on_answer = self.request, self.answer
        return made

    def request(self, _, connection, path, body):
        if path.endswith("/kv/txn") and b"request_txn" in body:
            before, connection.note, self.before, self.after = self.before, self.after, None, None
            if before:
                before()

    @staticmethod
    def answer(_, connection, _data):
        after, connection.note = connection.note, None
        if after:
            after()


@pytest.fixture(scope="module", name="only")
def make_only(shared_site):
    site = shared_site(etcd=External(), confluent=None)
    site.interceptor = Interceptor()
    site.net.kind = site.interceptor.proxy
    return site.found()[0]


@pytest.fixture(name="member")
def make_member(only):
    only.wipe()
    return only


def check_life_of_a_node(site, member, tmp_path):
    member.run("nodedefine n1", *words(ports("a")), "custom.nodesecret.x=sesame")
    assert stored(site, "nodes/n1") == shown(member, "n1") == ports("a") and len(revisions(site, "nodes/n1")) == 1
    (tmp_path / "file").write_text("\n".join(words(ports("b"))) + "\n")
    member.run("nodeattrib n1 -s", str(tmp_path / "file"))
    member.run("noderename n1 n2")
    assert stored(site, "nodes/n2") == ports("b") and len(revisions(site, "nodes/n2")) == 1
    assert not revisions(site, "nodes/n1")

    collective(member, "dump", str(tmp_path / "dump"), "--unprotected")
    member.run("nodeattrib n2 -c net.*")
    assert not stored(site, "nodes/n2")
    member.run("noderemove n2")
    collective(member, "restore", str(tmp_path / "dump"))
    assert stored(site, "nodes/n2") == ports("b") and len(revisions(site, "nodes/n2")) == 1
    assert collective(member, "secret", "get", "n2", "custom.nodesecret.x").out == "sesame\n"


def test_the_life_of_a_node(member, tmp_path):
    check_life_of_a_node(member.world, member, tmp_path)
    member.run("nodeattrib n2 -c", *ports(""))
    assert not stored(member.world, "nodes/n2")
    answer = member.on_nodes("nodedefine", "n3", *words(ports("a", 1025)))
    assert answer.rc != 0 and "1025 attributes in one request, at most 1024" in answer.err, answer
    member.run("nodedefine n3", *words(ports("a", 1024)))


def test_the_life_of_a_group(member):
    site = member.world
    secrets = {f"custom.nodesecret.s{number}": str(number) for number in range(500)}
    member.run("nodegroupdefine g", *words(ports("a")))
    member.run("nodedefine n1 groups=g")
    member.run("nodegroupattrib g", *words(ports("b")))
    member.run("nodegroupattrib g", *words(secrets))
    collective(member, "rekey")
    member.run("nodegrouprename g h")
    assert shown(member, "n1") == ports("b") and not revisions(site, "groups/g")
    assert collective(member, "secret", "get", "n1", "custom.nodesecret.s499").out == "499\n"
    member.run("nodegroupattrib h -c", *ports(""))
    assert not shown(member, "n1")


@pytest.mark.parametrize("number", [0, 500, COUNT - 1])
def test_a_change_during_a_rename_is_not_lost(member, number):
    site, name = member.world, f"net.port{number}.hostname"
    wanted = ports("a")
    member.run("nodedefine n1", *words(wanted))
    site.interceptor.before = lambda: site.etcd.put(site.key(f"nodes/n1/{name}"), "other")
    member.run("noderename n1 n2")
    assert stored(site, "nodes/n2") == {**wanted, name: "other"}
    site.interceptor.before = lambda: site.etcd.delete(site.key(f"nodes/n2/{name}"))
    member.run("noderename n2 n3")
    del wanted[name]
    assert stored(site, "nodes/n3") == wanted


def test_a_node_that_is_removed_meanwhile_leaves_no_keys(member):
    site = member.world
    member.run("nodedefine n1")
    site.interceptor.before = lambda: site.etcd.delete_prefix(site.key("nodes/n1/"))
    answer = member.on_nodes("nodeattrib", "n1", *words(ports("a")))
    assert answer.rc != 0 and "n1 no longer exists" in answer.err, answer
    assert not revisions(site, "nodes")


def test_a_rename_whose_answer_is_lost_is_reported_as_done(member):
    def lose():
        raise ConnectionResetError("the answer is lost")

    member.run("nodedefine n1", *words(ports("a")))
    member.world.interceptor.after = lose
    member.run("noderename n1 n2")
    assert not member.world.interceptor.after and shown(member, "n2") == ports("a")


@pytest.mark.slow
def test_a_busy_etcd_gets_more_than_a_second(member):
    site = member.world
    since = site.etcd.revision() + 1
    site.interceptor.before = lambda: time.sleep(1.5)
    member.run("nodedefine n1", *words(ports("a")))
    assert shown(member, "n1") == ports("a")
    assert "closed" not in [key.value for _, _, key in site.etcd.history(site.key(""), since)]


@pytest.mark.slow
@pytest.mark.parametrize("when, name", [("before", "n1"), ("after", "n2")])
def test_a_crash_during_a_rename_leaves_one_whole_node(member, when, name):
    def kill():
        member.process.expected_exit = True
        member.process.popen.kill()
        raise ConnectionResetError("its agent is dead")

    site = member.world
    member.run("nodedefine n1", *words(ports("a")))
    setattr(site.interceptor, when, kill)
    assert member.on_nodes("noderename", "n1", "n2").rc != 0
    member.kill()
    assert stored(site, f"nodes/{name}") == ports("a")
    assert len(site.etcd.list(site.key("nodes/"))) == COUNT + 2
    wait_until(member.start().is_active, "mgt1 to be back")
    member.knows(site.etcd.revision())
    assert member.run("nodelist") == name + "\n"


@pytest.mark.slow
def test_with_an_etcd_that_checks_permissions(new_site, etcd_of_kind, tmp_path):
    world = new_site(etcd=External(binary=etcd_of_kind, auth=True), confluent=None)
    world.interceptor = Interceptor()
    world.net.kind = world.interceptor.proxy
    member = world.found()[0]
    check_life_of_a_node(world, member, tmp_path)
    member.wipe()
    test_a_change_during_a_rename_is_not_lost(member, 500)


@pytest.mark.slow
@pytest.mark.takes(20)
def test_with_the_built_in_etcd_beside_the_last_release(new_site, tmp_path):
    """Its supervisors have started the etcds."""
    site = new_site(confluent=None)
    members = [released.use_released(site.agent(name, start=False, name=name)).start()
               for name in ("mgt1", "mgt2", "mgt3")]
    with site.set_up():
        for joiner in members[1:]:
            assert joiner.join(members[0], members[0].invite(joiner.title)).rc == 0
    site.wait_voters(3)
    new = released.use_released(members[0], False)
    new.restart()
    site.settled(members)
    check_life_of_a_node(site, new, tmp_path)
    for member in members:
        member.knows(site.etcd.revision())
        assert shown(member, "n2") == ports("b")

    snapshot = json.loads(collective(new, "snapshot", "--json").out)["made"]
    new.run("noderemove n2")
    collective(new, "restore", new.etcd_path("snapshots", snapshot))
    assert shown(new, "n2") == ports("b")


@pytest.mark.slow
@pytest.mark.takes(10)
def test_a_confluent_follows_and_writes_and_another_is_fed(new_site, each_etcd, request):
    site = new_site(etcd=each_etcd).start(1)
    (server,) = site.servers
    fed = site.agent("mgt2", start=False, name="mgt2")
    fed.config["hardware"] = {"socket": fed.home + "/hardware.sock"}
    program = StandIn(fed.config["hardware"]["socket"])
    request.addfinalizer(program.process.kill)
    site.join(fed.start())

    site.run("nodedefine n2 collective.manager=mgt2", *words(ports("a")))
    site.run("noderename n2 n3")
    server.has("n3", f"net.port{COUNT - 1}.hostname", f"a-{COUNT - 1}")
    wait_until(lambda: ports("a").items() <= program.nodes().get("n3", {}).items(), "the program to be fed")
    changes = {name: {"value": value} for name, value in ports("b").items()}
    assert server.control("write", "_rpc_master_set_node_attributes", None, {"n3": changes}, False) is None
    assert stored(site, "nodes/n3") == ports("b")

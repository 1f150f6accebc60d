"""Steps that a playbook repeats: --if-needed, and `changed` in the JSON of the commands that change something."""

import json

import pytest

from harness.base.wait import wait_until
from harness.member.agent import run_command


def facts(member, *args, **kwargs):
    answer = member.collective(*args, "--json", **kwargs)
    assert answer.rc == 0 and answer.out.count("\n") == 1, answer
    return json.loads(answer.out)


def twice(member, *args):
    """The first run changes something, and the second one does not."""
    assert [facts(member, *args)["changed"] for _ in range(2)] == [True, False], args


def program(member, line):
    name, *args = line.split()
    rc, out, err = run_command(name, "--json", *args, socket=member.socket)
    assert rc == 0, (line, out, err)
    return json.loads(out)


def written(member, line):
    return [(one.get("node") or one["group"], one["attribute"]) for one in program(member, line)["changed"]]


@pytest.fixture(name="mgt1")
def make_mgt1(pair):
    yield pair[0]
    pair[0].wipe()


def test_orders_and_settings_are_repeated(mgt1):
    twice(mgt1, "drain", "mgt2", "--if-needed")
    twice(mgt1, "pause", "--if-needed")
    assert mgt1.collective("pause").rc == 1
    assert facts(mgt1, "drain", "mgt2", "--if-needed")["changed"] is False
    assert mgt1.collective("drain", "mgt1", "--if-needed").rc == 1, "a pause still refuses a new drain"
    twice(mgt1, "resume", "--if-needed")
    twice(mgt1, "undrain", "mgt2", "--if-needed")
    for args in (["resume"], ["undrain", "mgt2"], ["undrain", "mtg2", "--if-needed"]):
        assert mgt1.collective(*args).rc == 1, args
    twice(mgt1, "log", "hooks", "error")
    twice(mgt1, "log", "info")
    assert facts(mgt1, "secret", "seal")["changed"] is False
    assert facts(mgt1, "gencert")["changed"] is True
    program(mgt1, "nodedefine n1")
    twice(mgt1, "claim", "n1")
    program(mgt1, "nodedefine n2 collective.managercandidates=mgt1,mgt2")
    assert facts(mgt1, "rebalance", "--unmanaged", "--dry-run")["changed"] is False
    twice(mgt1, "rebalance", "--unmanaged")


def test_nodes_report_only_what_was_written(mgt1):
    assert program(mgt1, "nodedefine n1 location.u=1") == {"created": ["n1"], "changed": True}
    assert program(mgt1, "nodedefine n1-n2 location.u=1") == {"created": ["n2"], "changed": True}
    assert program(mgt1, "nodedefine n1-n2 location.u=1") == {"created": [], "changed": False}
    assert program(mgt1, "nodedefine n2 location.u=2") == {"created": [], "changed": True}
    assert mgt1.run("nodedefine n2") == "n2: created\n", "the text is upstream's"
    program(mgt1, "nodegroupdefine g")
    for line, first in [
            ("nodeattrib n1-n2 location.u=1", [("n2", "location.u")]),
            ("nodeattrib n1 location.u=1 bmc={node}-bmc", [("n1", "hardwaremanagement.manager")]),
            ("nodeattrib n1 groups=g", [("n1", "groups")]),
            ("nodeattrib n1 secret.ipmikg=a", [("n1", "secret.ipmikg")]),
            ("nodeattrib n1-n2 secret.ipmikg=a", [("n2", "secret.ipmikg")]),
            ("nodeattrib n1 secret.ipmikg=b", [("n1", "secret.ipmikg")]),
            ("nodeattrib -c n1 location.*", [("n1", "location.u")]),
            ("nodegroupattrib g location.rack=7 secret.ipmikg=a", [("g", "location.rack"), ("g", "secret.ipmikg")]),
            ("nodegroupattrib g location.rack=7 nodes=n1,n2", [("g", "nodes")]),
            ("nodegroupattrib g nodes=n2", [("g", "nodes")]),
            ("nodegroupattrib -c g location.rack", [("g", "location.rack")])]:
        assert (written(mgt1, line), written(mgt1, line)) == (first, []), line
    assert mgt1.collective("secret", "get", "n1", "secret.ipmikg").out == "b\n"
    assert program(mgt1, "nodegroupdefine g,h") == {"created": ["h"], "changed": True}
    assert written(mgt1, "nodegroupattrib h noderange=n1") == [("h", "noderange")]
    assert program(mgt1, "nodegroupdefine h noderange=n1") == {"created": [], "changed": False}
    assert program(mgt1, "nodegroupdefine g nodes=n1") == {"created": [], "changed": True}
    assert program(mgt1, "nodegrouprename g k") == {"renamed": {"g": "k"}, "changed": True}
    assert program(mgt1, "nodegroupremove k") == {"deleted": ["k"], "changed": True}
    assert program(mgt1, "nodegroupremove k") == {"deleted": [], "changed": False}


def test_a_server_is_invited_joins_and_is_deleted_twice(pair):
    mgt1, mgt2 = pair
    mgt3 = mgt1.world.agent("mgt3")
    for name in ("mgt1", "mgt2"):
        assert facts(mgt1, "invite", name, "--if-needed") == {"token": None, "changed": False}
        assert mgt1.collective("invite", name).rc == 1
    assert mgt1.collective("invite", "mgt2", "--if-needed").out == ""
    assert mgt1.collective("invite", "mgt2", "--if-needed", "--nonvoting").rc == 1, "it has another role"
    assert "no invitation was given" in mgt3.collective("join", mgt1.server, "--if-needed").err
    lost, token = (facts(mgt1, "invite", "mgt3", "--if-needed")["token"] for _ in range(2))
    assert lost and token and token != lost
    assert facts(mgt3, "join", mgt1.server, "--if-needed", "-i", token) == {"status": "Success", "changed": True}
    for server, *args in ([mgt1.server], [mgt2.server, "-i", ""], ["mgt2.example.org"], [mgt1.server, "-i", token],
                          [mgt1.server, "-i", lost]):
        assert facts(mgt3, "join", server, "--if-needed", *args)["changed"] is False, (server, args)
    assert facts(mgt1, "join", mgt1.server, "--if-needed")["changed"] is False
    for server in ("stranger", "mgt1:1"):
        assert mgt3.collective("join", server, "--if-needed").rc == 1, "that is another collective"
    assert "still active" in mgt1.collective("delete", "mgt3", "--if-needed").err
    mgt3.term()
    mgt1.world.end_lease(mgt3)
    wait_until(lambda: "mgt3" in mgt1.raw_show()["offline"], "mgt3 to be offline")
    twice(mgt1, "delete", "mgt3", "--if-needed")
    assert mgt1.collective("delete", "mgt3").rc == 1
    mgt3.start()
    assert mgt3.collective("join", mgt1.server, "--if-needed").rc == 1, "it was deleted while it was stopped"
    mgt1.invite("guest")
    twice(mgt1, "invite", "--revoke", "guest", "--if-needed")


@pytest.mark.takes(12)
def test_a_voter_is_answered_without_waiting_to_leave(new_site):
    site = new_site(confluent=None)
    mgt1, mgt2 = site.grown(2)
    mgt3 = site.agent("mgt3")
    token = mgt1.invite("mgt3")
    assert mgt3.join(mgt1, token).rc == 0
    site.wait_voters(3)
    mgt3.term()
    mgt3.start()
    wait_until(mgt3.is_active, "mgt3 to be back")
    # a wait of more than two seconds would be reported on standard error
    answer = mgt3.join(mgt1, token)
    assert (answer.rc, answer.out, answer.err) == (
        0, "Success\n", "This server has already joined: nothing was changed\n")
    answer = mgt2.join(mgt1, token[1:])
    assert answer.rc == 1 and answer.err.startswith("Invalid token format"), answer


@pytest.mark.takes(25)
@pytest.mark.usefixtures("short_leases")
def test_a_voter_that_was_deleted_while_it_was_off_has_to_join_again(new_site):
    site = new_site(confluent=None)
    mgt1, _, mgt3 = site.grown(3)
    mgt3.power_off()
    wait_until(lambda: mgt1.collective("delete", "mgt3").rc == 0, "mgt3 to be deleted", every=0.5)
    site.wait_voters(1, 1)
    mgt3.power_on()
    answer = mgt3.collective("join", mgt1.server, "--if-needed")
    assert answer.rc == 1 and "no invitation was given" in answer.err, answer

"""Commands name what a change leaves to do, and nothing else."""

import shlex

from harness.base.wait import wait_until


def warnings(answer):
    assert answer.rc == 0, answer
    return [line.removeprefix("Warning: ") for line in answer.err.splitlines()]


def test_what_a_deletion_and_a_new_key_leave_to_do(world):
    mgt1, mgt2, mgt3 = members = world.collective(3)
    mgt1.run("nodegroupdefine compute,spare collective.managercandidates=mgt[1:3]")
    mgt1.run("nodegroupdefine service")
    mgt1.run("nodedefine mgt1-mgt3 groups=service")
    mgt1.run("nodedefine n1-n20 groups=compute")
    mgt1.run("nodeattrib n19-n20 collective.managercandidates=mgt2,mgt3")
    mgt1.run("nodedefine by-group collective.managercandidates=service")
    mgt1.run("nodedefine by-pattern collective.managercandidates=~mgt.*")
    mgt1.run("nodedefine excluded collective.managercandidates=mgt[1:3],-mgt3")
    assert mgt1.collective("drain", "mgt3").rc == 0
    mgt3.term()
    world.end_lease(mgt3)
    wait_until(lambda: "mgt3" in mgt1.raw_show()["offline"], "mgt3 to be offline")
    assert "mgt3 stays without nodes: it is offline" in warnings(mgt1.collective("rebalance", "--unmanaged"))
    assert ",n[2:18:2] (11 nodes)" in mgt1.collective("nodes").out

    answer = mgt1.collective("delete", "mgt3")
    assert answer.out == "Successfully deleted mgt3\n" and warnings(answer)[:3] == [
        "the groups compute,spare still name mgt3 as a candidate, for 18 nodes. Unless it joins again, run: "
        "nodegroupattrib compute,spare collective.managercandidates='mgt[1:2]'",
        "2 nodes still name mgt3 as a candidate. Unless it joins again, run: "
        "nodeattrib 'n[19:20]' collective.managercandidates=mgt2",
        "mgt3 is still a candidate of 1 node, as a part of the group service. Unless it joins again, "
        "remove it from there, or run: noderemove mgt3"], answer
    for line in warnings(answer)[:3]:
        mgt1.run(*shlex.split(line.split("run: ")[1]))
    answer = mgt1.collective("candidates", "n1,n20,by-group")
    assert (answer.out, answer.err) == ("by-group: mgt1,mgt2\nn1: mgt1,mgt2\nn20: mgt2\n", "")

    answer = mgt2.collective("rekey")
    assert answer.out.startswith("The collective key is ") and answer.out.count("\n") == 1
    (said,) = warnings(answer)
    assert "the four files of each member again" in said and mgt2.config_dir in said

    # no confluent is set up here, and the members have nodes
    for member in members[:2]:
        assert "warning: hardware" not in member.text
        assert "hardware enable" not in repr(member.collective("show", "-v"))


def test_the_command_after_a_deletion_has_all_nodes_of_an_irregular_list(world):
    mgt1, mgt2 = world.collective(2)
    nodes = ",".join(f"n{number * number}" for number in range(1, 121))
    mgt1.run("nodedefine", nodes, "collective.managercandidates=mgt1,mgt2")
    mgt2.term()
    world.end_lease(mgt2)
    wait_until(lambda: "mgt2" in mgt1.raw_show()["offline"], "mgt2 to be offline")
    said = warnings(mgt1.collective("delete", "mgt2"))[0]
    mgt1.run(*shlex.split(said.split("run: ")[1]))
    assert mgt1.run("nodeattrib everything collective.managercandidates").count(": mgt1\n") == 120

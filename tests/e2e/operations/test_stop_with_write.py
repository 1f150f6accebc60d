"""An agent stops while a request is open."""
from harness.base.wait import wait_until


def test_a_second_signal_ends_an_agent_in_order_while_a_write_waits_for_etcd(world):
    mgt1, _ = world.found()
    mgt1.run("nodedefine n1")
    mgt1.network("no_replies")
    with mgt1.session() as session:
        session.send({"operation": "update", "path": "/nodes/n1/attributes/current", "parameters": {"info.note": "x"}})
        wait_until(lambda: world.stored("n1", "info.note"), "the write to reach etcd")
        mgt1.process.signal(15)
        mgt1.process.wait_for_line("stopping (")
        assert mgt1.term() == 0
    assert "stopped during the change" in mgt1.text

"""What nodes report to a real confluent behind a web server that adds no X-Forwarded-For, as nginx by default."""

import contextlib
import json

import pytest

from harness.confluent.real import is_older_than
from harness.deployment.installer import Installer, arm

# As YAML, and as stored.
STATES = {
    r'"a\x80b\x9b1m\e[2J\r\0"': "a b 1m [2J  ",
    '"{node} }"': "{{node}} }}",
    "[a, 1, [true, .inf]]": "a,1,True,null",
    "{1: a}": '{{"1":"a"}}',
    "{value: 1.5}": "1.5",
    "x" * 300000: "x" * 4096,
}


@pytest.mark.real_confluent
@pytest.mark.takes(30)
def test_every_report_is_stored(new_site, each_etcd) -> None:
    site = new_site(etcd=each_etcd).start(1)
    server = site.servers[0]
    arm(site, "n7")
    key = Installer("n7", server.state()["uuid"]).new_key(server)
    loads = server.state()["loads"]

    def report(body: str) -> int:
        headers = {"CONFLUENT_NODENAME": "n7", "CONFLUENT_APIKEY": key}
        with contextlib.closing(server.confluent.send_http("POST", "/self/updatestatus", headers, body)) as connection:
            return connection.getresponse().status

    for state, stored in STATES.items():
        status = report(f"state: {state}")
        # After 4.0.4, confluent itself refuses a list or a mapping.
        if status == 400 and state[0] in "[{" and not is_older_than(4, 0, 5):
            continue
        assert status == 200, state[:40]
        assert site.stored("n7", "deployment.state") == stored
    assert report("state: " + "[" * 40 + "]" * 40) >= 400
    assert report(json.dumps({"status": "staged"})) == 200
    assert site.stored("n7", "deployment.stagedprofile") == "tiny"
    assert is_older_than(3, 14) or site.stored("n7", "deployment.client_ip") == ""
    assert server.state()["loads"] == loads

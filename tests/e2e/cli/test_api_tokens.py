"""A token of the real confluent works after each move of its database, and a revoked one after none."""

import base64
import contextlib
import http.client
import json

import pytest

from harness.base.wait import wait_until
from harness.confluent.real import since
from harness.machines.confluent_machine import Room

pytestmark = [pytest.mark.real_confluent, since(4, why="it has no API keys")]

KEYS = "/sessions/current/apikey/"


class Pair(Room):
    NAMES = "mgt1", "mgt2"


@pytest.fixture(name="servers")
def make_servers():
    room = Pair()
    try:
        room.boot_servers()
        yield list(room.servers.values())
    finally:
        print("".join(server.dump() for server in room.servers.values()))
        room.close()


def web(server, authorization, path, body=None):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 4005)) as connection:
        connection.sock = server.host.connect(("127.0.0.1", 4005), 60)
        headers = {"Authorization": authorization, "Accept": "application/json", "Content-Type": "application/json"}
        connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
        answer = connection.getresponse()
        return answer.status, answer.read()


def new_token(server, user):
    login = "Basic " + base64.b64encode(f"{user}:password".encode()).decode()
    status, body = web(server, login, KEYS + "create", {"expiration": False})
    assert status == 200, body
    return "Bearer " + json.loads(body)["jws"]


def expect(server, statuses):
    wait_until(lambda: {token: web(server, token, "/nodes/")[0] for token in statuses} == statuses,
               f"{server.name} to answer {list(statuses.values())}", every=0.5)


@pytest.mark.takes(120)
def test_tokens_survive_and_revoked_ones_do_not_return(servers):
    mgt1, mgt2 = servers
    for server in servers:
        server.type("chown -R confluent: /etc/confluent; systemctl enable --now confluent")
        wait_until(lambda s=server: s.request("retrieve", "/version"), "confluent to answer", every=0.5)
    for user in ("alice", "bob"):
        mgt1.request("create", "/users/", {"name": user, "role": "Administrator", "password": "password",
                                           "later": "field", "secret.later": "text-of-a-secret"})
    alice, bob = (wait_until(lambda u=user: new_token(mgt1, u), "a token") for user in ("alice", "bob"))
    mgt1.type("confluentdbutil -u dump /srv/backup/own")

    for server in servers:
        server.install_agent()
        server.type("collective hardware enable --yes")
    token = wait_until(lambda: mgt1.type("collective invite mgt2"), "an invitation", every=1).strip()
    mgt2.type(f"echo {token} | collective join mgt1 -i - --discard")
    for server in servers:
        expect(server, {alice: 200, bob: 200})

    mgt1.type("collective dump --skipkeys /srv/backup/before")
    assert "text-of-" not in mgt1.type("cat /srv/backup/before/main.json")
    assert web(mgt2, bob, KEYS + "revokeall", {"all": True})[0] == 200
    expect(mgt1, {alice: 200, bob: 401})
    for dump in ("before", "own"):
        mgt1.request("delete", "/users/alice")
        expect(mgt2, {alice: 401})
        assert "for user bob: secret.apikey" in mgt1.type(f"collective restore /srv/backup/{dump} --merge 2>&1")
        expect(mgt2, {alice: 200, bob: 401})

    later = new_token(mgt2, "bob")
    expect(mgt1, {later: 200})
    mgt1.type("collective hardware disable --yes")
    expect(mgt1, {alice: 200, bob: 401, later: 200})
    user = json.loads(mgt1.type("confluentdbutil -u dump /root/own && cat /root/own/main.json"))["users"]["alice"]
    assert user["later"] == "field" and list(user["secret.later"]) == ["cryptvalue"]

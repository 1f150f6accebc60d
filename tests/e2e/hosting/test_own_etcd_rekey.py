"""The authority of the members' own etcd follows from the collective key, so a change of the key replaces it."""

import json
import shutil
import ssl

import pytest

from harness.base.wait import wait_until
from harness.etcd.etcdclient import EtcdError
from harness.etcd.hosting import BuiltIn
from harness.etcd.own import table
from harness.faults.load import Load


def serves(server, files):
    """Does the etcd of this server answer who has the certificate in that folder, and trusts any server?"""
    client = server.client([server.etcd.url], files)
    client.context.verify_mode = ssl.CERT_NONE
    try:
        return bool(client.status_at(server.etcd.url))
    except (OSError, EtcdError):
        return False


def has_begun(answer):
    """It may also be that this is not known, because etcd was restarted in that moment."""
    return "status" in answer or "in progress" in answer.get("error", "")


def is_over(member):
    facts = member.ask("rekey", query=True)
    return facts["stage"] == "idle" and "note" not in facts


@pytest.mark.takes(60)
@pytest.mark.parametrize("size, installed", [(3, "default"), (2, "3.5")])
def test_after_a_change_of_the_key_etcd_refuses_who_has_the_former_one(new_site, tmp_path, size, installed):
    site = new_site(etcd=BuiltIn(installed=[installed]), confluent=None)
    members = site.grown(size)
    stolen = str(tmp_path)
    for name in ("ca.pem", "server.pem"):
        shutil.copy(members[-1].etcd_path(name), stolen)
    assert all(serves(m, stolen) for m in members)
    runs = [m.etcd.process.pid for m in members]
    load = Load(site, members)
    wait_until(lambda: has_begun(members[1].ask("rekey")), "a change to be under way")
    wait_until(lambda: not any(serves(m, stolen) for m in members), "every etcd to refuse the former key")
    for member in members:
        wait_until(lambda m=member: is_over(m), "the change to end")
        with open(member.path("cfg/collective"), encoding="utf-8") as f:
            assert "held-key" not in f.read(), "the former key is gone"
    # nobody could read the records in an earlier snapshot any more
    changed = site.etcd.get(site.key("rekey/state")).mod_revision
    wait_until(lambda: int(json.loads(site.etcd.get(site.key("etcd/snapshot")).value)["revision"]) >= changed,
               "a snapshot with the new key")
    site.wait_voters(*table(size))
    assert not set(runs) & {m.etcd.process.pid for m in members}, "each was restarted"
    assert not any(serves(m, stolen) for m in members)
    load.judge()

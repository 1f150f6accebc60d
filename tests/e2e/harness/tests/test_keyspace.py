"""The check of etcd's keys that follows each test."""

from harness.etcd import keyspace
from harness.etcd.etcdclient import b64


def test_a_record_that_the_table_does_not_describe_is_reported(new_site, each_etcd):
    site = new_site(etcd=each_etcd, confluent=None)
    site.found()
    lease = site.etcd.get(site.key("active/mgt1")).lease
    # put() would mark them as a test's own.
    records = {"a/new": {}, "history/new": {"lease": str(lease)}, "writes/new": {"value": b64("sealed:1:")}}
    for path, fields in records.items():
        site.etcd.call("/v3/kv/put", {"key": b64(site.key(path)), **fields})
    assert keyspace.complaints(site.cluster) == ["keys.def lacks a row for /confluent/a/new",
                                                 "keys.def lacks KEYS_LEASED for /confluent/history/new",
                                                 "keys.def lacks KEYS_SEALED for /confluent/writes/new"]
    for path in records:
        site.etcd.delete(site.key(path))

"""Compares the keys that agents have left in etcd with the table of records, agent/logic/model/keys.def."""

import pathlib
import re

from ..base.paths import TOP
from .etcdclient import WRITTEN, Key, b64, prefix_end

MODEL = pathlib.Path(TOP, "agent/logic/model")
NAMES = dict(re.findall(r'#define (KEY_\w+)\s+"(.*)"', (MODEL / "keys.h").read_text("utf-8")))
FLAGS = {NAMES[macro]: flags
         for macro, flags in re.findall(r"\nRECORD\((\w+), (.*)\)", (MODEL / "keys.def").read_text("utf-8"))}


def _read(client, prefix):
    """Returns all keys but those of nodes and groups, which may be many. It needs no quorum."""
    begins = [prefix, prefix_end(prefix + "groups/"), prefix_end(prefix + "nodes/")]
    ends = [prefix + "groups/", prefix + "nodes/", prefix_end(prefix)]
    ranges = [{"request_range": {"key": b64(begin), "range_end": b64(end), "serializable": True}}
              for begin, end in zip(begins, ends)]
    answer = client.call("/v3/kv/txn", {"success": ranges}, timeout=2)
    return [Key(raw) for part in answer["responses"] for raw in part["response_range"].get("kvs", [])]


def _lacks(path, key):
    flags = FLAGS.get(re.sub("(?s)/.*", "/", path))
    if flags is None:
        return "a row"
    if "KEYS_PER_ETCD" in flags:
        return None
    if key.lease and "KEYS_LEASED" not in flags:
        return "KEYS_LEASED"
    return "KEYS_SEALED" if key.value.startswith("sealed:") and "KEYS_SEALED" not in flags else None


def complaints(cluster):
    """An etcd that the test has stopped or broken is not checked, nor is a key that a test has written."""
    try:
        keys = _read(cluster.client, cluster.prefix)
    except (OSError, AssertionError):
        return []
    return [f"keys.def lacks {what} for {key.key}" for key in keys
            if key.key not in WRITTEN and (what := _lacks(key.key.removeprefix(cluster.prefix), key))]

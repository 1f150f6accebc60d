"""Which cluster and member a data folder of etcd belongs to, from its log: the folder says it also while no etcd runs on
it."""

import glob
import os

METADATA = 1  # the type of the record that begins each file, after a checksum


def _number(data, at):
    value = shift = 0
    while True:
        byte = data[at]
        at += 1
        value |= (byte & 127) << shift
        shift += 7
        if byte < 128:
            return value, at


def _fields(data):
    """{number: value} of a protobuf message that has numbers and bytes only."""
    fields, at = {}, 0
    while at < len(data):
        key, at = _number(data, at)
        value, at = _number(data, at)
        if key & 7 == 2:
            value, at = data[at:at + value], at + value
        fields[key >> 3] = value
    return fields


def _metadata(folder):
    """{1: member id, 2: cluster id}; {} if etcd has never run there."""
    files = sorted(glob.glob(os.path.join(folder, "member", "wal", "*.wal")))
    if not files:
        return {}
    with open(files[-1], "rb") as f:
        head = f.read(4096)
    at = 0
    while at + 8 <= len(head):
        frame = int.from_bytes(head[at:at + 8], "little")
        length = frame & (1 << 56) - 1
        padding = frame >> 56 & 7 if frame >> 63 else 0
        if not length:
            break
        record = _fields(head[at + 8:at + 8 + length])
        if record.get(1) == METADATA:
            return _fields(record[3])
        at += 8 + length + padding
    return {}


def cluster_of(folder):
    """The cluster id, or None."""
    return _metadata(folder).get(2)


def member_of(folder):
    """The id of the etcd member, or None."""
    return _metadata(folder).get(1)

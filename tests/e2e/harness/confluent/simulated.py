"""A plugin for the real confluent, for what no simulated BMC can do: thousands of nodes, long answers, and files.

A node's description is the name of the server that answers. Its event log has 3 MB. An upload ends at once, and is
named after the SHA-256 of its file. Its console repeats what is typed. With info.note=mute it never tells its power
state, and the other nodes of that request answer slowly."""

import asyncio
import hashlib
import inspect
import os
import socket

from confluent import core, messages
from confluent.interface import console

# Confluent takes no console method of another's, unless it begins with xcat.
plugin_names = ("simulated", "xcatsimulated")

ASYNCIO = inspect.iscoroutinefunction(core.handle_path)
LOG_SIZE = 3 << 20
PACE = 0.003
power = {}


class Console(console.Console):
    def __init__(self):
        self.output = None

    def connect(self, callback):
        self.output = callback
        return self.write(b"ready\r\n")

    def write(self, data):
        return self.output(data)

    def close(self):
        return asyncio.sleep(0) if ASYNCIO else None


def about(node, element, configmanager, inputdata):
    path = "/".join(element)
    if path == "_console/session":
        return Console()
    if path == "description":
        return messages.KeyValueData({"description": {"value": socket.gethostname()}}, node)
    if path == "events/hardware/log":
        return messages.KeyValueData({"events": ["x" * LOG_SIZE]}, node)
    if path == "power/state":
        if inputdata:
            power[node] = inputdata.powerstate(node)
        return messages.PowerState(node, power.get(node, "on"))
    if not inputdata:
        return None  # no job is left
    with os.fdopen(os.dup(configmanager.clientfiles[inputdata.nodefile(node)].fileno()), "rb") as file:
        return messages.CreatedResource(f"nodes/{node}/{path}/{hashlib.file_digest(file, 'sha256').hexdigest()}")


def answer(nodes, element, configmanager, inputdata):
    """The messages, and whether one of the nodes is mute."""
    notes = configmanager.get_node_attributes(nodes, "info.note")
    mute = {node for node in nodes if notes[node].get("info.note", {}).get("value") == "mute"}
    found = [about(node, element, configmanager, inputdata) for node in nodes if node not in mute]
    return filter(None, found), bool(mute) and element == ["power", "state"]


async def serve_with_asyncio(**request):
    found, waits = answer(**request)
    for message in found:
        await asyncio.sleep(PACE if waits else 0)
        yield message
    if waits:
        await asyncio.Event().wait()


def serve_with_eventlet(**request):
    found, waits = answer(**request)
    for message in found:
        core.eventlet.sleep(PACE if waits else 0)
        yield message
    if waits:
        core.eventlet.event.Event().wait()


create = retrieve = update = serve_with_asyncio if ASYNCIO else serve_with_eventlet

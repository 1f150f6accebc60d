"""What a real confluent runs for the tests at its debug socket (real.py). It reads confluent's state and calls its
functions, and replaces none of them. Versions before 4.0 use eventlet, later ones asyncio."""

import asyncio
import base64
import gc
import inspect
import json
import socket
import sys

from confluent import consoleserver, log, noderange
from confluent.collective import manager
from confluent.config import configmanager
from confluent.discovery import core as discovery
from confluent.discovery.protocols import pxe

ASYNCIO = inspect.iscoroutinefunction(configmanager.exec_on_leader)
writes = []


def call(request):
    function, *args = json.loads(request)
    result = globals()[function](*args)
    print("result:", json.dumps(result, default=lambda v: v.decode() if isinstance(v, bytes) else list(v)))


def allow_downloads():
    """Debian 12's pyghmi calls Thread.isAlive(), which its Python no longer has."""
    for thread in gc.get_objects():
        if type(thread) is type and thread.__name__ == "Thread" and hasattr(thread, "is_alive"):
            thread.isAlive = thread.is_alive


def log_as_daemon():
    """The unit of version 3 starts it without -f. A failed write to a log then fails all requests for nodes."""
    log.daemonized = not ASYNCIO


def has_quorum():
    try:
        configmanager.check_quorum()
    except configmanager.exc.DegradedCollective:
        return False
    return True


def is_following():
    return not isinstance(configmanager.cfgleader, (bool, type(None))) and manager.follower is not None


def count_loads():
    """Since its last start, by its log."""
    log.globaleventlog.writedata()
    with open("/var/log/confluent/events", encoding="utf-8") as events:
        return events.read().rpartition("service starting")[2].count("Following leader")


def count_open_writes():
    """Confluent keeps the entry of a write that has failed."""
    return sum(not (one.done() if ASYNCIO else one.ready()) for one in configmanager._pendingchangesets.values())


def plain(value):
    if isinstance(value, dict) and "cryptvalue" in value:
        return {"value": configmanager.decrypt_value(value["cryptvalue"])}
    return value


def state():
    """As follower.Control.state()."""
    main = configmanager._cfgstore.get("main", {})
    found = {area: {name: {key: plain(value) for key, value in entry.items() if key != "cryptpass"}
                    for name, entry in main.get(area, {}).items()}
             for area in ("nodes", "nodegroups", "users", "usergroups")}
    handlers = consoleserver._handled_consoles.values()
    return found | {
        "following": is_following(), "loading": manager.connecting.active, "loads": count_loads(),
        "open_writes": count_open_writes(), "uuid": configmanager.get_global("confluent_uuid"),
        "master_key": "*unencrypted:" + base64.b64encode(configmanager._masterkey or b"").decode(),
        "members": configmanager._cfgstore.get("collective", {}),
        "consoles": sorted(one.node for one in handlers if one._console),
        "connected": sorted(one.node for one in handlers if one.connectstate == "connected")}


def expand_candidates(names, config):
    """An agent of release 0.9.0 passes on names that are no nodes."""
    try:
        return noderange.NodeRange(names, config).nodes
    except Exception:
        return noderange.NodeRange(names).nodes


def should_answer(node, step):
    """Whether an answer to the node's DHCP request or search is worth a long wait."""
    config = configmanager.ConfigManager(None)
    if not config.is_node(node):
        return False
    if step == "offer":
        profile = pxe.get_deployment_profile(node, config)
        return bool(profile[0] if isinstance(profile, tuple) else profile)
    candidates = config.get_node_attributes(node, "collective.managercandidates").get(node, {})
    names = candidates.get("collective.managercandidates", {}).get("value")
    return has_quorum() and (not names or manager.get_myname() in expand_candidates(names, config))


def disconnect():
    stream = configmanager.cfgleader
    fd = stream[1].get_extra_info("socket").fileno() if ASYNCIO else stream.fileno()
    with socket.fromfd(fd, socket.AF_INET, socket.SOCK_STREAM) as copy:
        copy.shutdown(socket.SHUT_RDWR)


def forget_attribute(name):
    del configmanager.allattributes.node[name]


def is_detecting():
    return bool(discovery.runningevals)


def forget_devices():
    for table in (discovery.known_info, discovery.unknown_info, discovery.known_uuids, discovery.known_nodes):
        table.clear()


def detect(devices):
    """Reports each pair of MAC and UUID as a machine that has asked for a network boot."""
    for mac, uuid in devices:
        discovery.safe_detected({"hwaddr": mac, "uuid": uuid, "architecture": "uefi-x64", "services": ("pxe-client",)})


def begin_write(function, *args):
    """Returns a number for end_of_write()."""
    if ASYNCIO:
        writes.append(asyncio.ensure_future(configmanager.exec_on_leader(function, *args)))
    else:
        def write():
            try:
                configmanager.exec_on_leader(function, *args)
            except Exception as error:
                return error
            return None
        writes.append(sys.modules["eventlet"].spawn(write))
    return len(writes) - 1


def end_of_write(number):
    """Nothing while it is open; then a list with None, or with the type and the text of the refusal."""
    write = writes[number]
    if not (write.done() if ASYNCIO else write.dead):
        return []
    error = write.exception() if ASYNCIO else write.wait()
    return [error and ["ValueError" if isinstance(error, ValueError) else type(error).__name__, str(error)]]

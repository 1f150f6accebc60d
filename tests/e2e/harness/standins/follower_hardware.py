"""Simulated hardware, for the stand-in of follower.py. harness/confluent/simulated.py says what it answers."""

import threading
import time

from .conversations import recorded

METHOD, CONSOLE, MUTE = "simulated", "xcatsimulated", "mute"
LOG_SIZE = 3 << 20
PACE = 0.003


class Hardware:
    def __init__(self, database):
        self.database = database
        self.recorded = recorded()
        self.power = {}

    def has(self, nodes):
        return all(self.database.value(node, "hardwaremanagement.method") == METHOD for node in nodes)

    def answer(self, client, operation, parts, nodes, parameters):
        """Yields the frames."""
        answering = [node for node in nodes if self.database.value(node, "info.note") != MUTE]
        for node in answering:
            time.sleep(PACE if answering != nodes else 0)
            for frame in self.about(client, operation, "/".join(parts[2:]), node, parameters):
                yield frame if parts[0] == "nodes" or "created" in frame else {"databynode": {node: frame}}
        if answering != nodes:
            threading.Event().wait()

    def about(self, client, operation, path, node, parameters):
        if frames := self.recorded.get((operation, path), {}).get(node):
            return frames
        if operation == "create":
            return [{"created": f"nodes/{node}/{path}/{client.digest(parameters['filename'].format(node=node))}"}]
        if path == "description":
            return [{"description": {"value": self.database.name}}]
        if path == "events/hardware/log":
            return [{"events": ["x" * LOG_SIZE]}]
        if operation == "update":
            self.power[node] = parameters["state"]
        return [{"state": {"value": self.power.get(node, "on")}}]

"""Debian 12's pyghmi is older than confluent 3.15 requires for a firmware update. Confluent runs this file at its debug
socket to make up for that, in both modes. It changes none of confluent's own code."""

import gc
import inspect


def drop_otherfields(command):
    update = command.update_firmware
    if "otherfields" not in inspect.signature(update).parameters:
        command.update_firmware = lambda *args, otherfields=None, **kwargs: update(*args, **kwargs)


# Eventlet imports private copies of modules, so the classes cannot be found by an import.
for found in gc.get_objects():
    if type(found) is not type:
        continue
    if found.__name__ == "Command" and found.__module__ == "pyghmi.redfish.command":
        drop_otherfields(found)
    elif found.__name__ == "Thread" and hasattr(found, "is_alive"):
        found.isAlive = found.is_alive
print("result: null")

"""A user who may only read."""

import grp
import json
import os


def as_reader(work):
    """What work() returns, through JSON, when it runs as a user whose only group is nogroup."""
    reading, writing = os.pipe()
    child = os.fork()
    if child == 0:
        found = {"error": "the test has failed"}
        try:
            os.setgroups([])
            os.setgid(grp.getgrnam("nogroup").gr_gid)
            os.setuid(65534)
            found = work()
        finally:
            os.write(writing, json.dumps(found).encode())
            os._exit(0)
    os.close(writing)
    with os.fdopen(reading, encoding="utf-8") as f:
        text = f.read()
    os.waitpid(child, 0)
    return json.loads(text)

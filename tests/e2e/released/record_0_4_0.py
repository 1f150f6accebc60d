#!/usr/bin/env python3
"""Records what release 0.4.0 stores and says, into 0.4.0/, in the way of record_0_3_0.py:

    RELEASED=$(sh tests/released.sh build/released) python3 tests/e2e/released/record_0_4_0.py"""

import json
import pathlib

import record_0_3_0 as former
from record_0_2_0 import catch_up, run

RELEASE, COMMIT = "0.4.0", "cb1c2508"


def add_news(site, mgt1):
    """A group's lock, a stop that is not ended, the history of changes, and the file of `dump --config`."""
    mgt1.run("nodegroupattrib spare deployment.lock=locked")
    former.succeed(mgt1, "drain", "mgt2", "--stop", "--reason", "new kernel")
    catch_up(site.agents)
    folder = pathlib.Path(site.folder, "config")
    former.succeed(mgt1, "dump", str(folder), "--config")
    return {"stopped": "mgt2",
            "changes": json.loads(former.succeed(mgt1, "history", "--changes", "-n", "1000", "--json"))["history"],
            "config": (folder / "collective-config.json").read_text("utf-8")}


if __name__ == "__main__":
    run(RELEASE, lambda site: former.record_collective(site, RELEASE, add_news),
        lambda site: former.record_confluent(site, RELEASE, COMMIT))

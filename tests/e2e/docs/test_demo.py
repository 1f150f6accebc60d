"""The demo goes through: it waits for what the commands print, which may change."""

import os
import re
import shutil
import subprocess
import tempfile

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.etcd import detached
from harness.etcd.cluster import etcd_binary
from harness.member.agent import AGENT

DEMO = os.path.join(TOP, "tests", "demo.sh")


def run(*argv, **env):
    return subprocess.run(argv, env=dict(os.environ, **env), stdin=subprocess.DEVNULL, text=True, encoding="utf-8",
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=EVENTUALLY, check=False)


@pytest.mark.takes(25)
@pytest.mark.essential
def test_the_demo_shows_a_server_that_loses_power():
    build = os.path.dirname(os.path.abspath(shutil.which(AGENT)))
    path = ":".join([os.path.dirname(etcd_binary()), os.environ["PATH"]])
    with tempfile.TemporaryDirectory(prefix="co-") as folder:
        try:
            page = run("sh", DEMO, build, "--keep", TMPDIR=folder, PATH=path)
            assert page.returncode == 0, page.stdout
            typed = re.findall(r"^\[root@.*", page.stdout, re.MULTILINE)
            start = page.stdout.split("mgt1 loses power")[0]
            assert "warning" not in start.lower() and "collective show\nQuorum: True\n" in start, start
            assert len(typed) >= 20 and "etcd" not in "\n".join(typed), "nobody types the word"
            assert re.search(r"(?s)Collective is OK.*Collective is DEGRADED.*\nmgt1 +\S+ +offline .*mgt3 cannot be stopped"
                             r".*mgt2 can be stopped", page.stdout), page.stdout
            assert len(detached.find(folder, detached.AGENT)) == 3, "it goes on running"
            (home,) = os.listdir(folder)
            stopped = run(os.path.join(folder, home, "stop"))
            assert (stopped.returncode, stopped.stdout) == (0, ""), stopped
            assert not os.listdir(folder) and not detached.find(folder), "nothing is left behind"
        finally:
            detached.kill(folder)

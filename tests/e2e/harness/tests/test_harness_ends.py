"""A confluent, guard or bridge that ends fails its test, unless the test has planned that."""

import os
import re
import subprocess
import sys

import pytest

from harness import EVENTUALLY
from harness.base.paths import TOP
from harness.base.process import Died, take_unplanned_ends
from harness.confluent.confluents import StandIns
from harness.faults import shipped
from harness.member.guard import boottime

SERVICES = ("confluent", "guard", "bridge")
# None of these tests waits or asserts, so only conftest.py can fail them.
CARELESS = """
import pytest
from harness.base.process import Service

def crash():
    service = Service("guard", ["true"])
    service.wait()
    return service

@pytest.fixture
def late():
    yield
    crash()

def test_unnoticed():
    crash()

def test_cleaned_up():
    crash().kill()

def test_planned():
    Service("guard", ["tail", "-f", "/dev/null"]).kill()

def test_teardown(late):
    pass
"""


@pytest.fixture(scope="module", name="site")
def make_site(shared_site):
    return shared_site(confluent=StandIns()).start(1)


def crash(process):
    process.popen.kill()
    process.wait()


@pytest.mark.parametrize("name", SERVICES)
def test_an_unplanned_end_is_not_healed(site, name):
    server, = site.servers
    process = server.process(name)
    crash(process)
    for hide in (site.serving, site.heal):
        with pytest.raises(Died, match=f"mgt1 {name} ended with status -9"):
            hide()
    assert server.process(name) is process
    assert len(take_unplanned_ends()) == 1
    site.heal()


def test_a_declaration_holds_only_for_its_service_and_its_block(site):
    server, = site.servers
    with server.may_lose("confluent"):
        for _ in range(2):
            crash(server.process("confluent"))
            site.serving()
        crash(server.process("guard"))
    crash(server.process("confluent"))
    assert sorted(text.split()[1] for text in take_unplanned_ends()) == ["confluent", "guard"]
    site.heal()


def test_the_successor_of_a_killed_confluent_survives_that_kill(site):
    server, = site.servers
    # Agent and bridge would set the guard's deadline, too.
    with shipped.stalled("agent", server), shipped.stalled("bridge", server):
        for _ in range(10):
            server.process("confluent").expect_exit()
            server.guard.arm(boottime())
            server.process("confluent").wait()
            server.start("confluent")
            # The guard answers only when its kill is over.
            server.guard.arm(0)
            assert not server.process("confluent").dead
    site.heal()


def test_a_restart_does_not_excuse_the_crash_of_an_agent(world):
    agent = world.agent("mgt1")
    crashed = agent.process
    crash(crashed)
    agent.restart()
    assert world.complaints() == ["mgt1: ended by signal 9"]
    crashed.expected_exit = True


def test_an_end_fails_the_test_in_which_it_happens_and_no_other(tmp_path):
    (tmp_path / "test_careless.py").write_text(CARELESS)
    # Options that are meant for the outer run, such as -k or -x, would change which of these tests run.
    env = dict(os.environ, PYTHONPATH=str(TOP / "tests/e2e"), PYTEST_ADDOPTS="")
    done = subprocess.run([sys.executable, "-m", "pytest", "-p", "conftest", "-v"], cwd=tmp_path, text=True,
                          env=env, capture_output=True, timeout=EVENTUALLY, check=False)
    assert done.returncode == 1 and re.findall(r"::test_(\w+ [A-Z]+)", done.stdout) == [
        "unnoticed FAILED", "cleaned_up FAILED", "planned PASSED", "teardown PASSED", "teardown ERROR"], done

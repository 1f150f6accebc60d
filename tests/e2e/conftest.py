"""The fixtures and marks of all end-to-end tests.

`new_site` makes a Site (harness/site.py) for one test, and `shared_site` for all tests of a file, which leave it as
they found it. `each_etcd` and `shared_etcd` run their tests with both kinds of etcd, and `any_etcd` leaves the second
to the slow tests. `world`, `world3`, `pair` and `trio` are ready-made, with an external etcd and without confluent."""

import collections
import contextlib
import os
import shutil
import signal
import sys
import threading
import warnings

import pytest

sys.path.insert(0, os.path.dirname(__file__))

from harness.base import admission, wait  # noqa: E402
from harness.base.process import take_unplanned_ends  # noqa: E402
from harness.base.required import missing  # noqa: E402
from harness.confluent.real import CONFLUENT, Confluent, System, version  # noqa: E402
from harness.etcd.cluster import etcd_binary, etcd_version  # noqa: E402
from harness.etcd.hosting import BuiltIn, External  # noqa: E402
from harness.faults.fleet import Fleet  # noqa: E402
from harness.machines.machine import PACKAGES  # noqa: E402
from harness.member.agent import AGENT, COMMAND, Agent  # noqa: E402
from harness.network.netns import Wire  # noqa: E402
from harness.site import KEEP, Site  # noqa: E402

SLOW_SECONDS = 20
WORKER = pytest.StashKey()
ETCDS = [pytest.param(BuiltIn(), id="built-in"), pytest.param(External(), id="external")]
# Without sanitizers, glibc overwrites what is freed, so that a later use of it fails. Its cache would bypass that.
PERTURBED = {"GLIBC_TUNABLES": "glibc.malloc.perturb=165:glibc.malloc.tcache_count=0"}

# A shell's job in the background ignores it, and so would all that is started here. A worker of xdist inherits the
# setting, and sometimes runs in a thread that may not change it.
if threading.current_thread() is threading.main_thread():
    signal.signal(signal.SIGINT, signal.default_int_handler)

# Behind sudo, the history would name the developer where tests expect root, and all commands would be of one session.
with contextlib.suppress(OSError), open("/proc/self/loginuid", "wb", buffering=0) as login:
    login.write(b"4294967295")


def pytest_configure(config):
    if hasattr(config, "workerinput"):
        # The workers have their folders for temporary files in one of the whole run.
        config.stash[WORKER] = admission.Worker(os.path.dirname(config.option.basetemp))
        if PACKAGES:
            admission.take_own_share()


def pytest_report_header():
    etcd, newer = etcd_binary(), etcd_binary("3.5")
    return [f"agent: {AGENT}, command: {COMMAND}",
            f"etcd: {etcd} ({etcd_version(etcd) if etcd else 'none'}), "
            f"3.5: {newer or 'not at hand (ETCD_35 is not set)'}",
            f"confluent: {f'{CONFLUENT} ({version()})' if CONFLUENT else 'the stand-in (CONFLUENT is not set)'}"]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """Fails a test in which a service has ended unplanned, and adds what every process said to a failure's report."""
    outcome = yield
    report = outcome.get_result()
    if ends := "\n".join(take_unplanned_ends()):
        if report.failed:
            report.sections.append(("unplanned ends", ends))
        else:
            report.outcome, report.longrepr = "failed", ends
    if report.when == "call":
        item.failed = report.failed
    if report.failed and call.when in ("setup", "call"):
        for site in item.funcargs.get("sites", []) + item.funcargs.get("shared_sites", []):
            report.sections.append(("what happened", site.dump()[-16000:]))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item, nextitem):
    """A test that runs beside others begins when the processors have time for it."""
    if WORKER not in item.config.stash:
        yield
        return
    # An essential test is a slow one that CI keeps, and has the same load.
    is_heavy = item.get_closest_marker("slow") or item.get_closest_marker("essential")
    rule = admission.SLOW if is_heavy else admission.SHORT
    piece = item.get_closest_marker("xdist_group")
    site_stays = piece and nextitem and nextitem.get_closest_marker("xdist_group") == piece
    with item.config.stash[WORKER].admitted(rule, item.get_closest_marker("alone"), site_stays):
        yield


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    wait.back_off = not item.get_closest_marker("timing")
    Agent.common_env = {} if item.get_closest_marker("timing") else PERTURBED
    for mark in item.iter_markers("needs"):
        for name in mark.args:
            if not (os.geteuid() == 0 if name == "root" else shutil.which(name)):
                missing(f"this test needs {name}")


def pytest_itemcollected(item):
    """Marks the tests that share a site, and those that CI leaves out although they do not say so."""
    # pylint: disable=protected-access
    if any(d.scope == "module" for ds in item._fixtureinfo.name2fixturedefs.values() for d in ds):
        item.add_marker(pytest.mark.shared)
    takes = item.get_closest_marker("takes")
    long = takes and takes.args[0] >= SLOW_SECONDS and not item.get_closest_marker("essential")
    if long or item.get_closest_marker("timing"):
        item.add_marker(pytest.mark.slow)
    if item.get_closest_marker("real_confluent"):
        item.add_marker(pytest.mark.confluent)


def _deselect(config, items, unwanted):
    config.hook.pytest_deselected(items=list(filter(unwanted, items)))
    items[:] = [item for item in items if not unwanted(item)]


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    """What runs side by side (run.sh: --dist loadgroup) is a test; tests that share a site are one
    piece, for one worker. The pieces that take longest begin first, so that none is left at the end
    while the other workers have nothing to do."""
    if not CONFLUENT and not config.option.collectonly:
        _deselect(config, items, lambda item: item.get_closest_marker("real_confluent"))
    elif config.option.markexpr == "confluent":
        _deselect(config, items, lambda item: item.get_closest_marker("stand_in"))
    if config.option.markexpr == "smoke":
        first = {item.function: item for item in reversed(items) if not item.get_closest_marker("slow")}
        _deselect(config, items, lambda item: item is not first.get(item.function))
    if not hasattr(config, "workerinput"):
        return
    takes = collections.Counter()
    pieces = {}
    for item in items:
        shared = item.get_closest_marker("shared")
        piece = item.path.stem if shared else item.nodeid
        for name in {"shared_etcd", "any_etcd"} & set(item.fixturenames):
            piece += "-" + type(item.callspec.params[name]).__name__
        if shared:
            item.add_marker(pytest.mark.xdist_group(piece))
        pieces[item] = piece
        mark = item.get_closest_marker("takes")
        takes[piece] += mark.args[0] if mark else 1
    items.sort(key=lambda item: -takes[pieces[item]])


def _sites():
    made = []
    yield made
    found = []
    for site in made:
        found += site.shut_down()
        if KEEP:
            warnings.warn(f"kept: {site.folder}/site.log")
    if found:
        pytest.fail("after the test: " + "\n".join(found), pytrace=False)


def _maker(sites):
    def make(**arguments):
        sites.append(Site(**arguments))
        return sites[-1]
    return make


@pytest.fixture
def sites():
    """All the sites of a test, for its report."""
    yield from _sites()


@pytest.fixture(scope="module")
def shared_sites():
    """All the sites that the tests of a file share."""
    yield from _sites()


@pytest.fixture
def new_site(sites):
    """Takes the arguments of Site."""
    return _maker(sites)


@pytest.fixture(scope="module")
def shared_site(shared_sites):
    """As `new_site`, for all tests of a file."""
    return _maker(shared_sites)


@pytest.fixture(params=ETCDS)
def each_etcd(request):
    """For new_site(etcd=each_etcd)."""
    return request.param


@pytest.fixture(scope="module", params=ETCDS)
def shared_etcd(request):
    """For shared_site(etcd=shared_etcd)."""
    return request.param


@pytest.fixture(scope="module", params=[ETCDS[0], pytest.param(External(), id="external", marks=pytest.mark.slow)])
def any_etcd(request):
    """As `shared_etcd`, for tests that hardly depend on the kind."""
    return request.param


@pytest.fixture
def fleet():
    """Makes nodes at a site: fleet(world, members, count=60, …), see harness/faults/fleet.py."""
    made = []

    def make(*args, **kwargs):
        made.append(Fleet(*args, **kwargs))
        return made[-1]
    yield make
    for one in made:
        one.close()


@pytest.fixture(name="confluent")
def make_confluent(tmp_path):
    """The real one, without an agent and not started."""
    wire = Wire()
    confluent = Confluent(System(wire.host("alone"), str(tmp_path / "system")), str(tmp_path / "confluent"))
    yield confluent
    confluent.kill()
    confluent.system.close()
    wire.close()


@pytest.fixture
def world(new_site):
    return new_site(etcd=External(), confluent=None)


@pytest.fixture
def world3(new_site):
    return new_site(etcd=External(3), confluent=None)


@pytest.fixture
def short_leases(monkeypatch):
    """For a test that waits for a lease to end, or for a timeout that follows from member.ttl."""
    for kind in (BuiltIn, External):
        monkeypatch.setattr(kind, "ttl", kind.short_ttl)


@pytest.fixture(scope="module")
def trio(shared_site):
    """[mgt1, mgt2, mgt3] on three etcd, of which mgt1 founded and leads."""
    return shared_site(etcd=External(3), confluent=None).collective(3)


@pytest.fixture(scope="module")
def pair(shared_site):
    """[mgt1, mgt2] on one etcd."""
    return shared_site(etcd=External(), confluent=None).collective(2)


def pytest_generate_tests(metafunc):
    """A test with the argument `etcd_kind` runs on both versions of etcd."""
    if "etcd_kind" in metafunc.fixturenames:
        metafunc.parametrize("etcd_kind", ["default", pytest.param("3.5", marks=pytest.mark.slow)])


@pytest.fixture
def etcd_of_kind(etcd_kind):
    """The binary of the kind asked for."""
    binary = etcd_binary(etcd_kind)
    if not binary:
        missing("no etcd 3.5 at hand: ETCD_35 is not set")
    return binary

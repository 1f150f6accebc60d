"""Parts that some tests need and a machine may lack: another etcd, an old release, namespaces, packages."""

import os

import pytest


def missing(reason):
    """Ends the test. It is skipped, unless E2E_REQUIRE is set: a run that promises all tests must not pass without."""
    if os.environ.get("E2E_REQUIRE"):
        pytest.fail(reason, pytrace=False)
    pytest.skip(reason)

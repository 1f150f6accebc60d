"""How the profiles of confluent 3.15 and 4.0 talk to their servers, for the simulated nodes of tests and benchmarks.

Each has one `deploy_server`: the server that has sent its configuration. curl asks only that one, once, and without a
timeout. apiclient begins with the first server that has answered the search, and goes on to the next after a 503."""

from typing import NamedTuple, Optional

APICLIENT, CLORTHO, CURL = "apiclient", "clortho", "curl"
# In seconds, for each answer. apiclient asks all servers for the key, and clortho only one.
KEY_TIMEOUTS = {APICLIENT: 1, CLORTHO: 10}
HTTP_TIMEOUT = 15  # of apiclient


class Kind(NamedTuple):
    """The program for each step. All fetch their scripts with curl, and the lists of them with apiclient."""

    key: str
    key_pause: Optional[float]  # before it asks again; None: it goes on without a key
    deploycfg: str
    staged: str
    complete: str


# el7, el8, which also serves 9 and 10, and the first steps of Genesis. Only these repeat deploycfg.
ENTERPRISE_LINUX = Kind(APICLIENT, 10, APICLIENT, CURL, CURL)
SLES_15 = Kind(CLORTHO, None, CURL, CURL, CURL)  # and rhvh4
SLES_16 = Kind(CLORTHO, None, CURL, APICLIENT, APICLIENT)
DEBIAN = Kind(CLORTHO, None, CURL, APICLIENT, CURL)  # and Ubuntu up to 20.04
UBUNTU = Kind(CLORTHO, 5, CURL, APICLIENT, CURL)  # from 22.04 on
ESXI = Kind(CLORTHO, 0, APICLIENT, APICLIENT, APICLIENT)  # BlueField reports in the same way
IMAGE = Kind(CLORTHO, 10, CURL, CURL, CURL)  # diskless and CoreOS; only an image with `installtodisk` reports
KINDS = ENTERPRISE_LINUX, SLES_15, DEBIAN, UBUNTU, IMAGE, ESXI, SLES_16

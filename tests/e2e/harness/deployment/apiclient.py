"""A node that repeats only what its kind of installer repeats (installer_kinds.py).

A request of apiclient goes to the next server if this one or its confluent is down, which a web server reports as 503.
Each other failure ends the installation."""

import collections
import http.client
import time

from .installer import Installer
from .installer_kinds import APICLIENT, CLORTHO, CURL, ENTERPRISE_LINUX, HTTP_TIMEOUT, KEY_TIMEOUTS

KEY_TIMEOUT = KEY_TIMEOUTS[APICLIENT]
LATE = "no answer in time"

# status: of HTTP, or LATE. The times are monotonic.
Request = collections.namedtuple("Request", "step server status began ended")


class Failed(Exception):
    """The installer has given up. `requests` are those that had to fail for that."""

    def __init__(self, requests):
        super().__init__(requests)
        self.requests = requests


class ApiClient(Installer):
    """One installation. `servers` have answered its search; `requests` are all that it has sent with its key."""

    def __init__(self, name, uuid, kind=ENTERPRISE_LINUX):
        super().__init__(name, uuid)
        self.kind, self.deploy_server = kind, None
        self.servers, self.requests = [], []
        self.keyed_at = self.keyed_by = None

    def search(self, candidates):
        found = [one for one in candidates if one not in self.servers and self.step("search", one, KEY_TIMEOUT)]
        self.servers += found
        return self.servers

    def ask_for_key(self):
        """One round of its servers. Raises Failed if the node would go on without a key."""
        began, servers = time.monotonic(), self.servers[:1] if self.kind.key == CLORTHO else self.servers
        self.keyed_by = next((one for one in servers if self.step("key", one, KEY_TIMEOUTS[self.kind.key])), None)
        if self.keyed_by:
            self.keyed_at = time.monotonic()
        elif self.kind.key_pause is None:
            raise Failed([Request("key", servers[0], "no key", began, time.monotonic())])
        return self.key

    def send(self, step, server, timeout=HTTP_TIMEOUT):
        """Errors of the connection get the status with which a web server in front of confluent reports them."""
        began = time.monotonic()
        try:
            status = server.control("request", self.name, self.key, step, timeout=timeout)
        except (ConnectionRefusedError, FileNotFoundError):
            status = 503
        except (TimeoutError, BlockingIOError):
            status = LATE
        except (OSError, http.client.HTTPException):
            status = 502
        self.requests.append(Request(step, server, status, began, time.monotonic()))
        assert status != 401, f"{server} has answered {step} with 401, so the node discards its key"
        return self.requests[-1]

    def call(self, step):
        """Returns the request that has succeeded, or raises Failed. curl gets the stricter timeout of apiclient."""
        stays = self.kind._asdict().get(step) == CURL
        servers = [self.deploy_server or self.servers[0]] if stays else self.servers
        for server in servers:
            request = self.send(step, server)
            if request.status == 200:
                self.deploy_server = self.deploy_server or server
                return request
            if request.status != 503:
                raise Failed([request])
        raise Failed(self.requests[-len(servers):])

"""A node that repeats only what confluent's `apiclient` repeats.

It asks for a key until it gets one. Any other request goes to the next server only if this one or its confluent is
down, which a web server reports as 503. Each other failure ends the installation."""

import collections
import http.client
import time

from .installer import Installer

KEY_TIMEOUT, TIMEOUT = 1, 15  # seconds for which apiclient waits for an answer
LATE = "no answer in time"

# status: of HTTP, or LATE. The times are monotonic.
Request = collections.namedtuple("Request", "step server status began ended")


class Failed(Exception):
    """apiclient has exited. `requests` are those that had to fail for that."""

    def __init__(self, requests):
        super().__init__(requests)
        self.requests = requests


class ApiClient(Installer):
    """One installation. `servers` have answered its search; `requests` are all that it has sent with its key."""

    def __init__(self, name, uuid):
        super().__init__(name, uuid)
        self.servers, self.requests = [], []
        self.keyed_at = None

    def search(self, candidates):
        found = [one for one in candidates if one not in self.servers and self.step("search", one, KEY_TIMEOUT)]
        self.servers += found
        return self.servers

    def ask_for_key(self):
        """One round of its servers."""
        if any(self.step("key", server, KEY_TIMEOUT) for server in self.servers):
            self.keyed_at = time.monotonic()
        return self.key

    def send(self, step, server, timeout=TIMEOUT):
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
        """Returns the request that has succeeded, or raises Failed."""
        for server in self.servers:
            request = self.send(step, server)
            if request.status == 200:
                return request
            if request.status != 503:
                raise Failed([request])
        raise Failed(self.requests[-len(self.servers):])

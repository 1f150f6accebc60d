"""A headless Chromium, driven through the WebDriver protocol. Debian's packages: chromium chromium-driver."""

import base64
import json
import os
import shutil
import urllib.error
import urllib.request
from typing import Any

from .. import EVENTUALLY
from ..base.ports import free_port
from ..base.process import Process
from ..base.required import missing
from ..base.wait import wait_until

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync"]
# Ignores the proxies of the environment.
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Browser:
    """folder: a new one, for the profile. Call close() in any case."""

    def __init__(self, folder: str) -> None:
        chromium, driver = shutil.which("chromium"), shutil.which("chromedriver")
        if not chromium or not driver:
            missing("not installed: chromium chromium-driver")
        port = free_port()
        self.url = f"http://127.0.0.1:{port}"
        self.driver = Process("chromedriver", [driver, f"--port={port}"])
        flags = [*FLAGS, f"--user-data-dir={folder}", *(["--no-sandbox"] if os.getuid() == 0 else [])]
        try:
            wait_until(lambda: self.call("GET", "/status")["ready"], "chromedriver to be ready")
            session = self.call("POST", "/session", capabilities={"alwaysMatch": {
                "goog:chromeOptions": {"binary": chromium, "args": flags}, "goog:loggingPrefs": {"browser": "ALL"}}})
        except BaseException:
            self.driver.term()
            raise
        self.url += "/session/" + session["sessionId"]

    def call(self, method: str, path: str, **parameters: Any) -> Any:
        body = json.dumps(parameters).encode() if method == "POST" else None
        try:
            request = urllib.request.Request(self.url + path, body, method=method)
            with DIRECT.open(request, timeout=EVENTUALLY) as answer:
                return json.load(answer)["value"]
        except urllib.error.HTTPError as error:
            raise RuntimeError(f"{path}: {error.read().decode()}") from None

    def open(self, url: str) -> None:
        self.call("POST", "/url", url=url)

    def evaluate(self, expression: str, *arguments: Any) -> Any:
        return self.call("POST", "/execute/sync", script="return " + expression, args=arguments)

    def texts(self, selector: str) -> list[str]:
        """Of the visible elements, with single blanks between the words."""
        found = self.evaluate("[...document.querySelectorAll(arguments[0])].filter(e => e.checkVisibility())"
                              ".map(e => e.innerText)", selector)
        return [" ".join(text.split()) for text in found]

    def console(self) -> list[str]:
        """The messages since the last call."""
        return [entry["message"] for entry in self.call("POST", "/se/log", type="browser")]

    def emulate(self, width: int, height: int, scheme: str = "light") -> None:
        self.call("POST", "/goog/cdp/execute", cmd="Emulation.setDeviceMetricsOverride",
                  params={"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600})
        self.call("POST", "/goog/cdp/execute", cmd="Emulation.setEmulatedMedia",
                  params={"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def screenshot(self, path: str) -> None:
        with open(path, "wb") as f:
            f.write(base64.b64decode(self.call("GET", "/screenshot")))

    def close(self) -> None:
        try:
            self.call("DELETE", "")
        finally:
            self.driver.term()

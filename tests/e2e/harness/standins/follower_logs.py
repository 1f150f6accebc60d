"""The console logs of the stand-in for confluent (follower.py). They need `logdirectory` in its service.cfg."""

import configparser
import contextlib
import pathlib
import struct
import time

from .follower_link import spawn

CONSOLE, EVENT = 2, 3
DISCONNECT, CONNECT = 4, 5


class Logs:
    """`connected` returns the nodes whose consoles are. Each of them keeps printing. After a failed write, nothing is
    logged any more."""

    def __init__(self, folder, connected):
        settings = configparser.ConfigParser()
        with contextlib.suppress(configparser.Error, UnicodeError):
            settings.read(pathlib.Path(folder, "service.cfg"))
        self.connected, self.failed = connected, False
        if settings.has_option("globals", "logdirectory"):
            self.folder = pathlib.Path(settings["globals"]["logdirectory"], "consoles")
            self.folder.mkdir(exist_ok=True)
            spawn(self.run)

    def append(self, nodes, kind, event, text):
        for node in nodes:
            with open(self.folder / node, "ab") as texts, open(self.folder / f"{node}.cbl", "ab") as index:
                index.write(struct.pack(">BBIHIBBH", 16, kind, texts.tell(), len(text), int(time.time()), event, 0, 0))
                texts.write(text)

    def run(self):
        before = set()
        try:
            while True:
                now = self.connected()
                self.append(before - now, EVENT, DISCONNECT, b"console disconnected")
                self.append(now - before, EVENT, CONNECT, b"console connected")
                self.append(now, CONSOLE, 0, b"." * 500 + b"\r\n")
                before = now
                time.sleep(0.5)
        except OSError:
            self.failed = True

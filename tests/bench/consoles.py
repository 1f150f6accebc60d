"""Consoles that print the time five times a second, and what the confluents have logged of that."""

import pathlib
import re
import threading
import time
from typing import Sequence

from harness.base.wait import wait_until
from harness.confluent.serial import Serial

INTERVAL = 0.2  # seconds


def start_clock(address: str) -> str:
    """Listens at this address for the serial ports of simulated BMCs. Returns ADDRESS:PORT."""
    serial = Serial(Serial.listen(address))

    def print_times() -> None:
        while True:
            serial.print(f"<{time.monotonic():.2f}>")
            time.sleep(INTERVAL)
    threading.Thread(target=print_times, daemon=True).start()
    return f"{address}:{serial.port}"


def logged(folder: str, node: str) -> list[float]:
    """Returns the times that any server below the folder has in its log of this console, also in a rotated file."""
    paths = [path for pattern in (node, f"{node}.[0-9]*")
             for path in pathlib.Path(folder).glob(f"*/var/log/consoles/{pattern}")]
    return sorted(float(text) for path in paths for text in re.findall(rb"<(\d+\.\d\d)>", path.read_bytes()))


def wait_until_logged(folder: str, nodes: Sequence[str], moment: float, timeout: float) -> float:
    """Returns the time from which all these consoles were logged after that moment. Confluent writes its logs some
    seconds later, so that is the time in a line, not the end of the wait."""
    def resumed() -> list[float] | None:
        times = [next((printed for printed in logged(folder, node) if printed > moment), None) for node in nodes]
        return None if None in times else times
    return max(wait_until(resumed, "all consoles to be logged", deadline=timeout, every=0.5))

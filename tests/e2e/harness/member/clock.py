"""A clock of agents that can jump, as it does while a host is suspended: nobody waits for what takes minutes."""

import mmap
import os
import struct

from ..base.required import missing

PRELOADED = os.environ.get("CLOCK_JUMP")


class Clock:
    """env: for the agents that have it. All of them jump together."""

    def __init__(self, folder):
        if not PRELOADED:
            missing("`make check-e2e` builds what is preloaded")
        path = os.path.join(folder, "clock")
        with open(path, "w+b") as f:
            f.write(bytes(16))
            f.flush()
            self.later = mmap.mmap(f.fileno(), 16)
        options = os.environ.get("ASAN_OPTIONS", "")
        self.env = {"LD_PRELOAD": PRELOADED, "CLOCK_JUMP_BY": path,
                    "ASAN_OPTIONS": f"{options}:verify_asan_link_order=0".lstrip(":")}

    def jump(self, seconds):
        """Further ahead."""
        (now,) = struct.unpack("=q", self.later[:8])
        self.later[:8] = struct.pack("=q", now + round(seconds * 1e6))

    def set_wall(self, seconds):
        """The wall clock is so much ahead of the real one."""
        self.later[8:] = struct.pack("=q", round(seconds * 1e6))

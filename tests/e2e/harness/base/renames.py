"""Cuts the power of a disk (disk.py) right after a rename, while the thread that has made it waits.

    for number in itertools.count(1):
        with gate.cut_at(number, disk) as cut:
            ...                                 # the operation, by programs that have gate.env
        if not cut.name:
            break                               # it has fewer renames
        ...                                     # end the programs, disk.restart(), and judge what is left"""

import contextlib
import os
import socket
import threading
import types

from .required import missing

PRELOADED = os.path.join(os.environ.get("BUILD", ""), "tests/lib/rename_gate.so")


class RenameGate:
    """folder: for its socket, on no disk that is cut. `env` is for the programs whose renames count."""

    def __init__(self, folder):
        if not os.path.exists(PRELOADED):
            missing("`make check-e2e` builds what is preloaded")
        self.path = os.path.join(folder, "renames.sock")
        options = os.environ.get("ASAN_OPTIONS", "")
        self.env = {"LD_PRELOAD": PRELOADED, "RENAME_GATE": self.path,
                    "ASAN_OPTIONS": f"{options}:verify_asan_link_order=0".lstrip(":")}

    @contextlib.contextmanager
    def cut_at(self, when, disk, then=lambda: None, keep_journal=True):
        """when: the number of the rename in this block, from 1, or the end of its new name. then: kills the programs,
        so that none sees an error of its disk; but kill a machine afterwards, because unmounting its overlay syncs.
        Yields an object whose `name` is that of the rename, once it is cut."""
        cut = types.SimpleNamespace(name=None, error=None)

        def serve():
            count = 0
            while not cut.name:
                try:
                    connection, _ = listener.accept()
                except OSError:
                    return
                with connection:
                    name = connection.recv(4096).decode()
                    count += 1
                    if name.endswith(when) if isinstance(when, str) else count == when:
                        then()
                        disk.cut(keep_journal)
                        cut.name = name

        def serve_and_close():
            try:
                serve()
            except Exception as error:  # pylint: disable=broad-except
                cut.error = error
            os.unlink(self.path)
            with closing:
                listener.close()

        closing = threading.Lock()
        listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        listener.bind(self.path)
        listener.listen()
        thread = threading.Thread(target=serve_and_close, daemon=True)
        thread.start()
        try:
            yield cut
        finally:
            with closing, contextlib.suppress(OSError):
                listener.shutdown(socket.SHUT_RDWR)
            thread.join()
        if cut.error:
            raise cut.error

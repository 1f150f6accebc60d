"""A name server of the test's own, on a loopback address, for the processes that are started with it.

It answers for the names that it was told, knows no others, and can fall silent."""

import os
import socket
import struct
import threading

NO_SUCH_NAME = 3
TYPE_A = 1


class NameServer:
    """names: host name -> address. `asked` counts the questions of all processes."""

    def __init__(self, folder):
        self.names = {}
        self.silent = False
        self.asked = 0
        self.address = f"127.53.{os.getpid() >> 8 & 255}.{os.getpid() & 255 | 1}"
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((self.address, 53))
        self.files = {"/etc/resolv.conf": os.path.join(folder, "resolv.conf"),
                      "/etc/hosts": os.path.join(folder, "hosts")}
        with open(self.files["/etc/resolv.conf"], "w", encoding="ascii") as f:
            # whoever waits for a silent one waits for minutes
            f.write(f"nameserver {self.address}\noptions timeout:30 attempts:5\n")
        with open(self.files["/etc/hosts"], "w", encoding="ascii") as f:
            f.write("127.0.0.1 localhost\n")
        self.thread = threading.Thread(target=self._serve, daemon=True)
        self.thread.start()

    @property
    def enter(self):
        """What the argv of a process begins with that is to ask this server."""
        mounts = " && ".join(f"mount --bind {ours} {theirs}" for theirs, ours in self.files.items())
        return ["unshare", "--mount", "sh", "-c", mounts + ' && exec "$@"', "sh"]

    def _serve(self):
        while True:
            question, peer = self.socket.recvfrom(512)
            if not question:
                return
            self.asked += 1
            if not self.silent:
                self.socket.sendto(self._answer(question), peer)

    def _answer(self, question):
        labels = []
        at = 12
        while question[at]:
            labels.append(question[at + 1:at + 1 + question[at]].decode("ascii").lower())
            at += 1 + question[at]
        kind = struct.unpack(">H", question[at + 1:at + 3])[0]
        address = self.names.get(".".join(labels))
        code = 0 if address else NO_SUCH_NAME
        records = b""
        if address and kind == TYPE_A:
            records = struct.pack(">HHHIH", 0xc00c, TYPE_A, 1, 0, 4) + socket.inet_aton(address)
        head = question[:2] + struct.pack(">HHHHH", 0x8580 | code, 1, bool(records), 0, 0)
        return head + question[12:at + 5] + records

    def close(self):
        self.socket.sendto(b"", (self.address, 53))
        self.thread.join(5)
        self.socket.close()

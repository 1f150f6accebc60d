"""A node's management controller (ipmi_sim, of Debian's package openipmi), and what is behind its serial port."""

import contextlib
import socket
import threading

# For ipmi_sim -c: address, port, serial, password.
CONTROLLER = """
name "n1"
set_working_mc 0x20
startlan 1
  addr %(address)s %(port)d
  priv_limit admin
  guid a123456789abcdefa123456789abcdef
  allowed_auths_callback none md2 md5 straight
  allowed_auths_user none md2 md5 straight
  allowed_auths_operator none md2 md5 straight
  allowed_auths_admin none md2 md5 straight
endlan
user 2 true "admin" "%(password)s" admin 10 none md2 md5 straight
sol "telnet:%(serial)s" 115200
"""

# For ipmi_sim -f.
CONTROLLER_COMMANDS = """mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02
mc_enable 0x20
"""


class Serial:
    """What is behind the serial port of a node: it says everything in upper case."""

    def __init__(self, listener):
        self.listener = listener
        self.port = self.listener.getsockname()[1]
        self.connections = []
        threading.Thread(target=self._accept, daemon=True).start()

    @staticmethod
    def listen(address=""):
        return socket.create_server((address, 0))

    def print(self, line):
        """On the console of each node. A BMC that does not read loses it."""
        for conn in list(self.connections):
            with contextlib.suppress(OSError):
                conn.send(line.encode() + b"\r\n", socket.MSG_DONTWAIT)

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._talk, args=(self.listener.accept()[0],), daemon=True).start()

    def _talk(self, conn):
        self.connections.append(conn)
        with contextlib.suppress(OSError), conn:
            while data := conn.recv(4096):
                conn.sendall(data.upper())
        self.connections.remove(conn)

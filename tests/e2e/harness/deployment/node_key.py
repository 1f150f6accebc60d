"""A node that registers its API key at a member's port, as an installer does. Needs root, for the source port."""

import errno
import hashlib
import hmac
import random
import socket
import string

GREETING = bytes.fromhex("c2d12da880d86aba")
END, NAME, NONCE, ECHO, HASH, ACCEPTED, HMAC, SEALED = 0, 1, 2, 3, 4, 5, 6, 128


class Refused(AssertionError):
    """The member has closed the connection. sealed: the sealed key that it has sent instead, or None. reset: not
    in an orderly way, at which confluent's apiclient crashes once it has sent its key."""

    def __init__(self, sealed=None, reset=False):
        super().__init__("no API key")
        self.sealed, self.reset = sealed, reset


def field(kind, data=b""):
    return bytes([kind, len(data)]) + data


def new_hash():
    """It has the form of SHA-256 crypt, but no key belongs to it."""
    text = "".join(random.choices(string.ascii_letters, k=50))
    return f"$5${text[:8]}${text[8:]}1"


class Handshake:
    """The single steps. server: (address, port). host: the netns.Host to connect from. source: the node's address."""

    def __init__(self, server, host=None, source="", timeout=30):
        family, _, _, _, address = self._call(host, lambda: socket.getaddrinfo(*server)[0])
        self.socket = self._call(host, lambda: socket.socket(family))
        self.socket.settimeout(timeout)
        self.hash = new_hash()
        try:
            self._bind(source)
            self.socket.connect(address)
        except OSError:
            self.close()
            raise

    @staticmethod
    def _call(host, function):
        return host.run(function) if host else function()

    def _bind(self, source):
        for port in random.sample(range(300, 1000), 700):
            try:
                self.socket.bind((source, port))
                return
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise
        raise OSError(errno.EADDRINUSE, "no free port below 1000")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def read(self, size):
        data = b""
        while len(data) < size:
            try:
                more = self.socket.recv(size - len(data))
            except ConnectionResetError as error:
                raise Refused(reset=True) from error
            if not more:
                raise Refused()
            data += more
        return data

    def send_name(self, name, token=None):
        assert self.read(len(GREETING)) == GREETING
        proof = field(HMAC, hmac.digest(token.encode(), self.hash.encode(), hashlib.sha256)) if token else field(END)
        self.socket.sendall(field(NAME, name.encode()) + proof)

    def read_header(self):
        """Skips empty fields, as clortho does. apiclient has left before the first one is sent."""
        while (header := self.read(2)) == field(END):
            pass
        return header

    def read_nonce(self):
        kind, size = self.read_header()
        if kind == SEALED:
            raise Refused(self.read(size << 8 | self.read(1)[0])[:-1].decode())
        assert kind == NONCE
        return self.read(size + 2)[:size]

    def send_key(self, nonce):
        self.socket.sendall(field(ECHO, nonce) + field(HASH, self.hash.encode()) + field(END))

    def read_answer(self):
        assert self.read_header() == field(ACCEPTED)
        return self.hash


def register(server, name, token=None, **kwargs):
    """Returns the hash that is the node's crypted.selfapikey now, or raises Refused."""
    with Handshake(server, **kwargs) as handshake:
        handshake.send_name(name, token)
        handshake.send_key(handshake.read_nonce())
        return handshake.read_answer()

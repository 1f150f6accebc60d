"""A server that sends back what it gets."""

import threading


def _serve(connection):
    try:
        with connection:
            while data := connection.recv(65536):
                connection.sendall(data)
    except OSError:
        pass


def _accept(listener):
    while True:
        try:
            connection, _ = listener.accept()
        except OSError:
            return
        threading.Thread(target=_serve, args=(connection,), daemon=True).start()


def echo(listener):
    """Serves until the listener is closed."""
    threading.Thread(target=_accept, args=(listener,), daemon=True).start()

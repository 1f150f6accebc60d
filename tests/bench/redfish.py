"""A BMC with as much Redfish as a firmware update needs. It reads the image slowly."""

import contextlib
import http.server
import json
import socket
import ssl
import threading
import time

from harness.confluent.following import make_certificate

ROOT = "/redfish/v1"
SYSTEM, MANAGER, TASK = f"{ROOT}/Systems/1", f"{ROOT}/Managers/1", f"{ROOT}/TaskService/Tasks/1"
CHUNK = 1 << 16

RESOURCES = {
    ROOT: {name: {"@odata.id": f"{ROOT}/{name}"} for name in ("Systems", "Managers", "UpdateService")},
    f"{ROOT}/Systems": {"Members": [{"@odata.id": SYSTEM}]},
    f"{ROOT}/Managers": {"Members": [{"@odata.id": MANAGER}]},
    # Debian 12's pyghmi updates only the BMCs of this vendor.
    SYSTEM: {"PowerState": "On", "Links": {"ManagedBy": [{"@odata.id": MANAGER}]},
             "Oem": {"Lenovo": {"FrontPanelUSB": {}}}},
    MANAGER: {"Id": "1"},
    # Confluent 4 logs in to that vendor's web interface before each update.
    "/api/login": {"access_token": "token"},
    f"{ROOT}/UpdateService": {"HttpPushUri": "/image", "HttpPushUriTargetsBusy": False},
    "/image": {"@odata.id": TASK, "TaskMonitor": TASK},
    TASK: {"TaskState": "Completed", "PercentComplete": 100, "Messages": []},
}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle(self):
        with contextlib.suppress(OSError):
            super().handle()

    def log_message(self, *_):
        pass

    def read_image(self, size):
        left = size
        while left:
            data = self.rfile.read(min(left, CHUNK))
            if not data:
                raise ConnectionError("the upload was broken off")
            left -= len(data)
            self.server.received = 1 - left / size
            time.sleep(self.server.seconds * len(data) / size)

    def do_GET(self):
        size = int(self.headers.get("Content-Length", 0))
        if self.path == "/image":
            self.read_image(size)
        else:
            self.rfile.read(size)
        resource = RESOURCES.get(self.path.rstrip("/"), {})
        body = json.dumps(resource).encode()
        self.send_response(200 if resource else 404)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_PATCH = do_GET


class SlowBmc(http.server.ThreadingHTTPServer):
    """An upload takes `seconds`. `received` is the share of the image that has arrived, from 0 to 1."""

    def __init__(self, address, folder):
        super().__init__((address, 443), Handler)
        self.seconds = self.received = 0
        make_certificate(folder)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(f"{folder}/srvcert.pem", f"{folder}/privkey.pem")
        # With a large buffer, the kernel would complete the upload of a confluent that was killed.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, CHUNK)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, daemon=True).start()

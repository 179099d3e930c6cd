# SPDX-License-Identifier: GPL-2.0-or-later
"""Servers that answer each request with a description of it, and a client for them.

As a program: _mirror.py NAME FOLDER. Ports 8080, 8081 and 8008 speak HTTP, and 6443 HTTPS with FOLDER/server.pem. If there
is a FOLDER/clients.pem, 6443 needs a client certificate. Port 5432 sends the name and then echoes. The file FOLDER/statuses
has the status of some paths as JSON, and FOLDER/delay the seconds that every path but /health waits."""

import http.client
import http.server
import json
import socket
import socketserver
import ssl
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path


class Mirror(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def answer(self):
        name, folder = sys.argv[1], Path(sys.argv[2])
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        statuses = json.loads((folder / "statuses").read_text())
        if self.path != "/health" and (folder / "delay").exists():
            time.sleep(float((folder / "delay").read_text()))
        tls = self.connection if isinstance(self.connection, ssl.SSLSocket) else None
        text = json.dumps(
            {
                "server": name,
                "port": self.server.server_address[1],
                "target": self.requestline.split()[1],
                "size": len(body),
                "headers": sorted((key.lower(), value) for key, value in self.headers.items()),
                "peer": self.client_address,
                "resumed": tls and tls.session_reused,
                "name": getattr(tls, "wanted_name", None),
                "certificate": bool(tls and tls.getpeercert()),
            }
        ).encode()
        self.send_response_only(statuses.get(self.path, statuses.get("*", 200)))
        self.send_header("Server", "mirror")
        self.send_header("Content-Length", len(text))
        if self.path.endswith("close"):
            self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else text)

    do_GET = do_HEAD = do_POST = do_PUT = do_OPTIONS = answer


class Greeter(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.sendall(sys.argv[1].encode())
        while data := self.request.recv(4096):
            self.request.sendall(data)


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128

    def handle_error(self, *_):
        """Checks reset their connections."""


def serve(folder: Path):
    servers = {
        port: Server(("0.0.0.0", port), Greeter if port == 5432 else Mirror) for port in (8080, 8081, 8008, 6443, 5432)
    }
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "server.pem")
    context.sni_callback = lambda link, name, _: setattr(link, "wanted_name", name)
    if (folder / "clients.pem").exists():
        context.load_verify_locations(folder / "clients.pem")
        context.verify_mode = ssl.CERT_REQUIRED
    servers[6443].socket = context.wrap_socket(servers[6443].socket, server_side=True, do_handshake_on_connect=False)
    for server in servers.values():
        threading.Thread(target=server.serve_forever).start()
    print("listening", flush=True)


def set_statuses(node, statuses: dict) -> None:
    (node.directory / "statuses.new").write_text(json.dumps(statuses))
    (node.directory / "statuses.new").replace(node.directory / "statuses")


def start(node, certificate: Path, name: str = "mirror"):
    from labkit.waiting import wait_for

    set_statuses(node, {})
    (node.directory / "server.pem").write_bytes(certificate.read_bytes())
    process = node.start(name, [sys.executable, "-I", __file__, node.name, node.directory])
    starts = sum(each.name == name for each in node.processes)
    wait_for(lambda: process.output().count("listening") == starts, 30, f"{node.name} listens")
    return process


@dataclass
class Answer:
    status: int
    headers: list  # pairs, with names in lower case
    text: str

    def __getitem__(self, key):
        """From the mirror's description. None: no mirror has answered."""
        return json.loads(self.text)[key] if self.text.startswith('{"server"') else None

    def header(self, name: str) -> str | None:
        return dict(self.headers).get(name)

    def seen(self, name: str) -> list[str]:
        """The values of a header that the server got."""
        return [value for key, value in self["headers"] if key == name]


def connect(node, address: str, port: int, source: str = "") -> socket.socket:
    return node.in_namespace(lambda: socket.create_connection((address, port), 20, (source, 0)))


def ask(
    link, target: str = "/", host: str = "www.example.org", headers=(), method: str = "GET", body: bytes = b"", tls=None
) -> Answer:
    """Sends one request as it is written, and closes. `tls`: True, or the client's own ssl.SSLContext."""
    if tls:
        link = (ssl._create_unverified_context() if tls is True else tls).wrap_socket(
            link, server_hostname=host.split(":")[0].rstrip(".") or None
        )
    with link:
        lines = [
            f"{method} {target} HTTP/1.1",
            f"Host: {host or 'none'}",
            *headers,
            *([f"Content-Length: {len(body)}"] if body else []),
        ]
        link.sendall("\r\n".join([*lines, "", ""]).encode() + body)
        response = http.client.HTTPResponse(link, method=method)
        response.begin()
        return Answer(
            response.status,
            [(key.lower(), value) for key, value in response.getheaders()],
            response.read().decode(errors="replace"),
        )


if __name__ == "__main__":
    serve(Path(sys.argv[2]))

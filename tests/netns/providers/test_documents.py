# SPDX-License-Identifier: GPL-2.0-or-later
"""The providers `file` and `http`, and the HTTP client of lvsd-provider."""

import json
import shutil
import ssl
import tempfile
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from labkit.etcd import Authority
from labkit.waiting import wait_for

A, B = "192.0.2.1:80", "192.0.2.2:80"
FILE_DELAY = 0.25  # seconds until a changed file is in force


def document(**jobs: list[str]) -> str:
    return json.dumps([{"targets": targets, "labels": {"job": job}} for job, targets in jobs.items()])


@pytest.fixture
def folder():
    """The worker's user can read it."""
    path = Path(tempfile.mkdtemp(prefix="lvsd-lists."))
    path.chmod(0o755)
    yield path
    shutil.rmtree(path)


class Server:
    """It answers with `status` and `body`, or with `raw` bytes and a close. `requests` has each port, path and token."""

    def __init__(self, node, body: str, certificate: tuple[Path, Path] | None = None):
        self.status, self.body, self.raw = 200, body, None
        self.closes_silently = False
        self.requests = []
        server = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self):
                server.requests.append((self.client_address[1], self.path, self.headers["Authorization"]))
                body = server.body.encode()
                head = f"HTTP/1.1 {server.status} X\r\nLocation: /elsewhere\r\nContent-Length: {len(body)}\r\n\r\n"
                self.close_connection = server.closes_silently or server.raw is not None
                self.wfile.write(server.raw or head.encode() + body)

        listener = node.in_namespace(lambda: ThreadingHTTPServer(("127.0.0.1", 8000), Handler))
        listener.handle_error = lambda *_: None  # the worker hangs up on a bad response
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            listener.socket = context.wrap_socket(listener.socket, server_side=True)
        threading.Thread(target=listener.serve_forever, daemon=True).start()


def http(url: str = "http://127.0.0.1:8000", **more) -> dict:
    return {"kind": "http", "url": url, "interval": "50ms", **more}


def test_a_file_is_followed_however_it_is_replaced(client, folder):
    for version, targets in (("one", [A]), ("two", [B])):
        (folder / version).mkdir()
        (folder / version / "lists.json").write_text(document(web=targets, mail=[A]))
    (folder / "current").symlink_to("one")
    path = folder / "current" / "lists.json"
    client.follow({"kind": "file", "path": path}, "web", "mail").wait("web", [A])

    (folder / "next").symlink_to("two")
    (folder / "next").rename(folder / "current")
    client.wait("web", [B])

    (folder / "new").write_text(document(web=[A, B], mail=[A]))
    (folder / "new").rename(path)
    client.wait("web", [A, B])
    assert client.history("mail") == [{A}]

    path.write_text(document(web=[], mail=[A]))
    client.wait("web", [])


def test_a_file_that_is_not_whole_is_no_answer(client, folder):
    path = folder / "lists.json"
    client.follow({"kind": "file", "path": path}, "*").wait("*", None, "No such file")

    for text, problem in (("", "is empty"), (document(web=[A])[:-1], "not valid JSON")):
        path.write_text(text)
        client.wait("*", None, problem)

    path.write_text("[]")
    path.chmod(0o600)
    client.wait("*", None, "Permission denied")
    path.chmod(0o644)
    client.wait("*", [])


def test_a_list_of_the_largest_size_arrives(client, folder):
    targets = [f"10.1.{n // 250}.{n % 250 + 1}:80" for n in range(50_000)]
    (folder / "lists.json").write_text(document(web=targets, mail=[A]))
    client.follow({"kind": "file", "path": folder / "lists.json"}, "*", "web")
    client.wait("*", None, "more than 50000 servers")
    client.wait("web", targets)


@pytest.mark.full
def test_a_changed_file_is_in_force_at_once(client, folder):
    path = folder / "lists.json"
    client.follow({"kind": "file", "path": path}, "web")
    for target in [A, B] * 5:
        path.write_text(document(web=[target]))
        written = time.monotonic()
        assert client.wait("web", [target])["time"] - written < FILE_DELAY


def test_a_url_is_polled_on_one_connection(node, client, tmp_path):
    server = Server(node, document(web=[A], mail=[A]))
    (tmp_path / "token").write_text("secret\n")
    provider = http("http://127.0.0.1:8000/lists?site=a", token_file=tmp_path / "token")
    client.follow(provider, "web").wait("web", [A])

    server.body = document(web=[B], mail=[A])
    client.wait("web", [B])
    client.follow(provider, "web", "mail").wait("mail", [A])
    [(_, path, token)] = set(server.requests)
    assert (path, token) == ("/lists?site=a", "Bearer secret")

    (tmp_path / "token").write_text("newer\n")
    client.follow(provider, "web", "mail")
    wait_for(lambda: server.requests[-1][2] == "Bearer newer", 20, "the new token is in use")
    assert client.history("web") == [{A}, {B}]


def test_a_server_may_close_an_idle_connection(node, client):
    server = Server(node, document(web=[A]))
    server.closes_silently = True
    client.follow(http(), "web")
    wait_for(lambda: len(server.requests) > 3, 20, "several requests")
    assert client.history("web") == [{A}]


def test_a_bad_response_is_no_answer(node, client):
    client.follow(http(), "web").wait("web", None, "cannot connect: Connection refused")
    server = Server(node, "[]")
    server.status = 302
    client.wait("web", None, "lvsd follows no redirect")
    assert {path for _, path, _ in server.requests} == {"/"}

    for raw, problem in (
        (b"SSH-2.0\r\n\r\n", "not HTTP"),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n[]", "closed the connection"),
        (b"HTTP/1.0 200 OK\r\n\r\n[]" + b" " * (33 << 20), "more than 32 MiB"),
    ):
        server.raw = raw
        client.wait("web", None, problem)

    server.raw = b"HTTP/1.0 200 OK\r\n\r\n" + document(web=[A]).encode()
    client.wait("web", [A])


def test_tls_needs_the_right_authority_and_name(node, client, tmp_path):
    authority = Authority(tmp_path / "ca")
    targets = [f"10.1.{n // 250}.{n % 250 + 1}:80" for n in range(3000)]
    server = Server(node, document(web=targets), authority.issue("lists", "/CN=x", "subjectAltName=DNS:lists.example"))
    client.hosts.write_text("127.0.0.1 lists.example other.example\n127.0.0.2 lists.example\n")

    client.follow(http("https://lists.example:8000"), "web").wait("web", None, "unable to get local issuer")
    client.follow(http("https://other.example:8000", ca_file=authority.ca), "web").wait(
        "web", None, "hostname mismatch"
    )
    assert server.requests == []
    client.follow(http("https://lists.example:8000", ca_file=authority.ca), "web").wait("web", targets)


def test_the_host_of_a_url_is_looked_up_again(node, client):
    Server(node, document(web=[A]))
    client.follow(http("http://lists.example:8000"), "web").wait("web", None, "cannot look up the host of `url`")
    client.hosts.write_text("::1 lists.example\n")
    client.wait("web", None, "cannot connect")
    client.hosts.write_text("127.0.0.1 lists.example\n")
    client.wait("web", [A])


def test_a_silent_server_delays_no_other_source(node, client):
    silent = node.in_namespace(lambda: ThreadingHTTPServer(("127.0.0.1", 8001), BaseHTTPRequestHandler))
    Server(node, document(web=[A]))
    providers = [http("http://127.0.0.1:8001", name="silent"), http(name="quick")]
    client.configure({"name": "a", "provider": "silent"}, {"name": "web", "provider": "quick"}, providers=providers)

    client.wait("web", [A])
    assert client.history("a") == []
    silent.server_close()
    client.wait("a", None, "Connection re")

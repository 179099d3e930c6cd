# SPDX-License-Identifier: GPL-2.0-or-later
"""TLS through full sockets, and how workers share new clients. The test is client and server, on the loopback of one node."""

import ctypes
import os
import random
import re
import signal
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest

from labkit.director import Director
from labkit.waiting import wait_for
from _scripted import NAT, PATIENCE
from netns.proxy.test_proxy import make_certificate, state_of

PIDFD_GETFD = 438
VERSIONS = pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=["tls12", "tls13"])


class Relay:
    """Port 443 ends TLS, and passes the bytes to `server`. Port 80 responds by itself."""

    def __init__(self, node, opened: ExitStack):
        self.node, self.opened, pem = node, opened, node.directory / "site.pem"
        node.sysctl({"net.ipv4.tcp_rmem": "4096 16384 16384", "net.ipv4.tcp_wmem": "4096 16384 16384"})
        node.run(["ip", "link", "set", "lo", "mtu", "1500"])
        pem.write_text(make_certificate(node.directory, "a.org"))
        self.server = opened.enter_context(node.in_namespace(lambda: socket.create_server(("127.0.0.1", 8000))))
        self.server.settimeout(PATIENCE)
        self.config = f"""global.workers = 2
            [virtual_service.tls]
            address = "127.0.0.1:443"
            forward = "proxy"
            certificates = ["{pem}"]
            servers = ["127.0.0.1:8000"]
            [virtual_service.web]
            address = "127.0.0.1:80"
            routes = [{{ redirect = "https" }}]
            """
        self.director = Director(node, self.config).start()
        self.wait_workers()

    def wait_workers(self) -> list[int]:
        def listening():
            shown, workers = self.node.run(["ss", "-Htlnp"]).stdout, self.director.children("lvsd-proxy")
            return [shown.count(f"pid={pid},") for pid in workers] == [2, 2] and workers

        return wait_for(listening, 60, "two workers listen")

    def connect(self, port: int, count: int = 1) -> list[socket.socket]:
        return self.node.in_namespace(
            lambda: [
                self.opened.enter_context(socket.create_connection(("127.0.0.1", port), PATIENCE)) for _ in range(count)
            ]
        )

    def tunnel(self, version) -> tuple[ssl.SSLSocket, socket.socket]:
        """The client raises an error at an end without close_notify."""
        context = ssl.create_default_context(cafile=self.node.directory / "server.pem")
        context.maximum_version = version
        context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
        client = context.wrap_socket(self.connect(443)[0], server_hostname="a.org", suppress_ragged_eofs=False)
        return self.opened.enter_context(client), self.opened.enter_context(self.server.accept()[0])

    def accepted(self, port: int) -> list[tuple[int, int]]:
        """The process and the descriptor of each client's connection."""
        shown = self.node.run(["ss", "-Htnp", "sport", str(port)]).stdout
        return [(int(pid), int(fd)) for pid, fd in re.findall(r"pid=(\d+),fd=(\d+)", shown)]


@pytest.fixture
def relay(make_cluster):
    with ExitStack() as opened:
        yield Relay(make_cluster(NAT)["d1"], opened)


def fill(link: socket.socket, data: bytes) -> int:
    """Sends until the socket is full. Returns the number of bytes."""
    sent = 0
    with suppress(BlockingIOError):
        while sent < len(data):
            sent += link.send(data[sent:], socket.MSG_DONTWAIT)
    return sent


def assert_served(clients) -> None:
    for client in clients:
        client.sendall(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        assert client.recv(1000).startswith(b"HTTP/1.1 30")


def stop(*workers: int) -> None:
    for pid in workers:
        os.kill(pid, signal.SIGSTOP)
    wait_for(lambda: {state_of(pid) for pid in workers} == {"T"}, PATIENCE, "the workers have stopped")


@VERSIONS
def test_a_slow_reader_gets_every_byte_through_a_reload_and_a_restart(relay, version):
    (client, server), data = relay.tunnel(version), random.randbytes(1_000_000)
    with ThreadPoolExecutor() as pool, client, client.makefile("rb") as reader:
        pool.submit(lambda: (server.sendall(data), server.shutdown(socket.SHUT_WR)))
        assert reader.read(100_000) == data[:100_000]
        relay.director.accept(relay.config.replace("forward =", 'tls_min_version = "1.3"\nforward ='))
        assert reader.read(100_000) == data[100_000:200_000]
        relay.director.restart()
        assert reader.read() == data[200_000:]


@VERSIONS
def test_close_notify_waits_for_room_in_the_socket(relay, version):
    """The socket must be full just when the proxy has sent all data. So the test fills it, and the client skips those bytes."""
    client, server = relay.tunnel(version)
    server.sendall(b"all")
    assert client.recv(10) == b"all"
    [(worker, number)] = relay.accepted(443)
    relay.opened.callback(os.close, process := os.pidfd_open(worker))
    with socket.socket(fileno=ctypes.CDLL(None).syscall(PIDFD_GETFD, process, number, 0)) as theirs:
        theirs.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 100_000)
        filling = fill(theirs, bytes(1_000_000))
        theirs.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)  # a late acknowledgement makes no room
        server.shutdown(socket.SHUT_WR)
        for _ in range(2):  # after these turns the worker has handled the server's end
            client.sendall(b"x")
            assert server.recv(1) == b"x"
    while filling:
        filling -= len(socket.socket.recv(client, filling))
    assert client.recv(10) == b""


def test_a_client_gets_one_ticket_and_learns_why_it_is_refused(relay):
    def messages(*options) -> str:
        return relay.node.run(
            ["openssl", "s_client", "-connect", "127.0.0.1:443", "-msg", "-ign_eof", *options], check=False
        ).stdout

    assert "fatal handshake_failure" in messages("-tls1_2", "-cipher", "AES128-SHA")
    with ThreadPoolExecutor() as pool:
        pool.submit(lambda: relay.server.accept()[0].close())
        assert messages("-tls1_3").count("NewSessionTicket") == 1


def test_a_stalled_or_dead_worker_keeps_no_client_waiting(relay):
    running, stalled = relay.wait_workers()
    stop(stalled)
    clients = relay.connect(80, 100)
    relay.director.accept(
        relay.config.replace('address = "127.0.0.1:80"', 'addresses = ["127.0.0.1:80", "127.0.0.2:80"]')
    )
    relay.director.process.send(signal.SIGSTOP)  # it would replace the worker
    try:
        assert_served(clients + relay.connect(80, 100))
        with suppress(ProcessLookupError):
            os.kill(stalled, signal.SIGKILL)
        assert_served(relay.connect(80, 100))
    finally:
        relay.director.process.send(signal.SIGCONT)
    assert running in relay.director.children("lvsd-proxy")


@pytest.mark.full  # a worker waits only 50 ms for another
@pytest.mark.parametrize("restarts", [False, True])
def test_a_burst_is_divided_evenly(relay, restarts):
    """The workers share a processor, on which the first one could take all before the second one runs."""
    if restarts:
        assert_served(relay.connect(80, 2))  # these keep the former workers alive
        relay.director.restart()
    workers = relay.wait_workers()
    wait_for(lambda: {state_of(pid) for pid in workers} == {"S"}, PATIENCE, "the workers are idle")
    stop(*workers)
    clients = relay.connect(80, 64)
    for pid in workers:
        os.sched_setaffinity(pid, {max(os.sched_getaffinity(0))})
        os.kill(pid, signal.SIGCONT)
    assert_served(clients)
    owners = [pid for pid, _ in relay.accepted(80)]
    assert all(30 <= owners.count(pid) <= 34 for pid in workers), owners

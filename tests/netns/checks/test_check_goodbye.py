# SPDX-License-Identifier: GPL-2.0-or-later
"""A check that has sent or awaited a byte ends its connection in order: every kind, with each option, however its run ends."""

import fcntl
import itertools
import re
import socket
import ssl
import termios
import threading
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import pytest

from _tls import self_signed
from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

READ, START_TLS = "read", "start TLS"
WITHOUT_TCP = {"udp", "radius", "quic", "icmp", "script", "file"}


@dataclass
class Protocol:
    kind: str
    script: list  # The server takes these steps: READ, START_TLS, or bytes to send.
    goodbye: bytes = b""
    keys: str = ""


def mysql_packet(number: int, body: bytes) -> bytes:
    return len(body).to_bytes(3, "little") + bytes([number]) + body


HTTP1 = [READ, b"HTTP/1.1 200 OK\r\n\r\n"]
HTTP2 = [READ, bytes.fromhex("000000 04 00 00000000" "000001 01 05 00000001 88")]
GOAWAY = bytes.fromhex("000008 07 00 00000000 00000000 00000000")
SMTP = [b"220 mx\r\n", READ, b"250 STARTTLS\r\n"]
MYSQL_GREETING = (
    b"\x0a8.0.0\0\1\0\0\0saltsalt\0\x01\x82\x21\2\0\x08\0\x15" + bytes(10) + b"saltsaltsalt\0mysql_native_password\0"
)
WITH_OPTIONAL_TLS = [
    Protocol("grpc", HTTP2, GOAWAY),
    Protocol("redis", [READ, b"+PONG\r\n"], b"QUIT\r\n"),
    Protocol("redis", [READ, b"-LOADING\r\n"], b"QUIT\r\n"),
    Protocol("memcached", [READ, b"VERSION 1\r\n"], b"quit\r\n"),
    Protocol("ldap", [READ, bytes.fromhex("300c 020101 6107 0a0100 0400 0400")], b"\x42\0"),
    Protocol("mqtt", [READ, b"\x20\2\0\0"], b"\xe0\0"),
    Protocol("imap", [b"* OK\r\n"], b"LOGOUT\r\n"),
    Protocol("pop3", [b"+OK\r\n"], b"QUIT\r\n"),
    Protocol("rtsp", [READ, b"RTSP/1.0 200 OK\r\n\r\n"]),
]
PROTOCOLS = [
    Protocol("tcp", [b"hello\n"]),
    Protocol("tcp", [b"hello\n"], keys='expect = "hello",'),
    Protocol("tcp", [READ, b"hello\n"], keys='send = "hello",'),
    Protocol("agent", [b"up\n"]),
    Protocol("dns", [READ, b"\0\x0c" + bytes(12)], keys='name = "example.org", protocol = "tcp",'),
    Protocol("sip", [READ, b"no SIP\r\n\r\n"], keys='protocol = "tcp",'),
    Protocol("stun", [READ, bytes(20)], keys='protocol = "tcp",'),
    Protocol("ssh", [b"SSH-2.0-test\r\n", READ, bytes(8)]),
    Protocol("ftp", [b"220 hello\r\n"], b"QUIT\r\n"),
    Protocol("smtp", SMTP, b"QUIT\r\n"),
    Protocol("smtp", [b"554 no service\r\n"], b"QUIT\r\n"),
    Protocol(
        "smtp",
        [*SMTP, READ, b"220 go\r\n", START_TLS, READ, b"250 mx\r\n"],
        b"QUIT\r\n",
        "starttls = true, verify = false,",
    ),
    Protocol("http", HTTP1),
    Protocol("http", HTTP2, GOAWAY, 'http = "2",'),
    Protocol("https", [START_TLS, *HTTP1], keys="verify = false,"),
    Protocol("https", [START_TLS, *HTTP2], GOAWAY, 'http = "2", verify = false,'),
    Protocol("tls", [START_TLS], keys="verify = false,"),
    Protocol("tls", [START_TLS], keys="verify = false, min_days = 1000,"),
    Protocol("postgres", [READ, b"R\0\0\0\x08\0\0\0\0Z\0\0\0\5I"], keys="tls = false,"),
    Protocol("mysql", [mysql_packet(0, MYSQL_GREETING), READ, mysql_packet(2, b"\0\0\0\2\0\0\0")], keys="tls = false,"),
    *WITH_OPTIONAL_TLS,
    *(
        Protocol(each.kind, [START_TLS, *each.script], each.goodbye, "tls = true, verify = false,")
        for each in WITH_OPTIONAL_TLS
    ),
]


class Server:
    """Follows a script on each connection, and records how the client ends it."""

    def __init__(self, node, context, protocol: Protocol, header: str):
        self.context = context
        self.protocol = protocol
        self.header = header
        self.listener = node.in_namespace(lambda: socket.create_server(("127.0.0.1", 0)))
        self.scripts_done = 0
        self.ends = []  # Each connection adds "in order", or its fault.
        threading.Thread(target=self.accept, daemon=True).start()

    def service(self, timeout: str) -> str:
        port = self.listener.getsockname()[1]
        return (
            f'[virtual_service.s{port}]\naddress = "198.51.100.1:{port}"\nforward = "nat"\nservers = ["127.0.0.1:{port}"]\n'
            f'check = {{ kind = "{self.protocol.kind}", {self.protocol.keys} proxy_protocol = "{self.header}", '
            f'interval = "24h", timeout = "{timeout}" }}\n'
        )

    def accept(self) -> None:
        with self.listener, suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=[self.listener.accept()[0]], daemon=True).start()

    def serve(self, connection) -> None:
        with connection:
            try:
                self.skip_header(connection)
                self.talk(connection.dup())
                self.send_after_fin(connection)
                self.ends.append("in order")
            except (OSError, AssertionError) as fault:
                self.ends.append(repr(fault))

    def skip_header(self, connection) -> None:
        if self.header == "v2":
            connection.recv(16, socket.MSG_WAITALL)
        if self.header == "v1":
            connection.makefile("rb", buffering=0).readline()

    def talk(self, stream) -> None:
        """With TLS, an end without close_notify raises an error."""
        for step in self.protocol.script:
            if step is START_TLS:
                stream = self.context.wrap_socket(stream, server_side=True, suppress_ragged_eofs=False)
            elif step is READ:
                stream.recv(4096)
            else:
                stream.sendall(step)
        self.scripts_done += 1

        with stream:
            rest = b"".join(iter(lambda: stream.recv(4096), b""))
        assert rest.endswith(self.protocol.goodbye), "no goodbye"

    @staticmethod
    def send_after_fin(connection) -> None:
        """A client that has only closed its socket answers these bytes with a reset."""
        assert connection.recv(1) == b""
        connection.sendall(b"late")

        def is_acknowledged():
            return fcntl.ioctl(connection, termios.TIOCOUTQ, bytes(4)) == bytes(4)

        wait_for(
            lambda: is_acknowledged() or connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR),
            20,
            "the client reacts",
        )
        assert is_acknowledged(), "a reset for late data"


@pytest.fixture
def node(make_cluster):
    return make_cluster(topology.dr(directors=1, servers=0))["d1"]


@pytest.fixture
def start_servers(node):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
    context.load_cert_chain(self_signed(node.directory / "server.pem", "IP:127.0.0.1"))
    context.set_alpn_protocols(["h2", "http/1.1"])
    servers = []

    def start(protocols) -> list[Server]:
        for protocol, header in itertools.product(protocols, ("off", "v1", "v2")):
            only_connects = (protocol.kind, protocol.keys, header) == ("tcp", "", "off")
            if not only_connects:
                servers.append(Server(node, context, protocol, header))
        return servers

    yield start
    for server in servers:
        server.listener.shutdown(socket.SHUT_RDWR)


def config(servers, timeout: str = "1h") -> str:
    return "[global]\nmax_removed_percent = 100\n" + "".join(server.service(timeout) for server in servers)


def assert_orderly_ends(servers) -> None:
    def all_have_ended():
        assert [server.protocol for server in servers if not server.ends] == []
        return True

    wait_for(all_have_ended, 30, "a connection of each check has ended")
    faults = [
        f"{server.protocol.kind} {server.protocol.keys} {server.header}: {server.ends}"
        for server in servers
        if set(server.ends) != {"in order"}
    ]
    assert not faults, f"{len(faults)} of {len(servers)}:\n" + "\n".join(faults)


def with_scripts(change) -> list[Protocol]:
    return [Protocol(each.kind, change(each.script), keys=each.keys) for each in PROTOCOLS]


def test_every_kind_has_a_row():
    keys = (Path(__file__).parents[2] / "stable/keys.txt").read_text()
    assert set(re.findall(r"a check\((\w+)\)", keys)) == {each.kind for each in PROTOCOLS} | WITHOUT_TCP


@pytest.mark.parametrize(
    "protocols",
    [
        pytest.param(PROTOCOLS, id="answers"),
        pytest.param(with_scripts(lambda script: [*script, b"more\r\n" * 20_000]), id="says more"),
        pytest.param(with_scripts(lambda script: [*script[:-1], b"something else\r\n" * 4]), id="answers wrongly"),
        pytest.param(with_scripts(lambda script: script[:-1]), id="stalls"),
    ],
)
def test_after_a_verdict_or_a_removal(node, start_servers, protocols):
    servers = start_servers(protocols)
    director = Director(node, config(servers)).start()
    wait_for(
        lambda: all(server.ends or (server.scripts_done and not server.protocol.goodbye) for server in servers),
        30,
        "each server has finished its script",
    )

    director.accept(config([]))
    assert_orderly_ends(servers)


def test_after_a_timeout(node, start_servers):
    # An SQL check waits for a slow server beyond its timeout.
    servers = start_servers(each for each in with_scripts(lambda _: []) if each.kind not in ("mysql", "postgres"))
    Director(node, config(servers, "200ms")).start()
    assert_orderly_ends(servers)


def test_after_the_trial_runs_of_a_plan(node, start_servers):
    servers = start_servers(with_scripts(lambda _: []))
    director = Director(node, "").start()
    wait_for(director.status, 20, "lvsd answers")

    director.config.write_text(config(servers, "3s"))  # there is only one run, and a busy host connects late
    node.run(["lvsctl", "--socket", director.socket, "plan"], check=False)
    assert_orderly_ends(servers)


def test_the_idle_connection_of_watch(node, start_servers):
    servers = start_servers([Protocol("tcp", [b"hello\n"], keys='expect = "hello", watch = true,')])
    director = Director(node, config(servers)).start()
    wait_for(lambda: all(server.scripts_done == 2 for server in servers), 20, "the idle connections are open")

    director.accept(config([]))
    wait_for(lambda: all(len(server.ends) == 2 for server in servers), 20, "they have ended")
    assert_orderly_ends(servers)


@pytest.mark.full
def test_when_lvsd_stops(node, start_servers):
    """The servers have only 0.3 s for their last bytes."""
    servers = start_servers([Protocol("https", [START_TLS, READ], keys="verify = false,")])
    director = Director(node, config(servers)).start()
    wait_for(lambda: all(server.scripts_done for server in servers), 20, "the runs are under way")

    assert director.stop() == 0
    assert_orderly_ends(servers)

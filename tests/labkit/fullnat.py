# SPDX-License-Identifier: GPL-2.0-or-later
"""Full NAT in our module, without lvsd. No host has a route through a director, and the directors do not forward.

    d1  d2  c1  s1 --lan-- r1 --far-- c2  s2
"""

import ipaddress
import json
import random
import socket
import struct
import threading
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from kmod.vm import nl

from .late import receive
from .topology import CLIENT, DIRECTOR, SERVER, Link, Node, Topology

TCP, UDP = socket.IPPROTO_TCP, socket.IPPROTO_UDP
NEW_SERVICE, NEW_DEST, SET_DEST, GET_DEST, FLUSH = 1, 5, 6, 8, 17
SOURCES, PROXY, NO_PORT, IDLE_TIMEOUT = 32, 33, 34, 35
PERSISTENT, ONE_PACKET, LATE = 1, 4, 0x08000000
VIP = {4: "10.77.0.100", 6: "2001:db8:77::100"}
PLAIN, WITH_HEADER, CLOSED = 8000, 8001, 8002  # ports of the servers
GREETING = 320  # bytes


def _link(network: int, number: int) -> Link:
    return Link(
        "lan" if network == 77 else "far", (f"10.{network}.0.{number}/24", f"2001:db8:{network}::{number:x}/64")
    )


def _host(name: str, role: str, network: int, number: int) -> Node:
    return Node(
        name,
        role,
        (_link(network, number),),
        routes=(f"default via 10.{network}.0.1", f"-6 default via 2001:db8:{network}::1"),
        sysctls={"net.ipv4.ip_forward": 0, "net.ipv4.conf.all.rp_filter": 1},
    )


LAYOUT = Topology(
    ("lan", "far"),
    (
        _host("d1", DIRECTOR, 77, 2),
        _host("d2", DIRECTOR, 77, 3),
        _host("s1", SERVER, 77, 11),
        _host("s2", SERVER, 78, 12),
        _host("c1", CLIENT, 77, 201),
        _host("c2", CLIENT, 78, 202),
        Node(
            "r1",
            "router",
            (_link(77, 1), _link(78, 1)),
            sysctls={"net.ipv4.ip_forward": 1, "net.ipv6.conf.all.forwarding": 1},
        ),
    ),
)


def packed(address: str) -> bytes:
    return ipaddress.ip_address(address).packed


def service_key(address: str, port: int, protocol: int = TCP, mark: int = 0) -> list:
    where = (
        [(5, struct.pack("=I", mark))]
        if mark
        else [(2, struct.pack("=H", protocol)), (3, packed(address)), (4, struct.pack("!H", port))]
    )
    return [(1, struct.pack("=H", nl.family(address))), *where]


def server_nest(address: str, port: int, sources=(), proxy: int = 0, method: int = 0, idle_timeout: int = 0) -> list:
    numbers = [(kind, struct.pack("=I", value)) for kind, value in ((3, method), (4, 1), (5, 0), (6, 0))]
    return [
        (1, packed(address)),
        (2, struct.pack("!H", port)),
        *numbers,
        *[(SOURCES, b"".join(map(packed, sources)))] * bool(sources),
        *[(PROXY, struct.pack("=I", proxy))] * bool(proxy),
        *[(IDLE_TIMEOUT, struct.pack("=I", idle_timeout))] * bool(idle_timeout),
    ]


class Connection(NamedTuple):
    """A line of /proc/net/ip_vs_conn_fullnat."""

    protocol: str
    client: tuple[str, int]
    virtual: tuple[str, int]
    server: tuple[str, int]
    source: tuple[str, int]
    state: str


class Table:
    """The IPVS table of a director."""

    def __init__(self, node):
        self.node = node
        self.ipvs, self.ours = node.in_namespace(lambda: (nl.Generic("IPVS"), nl.Generic("LVSD_IPVS")))

    def close(self) -> None:
        assert self.ipvs.ask(FLUSH)[0] == 0
        self.ipvs.close()
        self.ours.close()

    def add(
        self,
        address: str,
        port: int,
        servers,
        protocol: int = TCP,
        mark: int = 0,
        flags: int = 0,
        scheduler: str = "rr",
        sources=None,
        **server_settings,
    ) -> list:
        """Adds a service, and returns its key. `servers` are (address, port). The source is `address` unless `sources` names others."""
        key = service_key(address, port, protocol, mark)
        settings = [
            (6, scheduler.encode() + b"\0"),
            (7, struct.pack("=II", flags, 2**32 - 1)),
            (8, struct.pack("=I", 300)),
            (9, struct.pack("=I", 128 if ":" in address else 2**32 - 1)),
        ]
        assert self.ipvs.ask(NEW_SERVICE, [(1, key + settings)])[0] == 0
        for server in servers:
            assert (
                self.set(
                    key, server_nest(*server, [address] if sources is None else sources, **server_settings), NEW_DEST
                )
                == 0
            )
        return key

    def set(self, key: list, nest: list, command: int = SET_DEST) -> int:
        """Returns the errno."""
        return self.ipvs.ask(command, [(1, key), (2, nest)])[0]

    def servers(self, key: list) -> list[dict[int, bytes]]:
        """The attributes of each server, the newest first."""
        return [
            dict(nl.parse(dict(nl.parse(body[4:]))[2])) for _, body in self.ipvs.ask(GET_DEST, [(1, key)], nl.DUMP)[1]
        ]

    def fast(self) -> int:
        """The packets that have taken the fast path."""
        get_fast, packets = 8, 27
        return sum(
            struct.unpack("=I", dict(nl.parse(body[4:]))[packets])[0]
            for _, body in self.ours.ask(get_fast, flags=nl.DUMP)[1]
        )

    def connections(self) -> list[Connection]:
        def end(address: str, port: str) -> tuple[str, int]:
            return str(ipaddress.ip_address(address if ":" in address else int(address, 16))), int(port, 16)

        heading, *lines = self.node.in_namespace(
            Path("/proc/thread-self/net/ip_vs_conn_fullnat").read_text
        ).splitlines()
        assert heading.split() == "Pro FromIP FPrt ToIP TPrt DestIP DPrt SourceIP SPrt State".split()
        return [
            Connection(row[0], *(end(*row[at : at + 2]) for at in (1, 3, 5, 7)), row[9])
            for row in map(str.split, lines)
        ]

    def connection_of(self, session: socket.socket) -> Connection | None:
        ends = session.getsockname()[:2], session.getpeername()[:2]
        return next((each for each in self.connections() if (each.client, each.virtual) == ends), None)


class Greeting(NamedTuple):
    name: str
    address: str  # the client, as the server sees it
    port: int
    header: str  # the PROXY header, in hexadecimal


def _read_header(session: socket.socket) -> bytes:
    """Like real servers, this wants the whole header in the first segment."""
    data = session.recv(200, socket.MSG_PEEK)
    return session.recv(data.index(b"\n") + 1 if data.startswith(b"PROXY") else 16 + int.from_bytes(data[14:16], "big"))


class Echo:
    """A server for TCP and UDP that sends its Greeting first, and then returns all bytes. A session that begins with "bye" ends."""

    def __init__(self, node):
        self.name, self.sockets = node.name, []
        for port in (PLAIN, WITH_HEADER):
            self._start(
                self._accept,
                node.in_namespace(
                    lambda: socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)
                ),
            )
        for version in (4, 6):
            self._start(self._answer, open_socket(node, version, UDP, (node.address(version), PLAIN)))

    def _start(self, serve, one: socket.socket) -> None:
        one.settimeout(None)
        self.sockets.append(one)
        threading.Thread(target=serve, args=(one,), daemon=True).start()

    def _greeting(self, peer, header: bytes = b"") -> bytes:
        return json.dumps([self.name, peer[0].removeprefix("::ffff:"), peer[1], header.hex()]).ljust(GREETING).encode()

    def _accept(self, listener: socket.socket) -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=listener.accept(), daemon=True).start()

    def _serve(self, session: socket.socket, peer) -> None:
        with session, suppress(OSError):
            session.sendall(
                self._greeting(peer, _read_header(session) if session.getsockname()[1] == WITH_HEADER else b"")
            )
            while (data := session.recv(65536)) not in (b"", b"bye"):
                session.sendall(data)

    def _answer(self, one: socket.socket) -> None:
        with suppress(OSError, TypeError):
            while True:
                data, peer = one.recvfrom(65536)
                one.sendto(self._greeting(peer) + data, peer)

    def close(self) -> None:
        for one in self.sockets:
            with suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)
            one.close()


def open_socket(node, version: int = 4, protocol: int = TCP, bound=None) -> socket.socket:
    one = node.in_namespace(
        lambda: socket.socket(
            socket.AF_INET if version == 4 else socket.AF_INET6,
            socket.SOCK_STREAM if protocol == TCP else socket.SOCK_DGRAM,
        )
    )
    one.settimeout(30)
    if bound:
        one.bind(bound)
    return one


def connect(node, address: str, port: int, protocol: int = TCP, bound=None) -> socket.socket:
    session = open_socket(node, 6 if ":" in address else 4, protocol, bound)
    try:
        session.connect((address, port))
    except OSError:
        session.close()
        raise
    return session


def greeting_of(session: socket.socket, datagram: bytes = b"hello") -> Greeting:
    if session.type == socket.SOCK_STREAM:
        return Greeting(*json.loads(receive(session, GREETING)))
    session.send(datagram)
    answer = session.recv(65536)
    assert answer[GREETING:] == datagram
    return Greeting(*json.loads(answer[:GREETING]))


def ask(node, address: str, port: int, protocol: int = TCP) -> Greeting:
    with connect(node, address, port, protocol) as session:
        return greeting_of(session)


def carries(session: socket.socket, size: int) -> bool:
    """Do so many bytes come back as they were sent? A TCP session must have had its greeting."""
    data = random.randbytes(size)
    if session.type == socket.SOCK_DGRAM:
        return bool(greeting_of(session, data))
    sender = threading.Thread(target=session.sendall, args=(data,))
    sender.start()
    back = receive(session, size)
    sender.join()
    return back == data


def header_of(session: socket.socket, version: int) -> str:
    """The PROXY header that the server of this client must get, in hexadecimal."""
    (client, cport), (virtual, vport) = session.getsockname()[:2], session.getpeername()[:2]
    is_six = ":" in client
    if version == 1:
        return f"PROXY TCP{6 if is_six else 4} {client} {virtual} {cport} {vport}\r\n".encode().hex()
    body = packed(client) + packed(virtual) + struct.pack("!HH", cport, vport)
    return (b"\r\n\r\n\0\r\nQUIT\n\x21" + struct.pack("!BH", 0x21 if is_six else 0x11, len(body)) + body).hex()


def hold_addresses(node, verb: str = "add") -> None:
    node.run(
        [
            "sh",
            "-ec",
            f"ip address {verb} {VIP[4]}/32 dev eth0; ip address {verb} {VIP[6]}/128 dev eth0 nodad preferred_lft 0",
        ]
    )


@contextmanager
def few_ports(count: int):
    """The pools that the module makes meanwhile have so many ports."""
    parameter = Path("/sys/module/ip_vs/parameters/source_ports")
    usual = parameter.read_text()
    parameter.write_text(str(count))
    try:
        yield
    finally:
        parameter.write_text(usual)


@contextmanager
def late_worker(node, server: tuple[str, int]):
    """A worker of late binding that chooses this server for everybody."""
    join, verdict_command, question_attribute, verdict_attribute = 14, 16, 56, 58
    worker, done = node.in_namespace(lambda: nl.Generic("LVSD_IPVS")), threading.Event()

    def serve() -> None:
        while not done.is_set():
            with suppress(OSError):
                question = dict(nl.parse(next(nl.split(worker.socket.recv(65536)))[3][4:]))[question_attribute]
                verdict = question[:48] + struct.pack("!16sHH", packed(server[0]), server[1], 0)
                body = struct.pack("=BBH", verdict_command, 1, 0) + nl.attributes([(verdict_attribute, verdict)])
                worker.socket.send(nl.message(worker.family, nl.REQUEST, 0, body))

    assert worker.ask(join)[0] == 0
    worker.socket.settimeout(0.2)
    thread = threading.Thread(target=serve)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
        worker.close()


@contextmanager
def rules(node, hook: str, text: str):
    """Yields a function that lists them."""
    node.run(["nft", f"table inet full {{ chain it {{ type filter hook {hook} priority 0; {text}; }}; }}"])
    try:
        yield lambda: node.run(["nft", "list table inet full"]).stdout
    finally:
        node.run(["nft", "delete table inet full"])


class Site:
    """d1 has the virtual addresses. The servers and the directors run an Echo."""

    def __init__(self, cluster):
        self.cluster = cluster
        hold_addresses(cluster["d1"])
        self.echoes = [Echo(cluster[name]) for name in ("s1", "s2", "d1", "d2")]
        self.d1, self.d2 = Table(cluster["d1"]), Table(cluster["d2"])
        self.ports = iter(range(100, 1000))

    def __getitem__(self, name: str):
        return self.cluster[name]

    def close(self) -> None:
        for one in (*self.echoes, self.d1, self.d2):
            one.close()

    def service(self, version: int, *servers: str, port: int = 0, on_both: bool = False, **settings) -> tuple[str, int]:
        """Adds a service on a new port, and returns its address and port. A server is a node's name, or "NAME:PORT"."""
        usual = WITH_HEADER if settings.get("proxy") else PLAIN
        ends = [
            (self[name].address(version), int(own or usual))
            for name, _, own in (server.partition(":") for server in servers)
        ]
        where = VIP[version], port or next(self.ports)
        for table in (self.d1, self.d2)[: 1 + on_both]:
            table.add(*where, ends, **settings)
        return where

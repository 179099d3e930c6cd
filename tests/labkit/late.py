# SPDX-License-Identifier: GPL-2.0-or-later
"""A site with late binding: lvsd, servers that echo, and clients that use a socket or single packets."""

import re
import socket
import threading
from contextlib import suppress

from . import topology
from .director import Director
from .paths import TESTS
from .waiting import wait_for

NAT = topology.nat(directors=2, servers=2)
HELLOS = {
    path.stem: [bytes.fromhex(line) for line in path.read_text().split()]
    for path in sorted((TESTS / "unit/proxy/hello").glob("*.hex"))
}
CLOSED, DROPPED, OWN = 444, 445, 446  # ports: nobody listens; a firewall drops packets; a server on the director
WITH_NAT = 'late_binding = "on"\nforward = "nat"'


def hello(name: str) -> bytes:
    """The first message of curl for NAME.example.org, in two segments. NAME has three letters."""
    return b"".join(HELLOS["curl-8.14"]).replace(b"www.example.org", f"{name}.example.org".encode())


def end(address: str, port: int) -> str:
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def config(tls4: str = WITH_NAT, priority: int = 150) -> str:
    """`tls4` has the keys that choose the method of the service with that name."""

    def service(version: int, vip: str) -> str:
        s1, s2, own = (NAT.named(name).address(version) for name in ("s1", "s2", "d1"))
        routes = {
            "www": [end(s1, 443)],
            "two": [end(s2, 443)],
            "own": [end(own, OWN)],
            "lop": [end("127.0.0.1" if version == 4 else "::1", OWN)],
            "ref": [end(s1, CLOSED), end(s2, 443)],
            "off": [end(s1, DROPPED), end(s2, 443)],
        }
        listed = ", ".join(f'{{ sni = "{name}.example.org", servers = {servers} }}' for name, servers in routes.items())
        return f'[virtual_service.tls{version}]\naddress = "{end(vip, 443)}"\nroutes = [{listed}]\n'

    s1, s2 = (end(NAT.named(name).address(), 443) for name in ("s1", "s2"))
    return f"""{service(6, NAT.vip6)}{WITH_NAT}
[virtual_router.web]
interface = "eth0"
vrid = 51
priority = {priority}
advert_interval = "500ms"
addresses = ["{NAT.vip}/24", "{NAT.vip6}/64", "{NAT.gateway}/24 dev eth1", "{NAT.gateway6}/64 dev eth1"]
[virtual_service.web]
address = "{NAT.vip}:80"
{WITH_NAT}
access_log = "text"
routes = [{{ servers = ["{s1}"] }}, {{ path = "/two/", servers = ["{s2}"] }}, {{ path = "/old", redirect = "https" }}]
{service(4, NAT.vip)}{tls4}
"""


class Echo:
    """After the first bytes it says its name, and the address and port of the client. Then it returns all bytes."""

    def __init__(self, node, port: int):
        self.name = node.name
        self.listener = node.in_namespace(
            lambda: socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)
        )
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=self.listener.accept(), daemon=True).start()

    def _serve(self, session, peer) -> None:
        with session, suppress(OSError):
            session.sendall(
                f"{self.name} {peer[0].removeprefix('::ffff:')} {peer[1]}".ljust(40).encode() + session.recv(65536)
            )
            while data := session.recv(65536):
                session.sendall(data)

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


def receive(session, size: int) -> bytes:
    out = bytearray()
    while len(out) < size and (data := session.recv(size - len(out))):
        out += data
    return bytes(out)


def greeting(data: bytes, port: int) -> list[str]:
    """The name and the address in the greeting of an Echo. "proxied" follows if the server does not see the client's `port`."""
    *words, seen = data[:40].decode().split()
    return words if int(seen) == port else [*words, "proxied"]


class Site:
    def __init__(self, cluster):
        self.cluster, self.client, self.node = cluster, cluster["c1"], cluster["d1"]
        self.servers = [Echo(cluster["s1"], 443), Echo(cluster["s2"], 443), Echo(self.node, OWN)]
        self.director = Director(self.node, config()).start()
        self.director.wait_routers("master", 60)
        for version in (4, 6):
            wait_for(lambda: self.ask("www", version) == self.bound("s1", version), 60, "a connection is bound")

    def close(self) -> None:
        for server in self.servers:
            server.close()

    def bound(self, server: str, version: int = 4) -> list[str]:
        """The greeting of that server, if the module has bound the connection."""
        return [server, self.client.address(version)]

    def proxied(self, server: str, version: int = 4) -> list[str]:
        """The greeting of that server, if lvsd-proxy has connected from the client's address."""
        return [*self.bound(server, version), "proxied"]

    def connect(self, version: int = 4, port: int = 443, source: int = 0) -> socket.socket:
        session = self.client.in_namespace(lambda: socket.socket(socket.AF_INET if version == 4 else socket.AF_INET6))
        session.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        session.settimeout(60)
        session.bind(("", source))
        session.connect((NAT.vip if version == 4 else NAT.vip6, port))
        return session

    def greet(self, session, first: bytes) -> list[str]:
        """Returns the greeting, after the first bytes have come back unchanged."""
        session.sendall(first)
        answer = receive(session, 40 + len(first))
        assert answer[40:] == first, f"{len(answer)} bytes: {answer[:60]}\n{self.director.log()[-3000:]}"
        return greeting(answer, session.getsockname()[1])

    def ask(self, name: str, version: int = 4) -> list[str]:
        with self.connect(version) as session:
            return self.greet(session, hello(name))


def slab_bytes(name: str) -> int:
    """Memory of the objects in use of the kernel's caches whose names match."""
    with open("/proc/slabinfo") as caches:
        return sum(int(row[1]) * int(row[3]) for row in map(str.split, caches) if re.fullmatch(name, row[0]))

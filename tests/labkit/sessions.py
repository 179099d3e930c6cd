# SPDX-License-Identifier: GPL-2.0-or-later
"""TCP connections that stay open, and a stand-in for a database server."""

import select
import socket
import threading
import time
from contextlib import suppress


def echo(listener: socket.socket) -> None:
    """Answers each message with the same, until the listener is closed."""

    def session(peer):
        with peer:
            while data := peer.recv(100):
                peer.sendall(data)

    def accept():
        while True:
            try:
                threading.Thread(target=session, args=(listener.accept()[0],), daemon=True).start()
            except OSError:
                return

    threading.Thread(target=accept, daemon=True).start()


def says(session: socket.socket, text: bytes) -> bool:
    session.sendall(text)
    return session.recv(100) == text


class StandIn:
    """Greets with the name of its node on each port, and then echoes. The agent on port 8008 answers 200 for the paths in
    `passes`, and 503 for others."""

    def __init__(self, node, ports: tuple, passes: set):
        self.name, self.passes = node.name, set(passes)
        self.sessions = set()  # the open ones
        self.writes = []  # when data arrived
        self._listeners = []
        for port, serve in (*((port, self._talk) for port in ports), (8008, self._answer)):
            self._listeners.append(
                node.in_namespace(
                    lambda: socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True, backlog=512)
                )
            )
            threading.Thread(target=self._accept, args=(self._listeners[-1], serve), daemon=True).start()

    def close(self) -> None:
        """A thread that still waited on a socket would keep its namespace."""
        for each in (*self._listeners, *self.sessions):
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()

    def _accept(self, listener, serve) -> None:
        def run(peer):
            with peer:
                try:
                    serve(peer)
                except OSError:
                    pass
                self.sessions.discard(peer)

        while True:
            try:
                threading.Thread(target=run, args=(listener.accept()[0],), daemon=True).start()
            except OSError:
                return

    def _talk(self, peer) -> None:
        self.sessions.add(peer)
        peer.sendall(self.name.encode())
        while data := peer.recv(100):
            self.writes.append(time.monotonic())
            peer.sendall(data)

    def _answer(self, peer) -> None:
        path = b"".join(peer.recv(1000).split()[1:2]).decode()
        peer.sendall(b"HTTP/1.1 %d Role\r\nContent-Length: 0\r\n\r\n" % (200 if path in self.passes else 503))


def greeted(client, address: str, port: int) -> tuple[str, socket.socket]:
    """A new session, and the name of its server."""
    session = client.in_namespace(lambda: socket.create_connection((address, port), timeout=30))
    return session.recv(100).decode(), session


def is_closed(session: socket.socket) -> bool:
    """Whether the other end has closed or reset it. Sends nothing."""
    poll = select.poll()
    poll.register(session, select.POLLRDHUP)
    return bool(poll.poll(0))

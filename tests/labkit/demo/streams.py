# SPDX-License-Identifier: GPL-2.0-or-later
"""Connections that last: downloads at a steady pace, and database sessions that write once a second. One thread serves the
clients and the servers of the downloads."""

import itertools
import selectors
import socket
import threading
import time
from dataclasses import dataclass

PORT = 81
DATABASE_PORT = 6379
EACH = 5  # downloads, and sessions
TICK_S = 0.25
PIECE = bytes(range(256)) * 4  # a download gets this in each tick
PATIENCE_S = 20.0  # without a byte; then the connection counts as broken
PROBE_S = 2  # TCP keepalive of the clients; without it a download never learns that its proxy has gone


@dataclass(eq=False)
class Stream:
    """The client's end."""

    socket: socket.socket
    port: int
    key: bytes  # the counter that a session increments in Redis; a download has none
    moved: float  # when the last byte came
    received: int = 0  # bytes of a download, replies of a session
    asked: int = 0
    broken: str = ""


class Streams:
    """`servers` get a server for downloads on PORT. With `database_port` = PORT it also stands in for Redis."""

    def __init__(self, client, servers, vip: str, database_port: int = PORT):
        self.client, self.vip, self.database_port = client, vip, database_port
        self.selector = selectors.DefaultSelector()
        self.sent: dict[socket.socket, int] = {}  # the servers' ends of downloads, and their bytes
        self.counters: dict[bytes, int] = {}  # the stand-in keeps them
        self.longest_pause_s = 0.0  # between two pieces of a download
        self.streams: list[Stream] = []  # also the broken ones
        for server in servers:
            self._watch(server.in_namespace(lambda: socket.create_server(("0.0.0.0", PORT), backlog=64)), self._accept)
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()
        self.replenish()

    def replenish(self) -> None:
        """Opens connections until EACH of both kinds work."""
        for is_session in (False, True):
            for _ in range(EACH - sum(bool(stream.key) == is_session for stream in self._working())):
                self.client.in_namespace(lambda: self._connect(is_session))

    def open_pair(self) -> None:
        """Opens one more connection of each kind."""
        for is_session in (False, True):
            self.client.in_namespace(lambda: self._connect(is_session))

    def broken(self) -> list[Stream]:
        return [stream for stream in self.streams if stream.broken]

    def ports(self) -> set[int]:
        """The client's ports of the connections that work."""
        return {stream.port for stream in self._working()}

    def are_decided(self, since: float) -> bool:
        """Every connection has carried data after this time, or is broken."""
        return all(stream.moved > since for stream in self._working())

    def stop(self) -> None:
        self._stopped.set()
        self._thread.join()
        for key in list(self.selector.get_map().values()):
            key.fileobj.close()

    def _working(self) -> list[Stream]:
        return [stream for stream in self.streams if not stream.broken]

    def _watch(self, one: socket.socket, on_input) -> None:
        one.setblocking(False)
        self.selector.register(one, selectors.EVENT_READ, on_input)

    def _drop(self, one: socket.socket) -> None:
        self.sent.pop(one, None)
        self.selector.unregister(one)
        one.close()

    def _run(self) -> None:
        for tick in itertools.count():
            end = time.time() + TICK_S
            self._send_pieces()
            self._ask(tick % int(1 / TICK_S) == 0)
            while (left := end - time.time()) > 0:
                for key, _ in self.selector.select(left):
                    key.data(key.fileobj)
            if self._stopped.is_set():
                return

    # --- the servers

    def _accept(self, listener: socket.socket) -> None:
        self._watch(listener.accept()[0], self._serve)

    def _serve(self, one: socket.socket) -> None:
        try:
            request = one.recv(100)
            if request == b"d":
                self.sent[one] = 0
            elif request:
                self.counters[request] = self.counters.get(request, 0) + 1
                one.send(b":%d\r\n" % self.counters[request])
            else:
                self._drop(one)
        except OSError:
            self._drop(one)

    def _send_pieces(self) -> None:
        for one, sent in list(self.sent.items()):
            try:
                self.sent[one] += one.send(PIECE[sent % len(PIECE) :])
            except OSError:
                self._drop(one)

    # --- the client

    def _connect(self, is_session: bool) -> None:
        one = socket.create_connection((self.vip, self.database_port if is_session else PORT), timeout=10)
        one.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in ((socket.TCP_KEEPIDLE, PROBE_S), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, 100)):
            one.setsockopt(socket.IPPROTO_TCP, option, value)
        stream = Stream(one, one.getsockname()[1], b"counter%d" % len(self.streams) if is_session else b"", time.time())
        self._watch(one, lambda _: self._receive(stream))
        if not is_session:
            one.send(b"d")
        self.streams.append(stream)

    def _break(self, stream: Stream, why: str) -> None:
        stream.broken = why
        self._drop(stream.socket)

    def _ask(self, is_second: bool) -> None:
        for stream in self._working():
            try:
                if time.time() - stream.moved > PATIENCE_S:
                    raise TimeoutError(f"silent for {PATIENCE_S:g} s")
                if is_second and stream.key and stream.asked == stream.received:
                    stream.asked += 1
                    stream.socket.send(b"INCR %s\r\n" % stream.key)
            except OSError as error:
                self._break(stream, str(error))

    def _receive(self, stream: Stream) -> None:
        expected = b":%d\r\n" % stream.asked if stream.key else PIECE[stream.received % len(PIECE) :]
        try:
            data = stream.socket.recv(len(expected))
        except OSError as error:
            return self._break(stream, str(error))
        if not data or not expected.startswith(data):
            return self._break(stream, "wrong bytes" if data else "closed by the other end")
        now = time.time()
        if not stream.key:
            self.longest_pause_s = max(self.longest_pause_s, now - stream.moved)
        stream.received += 1 if stream.key else len(data)
        stream.moved = now
        return None

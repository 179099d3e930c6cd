# SPDX-License-Identifier: GPL-2.0-or-later
"""Connections that last: downloads at a steady pace, and sessions with a byte a second. One thread serves both ends."""

import selectors
import socket
import threading
import time
from dataclasses import dataclass

PORT = 81
EACH = 10  # downloads, and sessions
DOWNLOAD_S, TICK_S = 60.0, 0.25
PIECE = bytes(range(256)) * 4  # a download gets this in each tick
PIECES = int(DOWNLOAD_S / TICK_S)
PATIENCE_S = 20.0  # without a byte that is due; then the connection counts as broken


@dataclass(eq=False)
class Stream:
    """The client's end."""

    socket: socket.socket
    is_download: bool
    due: float | None  # when the next byte should come; None: the client has not asked
    received: int = 0
    broken: str = ""


class Streams:
    def __init__(self, client, servers, vip: str):
        self.selector = selectors.DefaultSelector()
        self.sending: dict[socket.socket, int] = {}  # the servers' ends of downloads, and the pieces they have sent
        self.longest_pause_s = 0.0  # by which a byte was late
        for server in servers:
            self._watch(server.in_namespace(lambda: socket.create_server(("0.0.0.0", PORT), backlog=64)), self._accept)
        self.streams = client.in_namespace(lambda: [self._connect(vip, number < EACH) for number in range(2 * EACH)])
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def broken(self) -> int:
        return sum(bool(stream.broken) for stream in self.streams)

    def have_ended(self) -> bool:
        """Every download is complete or broken."""
        return all(stream.broken or stream.received == PIECES * len(PIECE) for stream in self.streams if stream.is_download)

    def stop(self) -> None:
        self._stopped.set()
        self._thread.join()
        for key in list(self.selector.get_map().values()):
            key.fileobj.close()

    def _watch(self, one: socket.socket, on_input) -> None:
        one.setblocking(False)
        self.selector.register(one, selectors.EVENT_READ, on_input)

    def _drop(self, one: socket.socket) -> None:
        self.sending.pop(one, None)
        self.selector.unregister(one)
        one.close()

    def _run(self) -> None:
        for tick in range(1 << 30):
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
                self.sending[one] = 0
            elif not request or not one.send(request):
                self._drop(one)
        except OSError:
            self._drop(one)

    def _send_pieces(self) -> None:
        for one, sent in list(self.sending.items()):
            try:
                self.sending[one] += sent < PIECES and one.send(PIECE) == len(PIECE)
            except OSError:
                self._drop(one)

    # --- the client

    def _connect(self, vip: str, is_download: bool) -> Stream:
        stream = Stream(socket.create_connection((vip, PORT), timeout=10), is_download, None)
        if is_download:
            stream.socket.send(b"d")
        self._watch(stream.socket, lambda _: self._receive(stream))
        return stream

    def _break(self, stream: Stream, why: str) -> None:
        stream.broken = why
        self._drop(stream.socket)

    def _ask(self, is_second: bool) -> None:
        for stream in (stream for stream in self.streams if not stream.broken):
            try:
                if stream.due is not None and time.time() - stream.due > PATIENCE_S:
                    raise TimeoutError(f"silent for {PATIENCE_S:g} s")
                if is_second and not stream.is_download and stream.due is None:
                    stream.due = time.time()
                    stream.socket.send(b"s")
            except OSError as error:
                self._break(stream, str(error))

    def _receive(self, stream: Stream) -> None:
        try:
            data = stream.socket.recv(len(PIECE) - stream.received % len(PIECE))
        except OSError as error:
            return self._break(stream, str(error))
        if not data or not (PIECE[stream.received % len(PIECE):] if stream.is_download else b"s").startswith(data):
            return self._break(stream, "wrong bytes" if data else "closed by the other end")
        now = time.time()
        self.longest_pause_s = max(self.longest_pause_s, now - (stream.due or now))
        stream.received += len(data)
        stream.due = now + TICK_S if stream.is_download and stream.received < PIECES * len(PIECE) else None
        return None

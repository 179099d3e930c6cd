# SPDX-License-Identifier: GPL-2.0-or-later
"""Random TCP and UDP flows to one server, in which every message is the mark of its flow.

A client's TCP would discard a foreign segment unseen. So a rule on each client also counts the packets with another client's mark.
"""

import random
import sched
import selectors
import socket
import struct
import time
from collections import Counter
from contextlib import ExitStack, suppress

from labkit.fullnat import TCP, UDP, open_socket, rules

MARK = struct.Struct("!BId")  # the client's number, the flow's number, and when the flow began
AT_ONCE = 400  # sockets of clients
LATEST_ANSWER = 4  # seconds after a UDP flow began
TCP_REPAIR = 19


class MarkedFlows(ExitStack):
    """`services` maps TCP and UDP to an address and port that lead to `port` of `server`."""

    def __init__(self, clients, server, port: int, services: dict, seed: int):
        super().__init__()
        self.clients, self.services, self.dice = clients, services, random.Random(seed)
        self.begun, self.served = 0, Counter()  # flows; those that got an answer, by protocol
        self.foreign: list[str] = []
        self.timers, self.selector = sched.scheduler(), self.enter_context(selectors.DefaultSelector())
        self.callback(lambda: [self._close(key.fileobj) for key in list(self.selector.get_map().values())])
        self.open = 0
        ports = ", ".join(str(where[1]) for where in services.values())
        self.counters = [
            self.enter_context(
                rules(node, "input", f"meta l4proto {{ tcp, udp }} th sport {{ {ports} }} @ih,0,8 != {number} counter")
            )
            for number, node in enumerate(clients)
        ]
        listener, datagrams = (open_socket(server, 4, protocol, ("", port)) for protocol in (TCP, UDP))
        listener.listen(1024)
        self._watch(listener, self._accept)
        self._watch(datagrams, self._answer)

    def leaks(self) -> list[str]:
        return self.foreign + [text for listed in self.counters if "packets 0 " not in (text := listed())]

    def run(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if self.open < AT_ONCE:
                self._begin_some()
            self.timers.run(blocking=False)
            for key, _ in self.selector.select(0.01):
                try:
                    key.data(key.fileobj)
                except BlockingIOError:
                    pass
                except OSError:
                    self._close(key.fileobj)

    def _watch(self, one: socket.socket, handler, events: int = selectors.EVENT_READ) -> None:
        one.setblocking(False)
        self.selector.register(one, events, handler)

    def _close(self, one: socket.socket) -> None:
        if one.fileno() >= 0:
            self.selector.unregister(one)
            one.close()

    def _later(self, longest: float, action, *arguments) -> None:
        """Most delays are short."""

        def act() -> None:
            with suppress(OSError):
                action(*arguments)

        self.timers.enter(longest * self.dice.random() ** 3, 0, act)

    def _receive(self, one: socket.socket, mark: bytes) -> None:
        data = one.recv(100 * MARK.size)
        if not data:
            raise ConnectionAbortedError
        if data.replace(mark, b""):
            self.foreign.append(f"{one} of {MARK.unpack(mark)} got {MARK.unpack_from(data.replace(mark, b''))}")

    # The clients

    def _begin_some(self) -> None:
        number, kinds = self.dice.randrange(len(self.clients)), self.dice.choices(
            (socket.SOCK_STREAM, socket.SOCK_DGRAM), k=10
        )
        for one in self.clients[number].in_namespace(lambda: [socket.socket(type=kind) for kind in kinds]):
            self._begin(one, MARK.pack(number, self.begun, time.monotonic()))

    def _begin(self, one: socket.socket, mark: bytes) -> None:
        protocol, is_served = TCP if one.type == socket.SOCK_STREAM else UDP, False

        def on_connected(_) -> None:
            self.selector.modify(one, selectors.EVENT_READ, on_answer)
            one.send(mark)
            if self.dice.random() < 0.2:
                self._later(3, one.send, mark)

        def on_answer(_) -> None:
            nonlocal is_served
            self._receive(one, mark)
            self.served[protocol] += not is_served
            is_served = True

        self.begun += 1
        self.open += 1
        self._watch(one, on_connected, selectors.EVENT_WRITE)
        with suppress(OSError):
            one.bind(("", 1024 + self.begun % 30_000))  # a port that came back soon would get its own late answers
            one.connect(self.services[protocol])
        self.timers.enter(0.3, 0, self._later, (4, self._end, one))

    def _end(self, one: socket.socket) -> None:
        """A TCP client closes, resets or vanishes."""
        self.open -= 1
        with suppress(OSError):
            one.setsockopt(
                *self.dice.choice(
                    [
                        (socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 0, 0)),
                        (socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)),
                        (TCP, TCP_REPAIR, 1),
                    ]
                )
            )
        self._close(one)

    # The server

    def _accept(self, listener: socket.socket) -> None:
        while True:
            session = listener.accept()[0]
            self._watch(session, self._serve)
            self.timers.enter(0.3, 0, self._later, (10, self._close, session))

    def _serve(self, session: socket.socket) -> None:
        if not (mark := session.recv(MARK.size)):
            raise ConnectionAbortedError
        self.selector.modify(session, selectors.EVENT_READ, lambda _: self._receive(session, mark))
        session.send(mark)
        self._later(8, session.send, mark)

    def _answer(self, one: socket.socket) -> None:
        def send(mark: bytes, source) -> None:
            if time.monotonic() - MARK.unpack(mark)[2] < LATEST_ANSWER:
                one.sendto(mark, source)

        while True:
            self._later(LATEST_ANSWER, send, *one.recvfrom(MARK.size))

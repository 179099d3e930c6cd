# SPDX-License-Identifier: GPL-2.0-or-later
"""The clients. Each is a thread that sends a request, waits for the response, and pauses. Only UDP asks again."""

import collections
import concurrent.futures
import contextlib
import random
import re
import socket
import ssl
import threading
import time
import uuid

import h2.connection
import h2.events

from ..cluster import enter_namespace
from .database import LIST
from .site import HOST, PORTS
from .verdict import DATABASE, Failure

PATIENCE_S = 60  # for one response; a failover takes site.TTL_S, and TCP doubles its pauses
UDP_TRIES, UDP_WAIT_S = 15, 2  # as a resolver, from a new port each time
REQUEST = f"GET / HTTP/1.1\r\nHost: {HOST}\r\n\r\n".encode()
ORIGIN = (":scheme", "https"), (":authority", HOST)


class BadResponse(Exception):
    pass


def receive(connection: socket.socket) -> bytes:
    if data := connection.recv(16384):
        return data
    raise BadResponse("the connection was closed")


def server_in(status: bytes, body: bytes) -> str:
    if status != b"200" or not re.fullmatch(rb"s\d\n", body):
        raise BadResponse(f"status {status.decode()}: {body[:40]!r}")
    return body.decode().strip()


class Http1:
    """A connection, like the classes below. ask() returns the name of the server, or raises an error. `write` names its last write."""

    is_open, write = True, ""

    def __init__(self, address, tls: ssl.SSLContext | None):
        self.socket = socket.socket()
        self.socket.settimeout(PATIENCE_S)
        try:
            self.socket.connect(address)
        except OSError as error:
            with self.socket:
                error.port = self.socket.getsockname()[1]
            raise
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=HOST)

    def ask(self) -> str:
        self.socket.sendall(REQUEST)
        response = b""
        while not response.partition(b"\r\n\r\n")[2].endswith(b"\n"):
            response += receive(self.socket)
        return server_in(response[9:12], response.partition(b"\r\n\r\n")[2])


class Http2(Http1):
    def __init__(self, address, tls):
        super().__init__(address, tls)
        self.codec = h2.connection.H2Connection()
        self.codec.initiate_connection()
        self.received = b""

    def ask(self) -> str:
        """Returns nothing if a GOAWAY says that the proxy has not taken the request (RFC 9113, 8.7)."""
        stream, status, body = self.codec.get_next_available_stream_id(), b"", b""
        self._send(stream)
        while True:
            self.socket.sendall(self.codec.data_to_send())
            frame = self._next_frame()
            if frame[3] == 7:  # GOAWAY. After one the library takes no more frames, not even those of open streams
                self.is_open = False
                if int.from_bytes(frame[9:13], "big") < stream:
                    return ""
                continue
            for event in self.codec.receive_data(frame):
                if isinstance(event, h2.events.ResponseReceived):
                    status = dict(event.headers)[b":status"]
                elif isinstance(event, h2.events.DataReceived):
                    body += event.data
                    self.codec.acknowledge_received_data(event.flow_controlled_length, stream)
                elif isinstance(event, (h2.events.StreamEnded, h2.events.StreamReset)):
                    return server_in(status, body)

    def _send(self, stream: int) -> None:
        self.codec.send_headers(stream, [(":method", "GET"), *ORIGIN, (":path", "/")], end_stream=True)

    def _next_frame(self) -> bytes:
        while len(self.received) < (size := 9 + int.from_bytes(self.received[:3], "big")):
            self.received += receive(self.socket)
        frame, self.received = self.received[:size], self.received[size:]
        return frame


class Post(Http2):
    def _send(self, stream: int) -> None:
        self.write = uuid.uuid4().hex
        self.codec.send_headers(
            stream, [(":method", "POST"), *ORIGIN, (":path", f"/?write={self.write}"), ("content-length", "32")]
        )
        self.codec.send_data(stream, self.write.encode(), end_stream=True)


class Redis(Http1):
    def ask(self) -> str:
        self.write = uuid.uuid4().hex
        self.socket.sendall(f"RPUSH {LIST} {self.write}\r\n".encode())
        if not (reply := receive(self.socket)).startswith(b":"):
            raise BadResponse(reply[:40].decode())
        return DATABASE


class Udp:
    is_open, write = True, ""

    def __init__(self, address, _tls):
        self.address, self.socket = address, socket.socket(type=socket.SOCK_DGRAM)

    def ask(self) -> str:
        question = random.randbytes(16)
        for _ in range(UDP_TRIES):
            self.socket.settimeout(UDP_WAIT_S)
            with contextlib.suppress(TimeoutError):
                self.socket.sendto(question, self.address)
                if self.socket.recvfrom(100) == (question, self.address):
                    return "a server"
            self.socket.close()
            self.socket = socket.socket(type=socket.SOCK_DGRAM)
        raise TimeoutError


class Traffic:
    """Runs between start() and stop(). `answered` counts responses by kind of traffic."""

    def __init__(self, node, vip: str, authority):
        self.node, self.vip = node, vip
        self.tls = {kind: ssl.create_default_context(cafile=authority) for kind in ("HTTPS", "HTTP/2")}
        self.tls["HTTP/2"].set_alpn_protocols(["h2"])
        self.tls["POST"] = self.tls["HTTP/2"]
        self.acknowledged = {"POST": [], "Redis": []}  # the writes
        self.answered, self.failures = collections.Counter(), []
        self.sessions, self.oldest_session_s, self.slowest_s = 0, 0.0, 0.0
        self._stopped, self._threads, self._lock = threading.Event(), [], threading.Lock()

    def start(self) -> None:
        """A client has a kind, a connection, the seconds for which it uses one, and a pause between requests."""
        clients = [("UDP", Udp, 0, 0.5), ("HTTPS", Http1, 0, 1), ("HTTP/2", Http2, 60, 0.5), ("POST", Post, 60, 1)] * 2
        clients += [("Redis", Redis, 0, 0.5), ("Redis", Redis, float("inf"), 0.5)]
        for kind in ("NAT", "full NAT", "DR"):
            clients += [(kind, Http1, 0, 0.5)] * 2 + [(kind, Http1, 60, 2)] * 3 + [(kind, Http1, float("inf"), 2)] * 3
        self._stopped.clear()
        self._threads = [threading.Thread(target=self._client, args=client, daemon=True) for client in clients]
        for thread in self._threads:
            thread.start()

    def stop(self) -> None:
        self._stopped.set()
        for thread in self._threads:
            thread.join()

    def served_certificate(self) -> int:
        """The serial number."""
        with self.node.in_namespace(lambda: Http1((self.vip, PORTS["HTTPS"]), self.tls["HTTPS"])).socket as connection:
            return int(connection.getpeercert()["serialNumber"], 16)

    def burst(self, clients: int) -> collections.Counter:
        """So many ask the slow service at once. Counts their statuses, or the names of their errors."""

        def status(_) -> str:
            try:
                with Http1((self.vip, PORTS["slow"]), None).socket as connection:
                    connection.sendall(REQUEST)
                    return receive(connection)[9:12].decode()
            except (OSError, BadResponse) as error:
                return type(error).__name__

        with concurrent.futures.ThreadPoolExecutor(
            clients, initializer=enter_namespace, initargs=(self.node.namespace,)
        ) as pool:
            return collections.Counter(pool.map(status, range(clients)))

    def _client(self, kind: str, connection_type, life_s: float, pause_s: float) -> None:
        enter_namespace(self.node.namespace)
        while not self._stopped.wait(pause_s * random.uniform(0.5, 1.5)):
            self._use_one_connection(kind, connection_type, life_s * random.uniform(0.2, 1), pause_s)

    def _use_one_connection(self, kind: str, connection_type, life_s: float, pause_s: float) -> None:
        connected = sent = time.monotonic()
        is_session, server = life_s > 0 and kind not in self.tls, ""
        try:
            connection = connection_type((self.vip, PORTS[kind]), self.tls.get(kind))
            try:
                while answerer := connection.ask():
                    self._count(
                        kind, is_session and not server, time.monotonic() - sent, sent - connected if is_session else 0
                    )
                    if connection.write:
                        self.acknowledged[kind].append(connection.write)
                    server = answerer if is_session else ""
                    if not connection.is_open or time.monotonic() > connected + life_s or self._stopped.wait(pause_s):
                        break
                    sent = time.monotonic()
            finally:
                connection.socket.close()
        except Exception as error:  # the library of HTTP/2 has errors of its own
            text = str(error) if type(error) in (BadResponse, OSError) else type(error).__name__
            self.failures.append(
                Failure(kind, connected, sent, time.monotonic(), text, server, getattr(error, "port", 0))
            )

    def _count(self, kind: str, is_new_session: bool, took_s: float, age_s: float) -> None:
        with self._lock:
            self.answered[kind] += 1
            self.sessions += is_new_session
            self.slowest_s, self.oldest_session_s = max(self.slowest_s, took_s), max(self.oldest_session_s, age_s)

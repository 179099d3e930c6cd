# SPDX-License-Identifier: GPL-2.0-or-later
"""Clients and servers around lvsd-proxy that do only what a test says, step by step. The test plays both sides:

    service = site.service()
    exchange = service.client("http2").request("GET")
    service.server.next().answer()
    assert exchange.result().status == 200
"""

import functools
import itertools
import os
import queue
import re
import select
import socket
import ssl
import sys
import threading
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import h2.config
import h2.connection
import h2.events
import pytest
from h2.settings import SettingCodes, Settings

from labkit import topology
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.priority import on_processor
from labkit.waiting import wait_for
from _tls import self_signed

NAT = topology.nat(directors=1, servers=1, clients=1)
FRONT, BACK = NAT.named("d1").address(), NAT.named("s1").address()
PATIENCE = 20  # seconds


def soon(condition, what: str):
    return wait_for(condition, PATIENCE, what, 0.002)


def chunk(data: bytes) -> bytes:
    return b"%x\r\n%s\r\n" % (len(data), data)


class Message:
    """A request or a response that was received. The names of fields are in lower case."""

    def __init__(self):
        self.line, self.fields, self.trailers, self.body = [], {}, {}, bytearray()

    @property
    def status(self) -> int | None:
        return int(self.line[1]) if self.line else None


class Http1:
    """One end of a connection. Every call blocks."""

    def __init__(self, link: socket.socket):
        link.settimeout(PATIENCE)
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.link, self.file, self.send = link, link.makefile("rb"), link.sendall

    def close(self) -> None:
        """If bytes are unread, the kernel resets the connection."""
        self.file.close()
        self.link.close()

    def is_closed(self) -> bool:
        """Waits for the next byte or the end."""
        try:
            return self.file.peek(1) == b""
        except ConnectionResetError:
            return True

    def _line(self) -> str:
        line = self.file.readline()
        assert line.endswith(b"\r\n"), (
            f"a line ends without CR LF: {line[-100:]}" if line else "the connection is closed"
        )
        return line[:-2].decode("latin-1")

    def _fields(self) -> dict:
        fields = {}
        for line in iter(self._line, ""):
            name, value = line.split(":", 1)
            fields[name.lower()] = ", ".join([*filter(None, [fields.get(name.lower())]), value.strip()])
        return fields

    def read_head(self) -> Message:
        message = Message()
        message.line, message.fields = self._line().split(" "), self._fields()
        return message

    def read_body(self, message: Message) -> Message:
        if "transfer-encoding" in message.fields:
            assert "content-length" not in message.fields
            while size := int(self._line(), 16):
                message.body += self.file.read(size)
                assert self._line() == ""
            message.trailers = self._fields()
        elif "content-length" in message.fields:
            message.body += self.file.read(int(message.fields["content-length"]))
        elif message.line[0].startswith("HTTP/") and message.status not in (204, 304):
            message.body += self.file.read()
        return message

    def result(self) -> Message:
        return self.read_body(self.read_head())

    def _write(self, line: str, fields: dict, body: bytes) -> None:
        self.send(
            "".join([line, "\r\n", *(f"{name}: {value}\r\n" for name, value in fields.items()), "\r\n"]).encode() + body
        )

    def request(self, method="GET", path="/", fields=None, body=b"", is_whole=True) -> "Http1":
        length = {"content-length": len(body)} if body and is_whole else {}
        self._write(f"{method} {path} HTTP/1.1", {"host": "a", **length, **(fields or {})}, body)
        return self

    def respond(self, status=200, fields=None, body=b"ok") -> None:
        self._write(f"HTTP/1.1 {status} Status", {"content-length": len(body), **(fields or {})}, body)

    def answer(self, *response, **named) -> Message:
        """Reads a request, responds, and returns the request."""
        request = self.result()
        self.respond(*response, **named)
        return request


class Stream(Message):
    """A stream of HTTP/2, with the message that has arrived on it so far."""

    def __init__(self, connection: "Http2", number: int):
        super().__init__()
        self.connection, self.number = connection, number
        self.interim = []  # the fields of each response with status 1xx
        self.is_reading = connection.is_reading  # whether it opens its window
        self.has_ended, self.reset_code = False, None
        self.ended_in = self.reset_in = None  # numbers of reads; with TLS a read is one record
        self.unsent, self.ending = memoryview(b""), None

    def result(self) -> "Stream":
        soon(
            lambda: self.has_ended or self.reset_code is not None or self.connection.has_ended,
            f"stream {self.number} ends",
        )
        with self.connection.lock:
            assert self.has_ended or self.reset_code is not None, f"the connection has ended: {self.connection.error!r}"
            return self

    def send_head(self, fields: dict, is_last=False) -> None:
        with self.connection.sending() as state:
            state.send_headers(self.number, [(name, str(value)) for name, value in fields.items()], end_stream=is_last)

    def send(self, data: bytes, is_last=True, trailers=None) -> None:
        """Does not block: the data leave as the windows allow."""
        with self.connection.sending():
            self.unsent = memoryview(bytes(self.unsent) + data if self.unsent else data)
            self.ending = (trailers or {}) if is_last else None

    def reset(self, code: int) -> None:
        with self.connection.sending() as state:
            state.reset_stream(self.number, code)
            self.unsent, self.ending = memoryview(b""), None

    def respond(self, status=200, fields=None, body=b"ok", trailers=None) -> None:
        self.send_head({":status": status, **(fields or {})})
        self.send(body, trailers=trailers)

    def answer(self, *response, **named) -> "Stream":
        self.result().respond(*response, **named)
        return self


class _State(h2.connection.H2Connection):
    has_goaway = False

    def _receive_goaway_frame(self, _frame):
        """python-h2 would take no more frames, though the streams before a GOAWAY go on."""
        self.has_goaway = True
        return [], []


class Http2:
    """One end of a connection. A thread receives for it. A server puts each new stream into `arrived`."""

    def __init__(
        self, link: socket.socket, arrived: queue.Queue | None = None, window: int = 65535, is_reading: bool = True
    ):
        self.link, self.arrived, self.is_reading = link, arrived, is_reading
        self.lock, self.streams, self.output = threading.RLock(), {}, bytearray()
        self.reads, self.sent, self.has_ended, self.error = 0, 0, False, None
        self.is_paused = False  # it does not read its socket
        self.state = _State(h2.config.H2Configuration(client_side=arrived is None, header_encoding="latin-1"))
        self.state.local_settings = Settings(
            arrived is None, {SettingCodes.INITIAL_WINDOW_SIZE: window, SettingCodes.MAX_CONCURRENT_STREAMS: 1000}
        )
        self.state.encoder.encode = functools.partial(
            self.state.encoder.encode, huffman=False
        )  # Huffman codes are slow in Python
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        link.setblocking(False)
        with self.sending() as state:
            state.initiate_connection()
            state.increment_flow_control_window(1 << 30)
        threading.Thread(target=self._run, daemon=True).start()

    def close(self) -> None:
        with self.lock:
            self.has_ended = True
            with suppress(OSError):
                self.link.shutdown(socket.SHUT_RDWR)
            self.link.close()

    def is_closed(self) -> bool:
        return soon(lambda: self.has_ended, "the connection ends")

    def request(self, method="GET", path="/", fields=None, body=b"", is_whole=True) -> Stream:
        with self.lock:
            number = self.state.get_next_available_stream_id()
            stream = self.streams[number] = Stream(self, number)
            length = {"content-length": len(body)} if body and is_whole else {}
            stream.send_head(
                {":method": method, ":scheme": "http", ":authority": "a", ":path": path, **length, **(fields or {})},
                is_whole and not body,
            )
            if body:
                stream.send(body, is_whole)
            return stream

    @contextmanager
    def sending(self):
        with self.lock:
            yield self.state
            for stream in self.streams.values():
                if stream.reset_code is None:
                    self._send_data(stream)
            self.output += self.state.data_to_send()
            with suppress(BlockingIOError, ssl.SSLWantWriteError, ConnectionError):
                while self.output:
                    del self.output[: self.link.send(self.output[:65536])]

    def _send_data(self, stream: Stream) -> None:
        while (
            stream.unsent
            and (size := min(len(stream.unsent), 16384, self.state.local_flow_control_window(stream.number))) > 0
        ):
            is_last = size == len(stream.unsent) and stream.ending == {}
            self.state.send_data(stream.number, bytes(stream.unsent[:size]), end_stream=is_last)
            stream.unsent, stream.ending = stream.unsent[size:], None if is_last else stream.ending
            self.sent += size
        if not stream.unsent and stream.ending is not None:
            if stream.ending:
                self.state.send_headers(stream.number, list(stream.ending.items()), end_stream=True)
            else:
                self.state.end_stream(stream.number)
            stream.ending = None

    def _run(self) -> None:
        try:
            while not self.has_ended:
                watched = select.poll()
                watched.register(
                    self.link, (0 if self.is_paused else select.POLLIN) | (select.POLLOUT if self.output else 0)
                )
                watched.poll(50)
                with self.sending(), suppress(BlockingIOError, ssl.SSLWantReadError):
                    if not self.is_paused:
                        self._receive()
        except Exception as error:  # Stream.result() reports it
            self.error, self.has_ended = error, True

    def _receive(self) -> None:
        data = self.link.recv(1 << 18)
        self.reads += 1
        self.has_ended |= not data
        for event in self.state.receive_data(data):
            if isinstance(event, h2.events.RequestReceived):
                self.streams[event.stream_id] = Stream(self, event.stream_id)
            if stream := self.streams.get(getattr(event, "stream_id", 0)):
                self._apply(event, stream)

    def _apply(self, event, stream: Stream) -> None:
        fields = dict(getattr(event, "headers", ()))
        match event:
            case h2.events.RequestReceived():
                stream.line, stream.fields = [fields[":method"], fields[":path"]], fields
                self.arrived.put(stream)
            case h2.events.InformationalResponseReceived():
                stream.interim.append(fields)
            case h2.events.ResponseReceived():
                stream.line, stream.fields = ["HTTP/2", fields[":status"]], fields
            case h2.events.TrailersReceived():
                stream.trailers = fields
            case h2.events.DataReceived():
                stream.body += event.data
                if stream.is_reading:
                    self.state.acknowledge_received_data(event.flow_controlled_length, stream.number)
            case h2.events.StreamEnded():
                stream.has_ended, stream.ended_in = True, self.reads
            case h2.events.StreamReset():
                stream.reset_code, stream.reset_in = event.error_code, self.reads


class Server:
    def __init__(self, node, port: int, version: str):
        self.address, self.version = f"{BACK}:{port}", version
        self.listener = node.in_namespace(lambda: socket.create_server((BACK, port), backlog=1000))
        self.listener.setblocking(False)
        self.connections = []  # all that it has accepted
        self.arrived = queue.Queue()
        self.is_reading = True  # for new connections of HTTP/2

    def close(self) -> None:
        for each in (self.listener, *self.connections):
            each.close()

    def waiting(self) -> Http1 | Stream | None:
        """A connection of HTTP/1 with unread bytes, or a new stream."""
        with suppress(BlockingIOError):
            while True:
                link = self.listener.accept()[0]
                self.connections.append(
                    Http1(link) if self.version == "http1" else Http2(link, self.arrived, is_reading=self.is_reading)
                )
        if self.version == "http2":
            return None if self.arrived.empty() else self.arrived.get()
        watched, by_number = select.poll(), {
            each.link.fileno(): each for each in self.connections if each.link.fileno() >= 0
        }
        for number in by_number:
            watched.register(number, select.POLLIN)
        for number, _ in watched.poll(0):
            with suppress(ConnectionError):
                if by_number[number].link.recv(1, socket.MSG_PEEK):
                    return by_number[number]
        return None

    def next(self) -> Http1 | Stream:
        return soon(self.waiting, "a request reaches the server")


class Service:
    def __init__(self, site: "Site", port: int, is_tls: bool):
        self.site, self.port, self.is_tls = site, port, is_tls
        self.name, self.url = f"s{port}", f"http{'s' if is_tls else ''}://{FRONT}:{port}"
        self.server = None

    def connect(self, port: int = 0) -> socket.socket:
        return self.site.cluster["c1"].in_namespace(
            lambda: socket.create_connection((FRONT, port or self.port), PATIENCE)
        )

    def client(self, version: str = "http1", port: int = 0, **options) -> Http1 | Http2:
        link = self.connect(port)
        if self.is_tls:
            context = ssl.create_default_context(cafile=self.site.certificate)
            context.set_alpn_protocols(["h2" if version == "http2" else "http/1.1"])
            link = context.wrap_socket(link, server_hostname=FRONT)
        made = Http1(link) if version == "http1" else Http2(link, **options)
        self.site.opened.callback(made.close)
        return made

    def get(self, client: Http1 | Http2) -> Http1 | Stream:
        """One ordinary exchange. Returns the server's end of it."""
        exchange, served = client.request(path="/ordinary"), self.server.next()
        assert served.answer().line[:2] == ["GET", "/ordinary"]
        response = exchange.result()
        assert (response.status, response.body) == (200, b"ok")
        return served


class Site:
    """One lvsd for many tests. It has one worker, so that all clients share the idle server connections."""

    def __init__(self, cluster: Cluster):
        self.cluster, self.opened, self.ports, self.tables = cluster, ExitStack(), itertools.count(10000, 2), {}
        self.certificate = self_signed(cluster.directory / "site.pem", f"IP:{FRONT}")
        with on_processor(os.getpid()):
            self.director = Director(cluster["d1"], "").start()
        wait_for(self.director.status, 60, "lvsd answers")

    def configure(self, name: str, keys: str) -> None:
        tables = self.tables | {name: f"[virtual_service.{name}]\n{keys}\n"}
        self.director.accept("global.max_removed_percent = 100\n" + "".join(tables.values()))
        self.tables = tables

    def service(
        self, server: str = "http1", route: str = "", keys: str = "", routes: str = "", is_tls: bool = False
    ) -> Service:
        """Adds a service. Without `routes` it gets a scripted server, and `route` has more keys of its route."""
        service = Service(self, next(self.ports), is_tls)
        if not routes:
            service.server = Server(self.cluster["s1"], service.port, server)
            self.opened.callback(service.server.close)
            parts = [
                f'servers = ["{service.server.address}"]',
                route,
                'server_protocol = "http2"' if server == "http2" else "",
            ]
            routes = f'{{ {", ".join(filter(None, parts))} }}'
        certificates = f'certificates = ["{self.certificate}"]' if is_tls else ""
        self.configure(service.name, f'address = "{FRONT}:{service.port}"\nroutes = [{routes}]\n{certificates}\n{keys}')
        soon(service.connect, "the service listens").close()
        return service

    def worker_bytes(self) -> int:
        texts = [Path(f"/proc/{pid}/status").read_text() for pid in self.director.children("lvsd-proxy")]
        assert texts
        return 1024 * sum(int(re.search(r"RssAnon:\s*(\d+)", text)[1]) for text in texts)


@contextmanager
def running_site():
    with Cluster(NAT) as cluster:
        site = Site(cluster)
        with site.opened:
            yield site


@contextmanager
def one_test(site: Site):
    """Closes the sockets of the test, and puts its part of lvsd's log into the report. The next reload removes its services."""
    start, tables = len(site.director.log()), site.tables
    with site.opened:
        yield site
    site.tables = tables
    sys.stderr.write(site.director.log()[start:])


@pytest.fixture(scope="module")
def shared_site():
    with running_site() as made:
        yield made


@pytest.fixture
def site(shared_site):
    with one_test(shared_site):
        yield shared_site

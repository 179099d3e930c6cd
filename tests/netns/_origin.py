# SPDX-License-Identifier: GPL-2.0-or-later
"""Servers behind lvsd-proxy: `_origin.py http|login|grpc|websocket NAME`.
Clients: `_origin.py call ADDRESS [CERTIFICATE]` speaks gRPC, and so does `outcomes`. `_origin.py crowd HOST COUNT TEXT` stays connected."""

import asyncio
import http.server
import json
import queue
import resource
import signal
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path


class Mirror(http.server.BaseHTTPRequestHandler):
    """Answers with what it got. /slow/SECONDS takes that long. /drop gets no answer."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    busy = set()
    dropped = 0

    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path == "/drop":
            Mirror.dropped += 1
            self.close_connection = True
            return
        self.busy.add(self)
        at_once = len(self.busy)
        if self.path.startswith("/slow/"):
            time.sleep(float(self.path.split("/")[2]))
        self.busy.remove(self)
        body = (
            json.dumps(
                {
                    "name": sys.argv[2],
                    "peer": self.client_address[0],
                    "at_once": at_once,
                    "dropped": self.dropped,
                    **self.headers,
                }
            ).encode()
            + b"\n"
        )
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET


class Login(http.server.BaseHTTPRequestHandler):
    """Authenticates connections, as IIS does: `Authorization: SCHEME hello`, and then `SCHEME USER`. Answers with
    "NAME PORT USER"; the port is that of the proxy. /closed asks for a login. `Kerberos robot` needs no challenge."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    user, is_challenged = "", False

    def do_GET(self):
        scheme, _, token = self.headers.get("Authorization", "").partition(" ")
        if (self.is_challenged and token) or scheme == "Kerberos" and token == "robot":
            self.user = token
        self.is_challenged = token == "hello"
        body = f"{sys.argv[2]} {self.client_address[1]} {self.user or 'nobody'}".encode()
        is_offered = self.path == "/closed" and not self.user
        self.send_response(401 if self.is_challenged or is_offered else 200)
        if self.is_challenged or is_offered:
            self.send_header("WWW-Authenticate", f"{scheme} challenge" if self.is_challenged else "NTLM")
        self.send_header("Content-Length", len(body))
        self.send_header("X-Port", self.client_address[1])
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    do_HEAD = do_GET


def serve_http(_, handler=Mirror):
    http.server.ThreadingHTTPServer.request_queue_size = 128
    http.server.ThreadingHTTPServer(("", 8080), handler).serve_forever()


def serve_websocket(_):
    import websockets

    async def echo(link):
        async for message in link:
            await link.send(message.upper())

    async def forever():
        async with websockets.serve(echo, "0.0.0.0", 8081):
            await asyncio.Future()

    asyncio.run(forever())


def serve_grpc(name):
    import grpc

    def once(request, context):
        if request == b"fail":
            context.abort(grpc.StatusCode.NOT_FOUND, "no such thing")
        if request == b"details":
            context.send_initial_metadata([])  # so that the error comes in trailers
            context.set_trailing_metadata([("details-bin", bytes(range(250)) * 36)])
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, "see the details")
        if request == b"cancel":
            context.cancel()
        if request == b"has it ended?":
            return b"yes" if has_ended.wait(20) else b"no"
        context.set_trailing_metadata([("served-by", name)])
        return request

    def each(requests, _):
        yield from requests

    def endless(request, context):
        context.add_callback(has_ended.set)
        yield request
        has_ended.wait()

    has_ended = threading.Event()
    methods = {
        "Once": grpc.unary_unary_rpc_method_handler(once),
        "Each": grpc.stream_stream_rpc_method_handler(each),
        "Endless": grpc.unary_stream_rpc_method_handler(endless),
    }
    server = grpc.server(ThreadPoolExecutor(4), [grpc.method_handlers_generic_handler("Echo", methods)])
    server.add_insecure_port("0.0.0.0:50051")
    server.start()
    server.wait_for_termination()


def open_channel(address, certificate, *options):
    import grpc

    options = [("grpc.enable_http_proxy", 0), *options]
    return (
        grpc.secure_channel(address, grpc.ssl_channel_credentials(Path(certificate).read_bytes()), options)
        if certificate
        else grpc.insecure_channel(address, options)
    )


def outcomes(address, certificate=""):
    channel = open_channel(address, certificate, ("grpc.max_metadata_size", 65536))
    once = channel.unary_unary("/Echo/Once")
    streamed = sum(map(len, channel.stream_stream("/Echo/Each")(iter([bytes(100_000)] * 50), timeout=20)))
    failed = once.future(b"details", timeout=20)
    endless = channel.unary_stream("/Echo/Endless")(b"first")
    next(endless)
    endless.cancel()
    print(
        json.dumps(
            {
                "streamed": streamed,
                "error": [failed.code().name, len(dict(failed.trailing_metadata()).get("details-bin", b""))],
                "cancelled": endless.code().name,
                "server saw the cancel": once(b"has it ended?", timeout=30) == b"yes",
                "cancelled by the server": once.future(b"cancel", timeout=20).code().name,
            }
        )
    )


def call(address, certificate=""):
    channel = open_channel(address, certificate, ("grpc.ssl_target_name_override", "www.example.org"))
    once, servers = channel.unary_unary("/Echo/Once"), set()
    for size in (0, 1, 3 << 20, *range(100)):
        answer, about = once.with_call(b"x" * size, timeout=20)
        assert answer == b"x" * size
        servers.add(dict(about.trailing_metadata())["served-by"])
    failed = once.future(b"fail", timeout=20)
    turns = queue.Queue()
    answers = channel.stream_stream("/Echo/Each")(iter(turns.get, None), timeout=20)
    for word in (b"one", b"two", b"three"):
        turns.put(word)
        assert next(answers) == word
    turns.put(None)
    print(*sorted(servers), failed.code().name, failed.details(), list(answers), answers.code().name)


def crowd(host, count, text):
    resource.setrlimit(resource.RLIMIT_NOFILE, (int(count) + 100,) * 2)
    for _ in range(int(count)):
        client = socket.create_connection((host, 80))
        client.sendall(text.encode())
        assert not text.endswith("\n") or client.recv(4096).startswith(b"HTTP/1.1 200 ")
        client.detach()
    signal.pause()


if __name__ == "__main__":
    {
        "http": serve_http,
        "login": lambda name: serve_http(name, Login),
        "websocket": serve_websocket,
        "grpc": serve_grpc,
        "call": call,
        "outcomes": outcomes,
        "crowd": crowd,
    }[sys.argv[1]](*sys.argv[2:])

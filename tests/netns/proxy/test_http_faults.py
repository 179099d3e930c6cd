# SPDX-License-Identifier: GPL-2.0-or-later
"""HTTP as real programs speak it: servers that close, answer early or write sloppy responses, and clients that stall."""

import json
import os
import re
import signal
import socket
import time
from contextlib import suppress

import pytest
from h2.errors import ErrorCodes

from labkit.waiting import wait_for
from _scripted import FRONT, chunk, one_test, running_site, shared_site, site, soon  # noqa: F401 (fixtures)
from netns.proxy.test_proxy import state_of

FIXTURES = [shared_site, site]

VERSIONS = ("http1", "http2")
every_client = pytest.mark.parametrize("version", VERSIONS)
MB = 1 << 20
MOST_MEMORY = 40 * MB  # that one client may hold in a worker


def wait_until_still(progress) -> None:
    """Until the number has not grown for some polls."""
    seen = []
    wait_for(lambda: seen.append(progress()) or seen[-6:] == seen[-1:] * 6, 60, "nothing moves any more", 0.05)


# A server closes an idle connection while a request is on its way.


@every_client
@pytest.mark.parametrize("method", ["POST", "PATCH"])
def test_the_first_post_of_a_client_gets_a_new_connection(site, version, method):
    service = site.service()
    idle = service.get(service.client())
    exchange, served = service.client(version).request(method, body=b"ab"), service.server.next()
    assert served is not idle
    assert served.answer().body == b"ab" and exchange.result().status == 200


@every_client
@pytest.mark.parametrize("is_read", [False, True], ids=["unread", "read"])
def test_a_later_post_is_not_repeated(site, version, is_read):
    service = site.service()
    client = service.client(version)
    idle = service.get(client)
    exchange, served = client.request("POST", body=b"ab"), service.server.next()
    if is_read:
        served.result()
    served.close()
    if version == "http2":
        assert exchange.result().reset_code or exchange.status == 502
        assert not is_read or exchange.reset_code != ErrorCodes.REFUSED_STREAM
    else:
        assert client.is_closed() if served is idle else client.result().status == 502
    service.get(service.client())


@pytest.mark.full  # the POST must follow within a second, and the server must close within 250 ms
@every_client
@pytest.mark.parametrize("is_read", [False, True], ids=["unread", "read"])
def test_a_later_post_fails_as_it_would_without_a_proxy(site, version, is_read):
    service = site.service()
    client = service.client(version)
    idle = service.get(client)
    exchange = client.request("POST", body=b"ab")
    assert service.server.next() is idle
    if is_read:
        idle.result()
    idle.close()
    if version == "http1":
        assert client.is_closed()
        client = service.client()
    else:
        assert (exchange.result().status, exchange.reset_code) == (
            None,
            ErrorCodes.INTERNAL_ERROR if is_read else ErrorCodes.REFUSED_STREAM,
        )
    service.get(client)  # the server gets this request, and not the POST again


@every_client
def test_a_post_that_the_server_has_read_is_not_repeated(site, version):
    service = site.service()
    exchange, served = service.client(version).request("POST", body=b"ab"), service.server.next()
    served.result()
    served.close()
    assert exchange.result().status == 502
    service.get(service.client())


@every_client
def test_a_get_that_the_server_left_unread_is_repeated(site, version):
    service = site.service()
    client = service.client(version)
    service.get(client)
    exchange = client.request()
    service.server.next().close()
    service.server.next().answer()
    assert exchange.result().status == 200


@pytest.mark.parametrize("refusal", ["reset", "goaway"])
def test_a_stream_that_the_server_refuses_can_be_repeated(site, refusal):
    service = site.service("http2")
    client = service.client("http2")
    service.get(client)
    exchange, served = client.request("POST", body=b"ab"), service.server.next().result()
    if refusal == "reset":
        served.reset(ErrorCodes.REFUSED_STREAM)
    else:
        with served.connection.sending() as state:
            state.close_connection(last_stream_id=max(0, served.number - 2))
    soon(
        lambda: exchange.line or exchange.reset_code or (again := service.server.waiting()) and again.answer(),
        "lvsd reacts",
    )
    assert (exchange.result().status, exchange.reset_code) in ((200, None), (None, ErrorCodes.REFUSED_STREAM))


# A response begins before the request has ended.


@pytest.mark.parametrize("refuser", ["server", "max_body"])
def test_no_reset_is_in_the_tls_record_of_an_early_error(site, refuser):
    """curl 7.88 would drop the response."""
    service = site.service(route="max_body = 1000" if refuser == "max_body" else "", is_tls=True)
    exchange = service.client("http2").request(
        "POST", fields={"content-length": 5 * MB}, body=bytes(16000), is_whole=False
    )
    if refuser == "server":
        served = service.server.next()
        served.read_head()
        served.respond(413, {"connection": "close"})
    assert exchange.result().status == 413 and exchange.has_ended
    assert exchange.reset_in != exchange.ended_in


@every_client
@pytest.mark.parametrize("has_length", [True, False], ids=["length", "chunks"])
def test_an_upload_goes_on_after_an_early_success(site, version, has_length):
    service, first, rest = site.service(), b"a" * 1000, b"b" * 30000
    is_chunked = version == "http1" and not has_length
    fields = (
        {"content-length": len(first + rest)} if has_length else {"transfer-encoding": "chunked"} if is_chunked else {}
    )
    client = service.client(version)
    exchange = client.request("POST", fields=fields, body=chunk(first) if is_chunked else first, is_whole=False)
    served = service.server.next()
    request = served.read_head()
    served.respond(202)
    assert exchange.result().status == 202
    exchange.send(chunk(rest) + chunk(b"") if is_chunked else rest)
    assert served.read_body(request).body == first + rest
    service.get(client)


def test_an_upload_goes_on_after_an_early_success_of_an_http2_server(site):
    service = site.service("http2")
    exchange, served = service.client("http2").request("POST", body=b"first", is_whole=False), service.server.next()
    served.respond(202)
    assert exchange.result().status == 202
    exchange.send(b" rest")
    assert served.result().body == b"first rest" and served.has_ended


@pytest.mark.full
def test_a_client_that_reads_only_after_a_slow_upload_gets_its_413(site):
    client = site.service(route="max_body = 1000").client()
    client.request("POST", fields={"content-length": MB}, is_whole=False)
    end = time.monotonic() + 5
    wait_for(
        lambda: client.send(bytes(1000)) or time.monotonic() > end, 10, "the client has sent for five seconds", 0.1
    )
    assert client.result().status == 413


# Requests of HTTP/1.0.


@pytest.mark.parametrize("server", VERSIONS)
def test_a_request_without_a_host_gets_the_address_of_the_service(site, server):
    service = site.service(server)
    client = service.client()
    client.send(b"GET / HTTP/1.0\r\n\r\n")
    fields = service.server.next().answer().fields
    assert fields.get(":authority", fields.get("host")) in (FRONT, f"{FRONT}:{service.port}")
    assert client.result().body == b"ok"


# Responses that curl and other proxies accept.

OK, LENGTH, CHUNKED = b"HTTP/1.1 200 OK\r\n", b"Content-Length: 2\r\n", b"Transfer-Encoding: chunked\r\n"
CHUNKS = b"\r\n2\r\nok\r\n0\r\n\r\n"
SLOPPY = {
    "lf-in-fields": OK + b"Content-Type: text/plain\nContent-Length: 2\n\nok",
    "lf-everywhere": b"HTTP/1.1 200 OK\nContent-Length: 2\n\nok",
    "lf-in-chunks": OK + CHUNKED + b"\r\n2\nok\n0\n\n",
    "length-twice": OK + LENGTH + LENGTH + b"\r\nok",
    "length-as-list": OK + b"Content-Length: 2, 2\r\n\r\nok",
    "length-and-chunks": OK + LENGTH + CHUNKED + CHUNKS,
    "chunks-and-wrong-length": OK + CHUNKED + b"Content-Length: 7\r\n" + CHUNKS,
    "chunks-in-http-1.0": b"HTTP/1.0 200 OK\r\n" + CHUNKED + CHUNKS,
    "space-after-size": OK + CHUNKED + b"\r\n2 \r\nok\r\n0 \r\n\r\n",
    "tab-after-size": OK + CHUNKED + b"\r\n2\t\r\nok\r\n0\r\n\r\n",
    "host-twice": OK + b"Host: a\r\nHost: b\r\n" + LENGTH + b"\r\nok",
    "two-spaces": b"HTTP/1.1  200 OK\r\n" + LENGTH + b"\r\nok",
    "status-600": b"HTTP/1.1 600 Odd\r\n" + LENGTH + b"\r\nok",
    "status-999": b"HTTP/1.1 999 Odd\r\n" + LENGTH + b"\r\nok",
}
DOUBTFUL = ("length-and-chunks", "chunks-and-wrong-length", "chunks-in-http-1.0")  # their connection is not used again


@pytest.mark.parametrize("name", SLOPPY)
def test_a_sloppy_response_reaches_the_client_clean(site, name):
    service = site.service()
    for version in VERSIONS:
        client = service.client(version)
        exchange, served = client.request(), service.server.next()
        served.result()
        served.send(SLOPPY[name])
        response = exchange.result()
        assert (response.status, response.body) == (int(SLOPPY[name].split()[1]), b"ok")
        assert response.fields.get("content-length", "2") == "2"
        assert service.get(client) is not served or name not in DOUBTFUL


def test_a_response_with_two_different_lengths_is_refused(site):
    service = site.service()
    exchange, served = service.client().request(), service.server.next()
    served.result()
    served.send(OK + LENGTH + b"Content-Length: 3\r\n\r\nok!")
    assert exchange.result().status == 502


def test_requests_stay_strict(site):
    service = site.service()
    for rest in (
        LENGTH + CHUNKED + CHUNKS,
        b"X: a\nContent-Length: 0\r\n\r\n",
        b"Host: b\r\n\r\n",
        b"Content-Length: 2, 2\r\n\r\nok",
    ):
        client = service.client()
        client.send(b"POST / HTTP/1.1\r\nHost: a\r\n" + rest)
        assert client.result().status == 400, rest
    service.get(service.client())


def test_a_response_without_a_length_reaches_the_client_in_chunks(site):
    service = site.service()
    client = service.client().request()
    served = service.server.next()
    served.result()
    served.send(OK + b"\r\nuntil the end")
    served.close()
    response = client.result()
    assert (response.fields.get("transfer-encoding"), response.body) == ("chunked", b"until the end")
    service.get(client)


@every_client
@pytest.mark.parametrize(
    "rest", [LENGTH + b"\r\n{}", LENGTH + b"\r\n", CHUNKED + b"\r\n0\r\n\r\n"], ids=["body", "length", "chunks"]
)
def test_status_204_has_no_length_and_no_body(site, version, rest):
    service = site.service()
    client = service.client(version)
    exchange, served = client.request("DELETE"), service.server.next()
    served.result()
    served.send(b"HTTP/1.1 204 No Content\r\n" + rest)
    response = exchange.result() if version == "http2" else exchange.read_head()
    assert response.status == 204 and not {"content-length", "transfer-encoding"} & set(response.fields)
    service.get(client)


def test_an_interim_response_has_no_length(site):
    service = site.service()
    exchange, served = service.client("http2").request(), service.server.next()
    served.result()
    served.send(b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\nContent-Length: 0\r\n\r\n")
    served.respond()
    assert exchange.result().interim == [{":status": "103", "link": "</a>"}] and exchange.body == b"ok"


# gRPC needs trailers and the codes of resets.


@pytest.mark.parametrize("server", VERSIONS)
def test_trailers_may_be_as_large_as_a_head(site, server):
    service, trailers = site.service(server), {"grpc-status": "3", "grpc-message": "a" * 15000}
    exchange, served = (
        service.client("http2").request("POST", fields={"te": "trailers"}, body=b"ab"),
        service.server.next(),
    )
    if server == "http2":
        served.answer(trailers=trailers)
    else:
        served.result()
        served.send(
            OK
            + CHUNKED
            + b"\r\n2\r\nok\r\n0\r\n"
            + "".join(f"{name}: {value}\r\n" for name, value in trailers.items()).encode()
            + b"\r\n"
        )
    assert (exchange.result().reset_code, exchange.body) == (None, b"ok") and exchange.trailers == trailers


@pytest.mark.parametrize("code", [ErrorCodes.CANCEL, ErrorCodes.ENHANCE_YOUR_CALM], ids=lambda code: code.name)
@pytest.mark.parametrize("has_head", [False, True], ids=["before-head", "after-head"])
def test_the_code_of_a_servers_reset_reaches_the_client(site, code, has_head):
    service = site.service("http2")
    exchange, served = service.client("http2").request("POST", body=b"ab"), service.server.next().result()
    if has_head:
        served.send_head({":status": 200})
        soon(lambda: exchange.status, "the head arrives")
    served.reset(code)
    assert (exchange.result().status, exchange.reset_code) == (200 if has_head else None, code)


def test_a_clients_cancel_reaches_the_server_and_ends_no_other_call(site):
    service = site.service("http2")
    client = service.client("http2")
    cancelled, first = client.request("POST", body=b"ab", is_whole=False), service.server.next()
    other, second = client.request("POST", body=b"ab"), service.server.next()
    cancelled.reset(ErrorCodes.CANCEL)
    assert first.result().reset_code == ErrorCodes.CANCEL
    second.answer()
    assert other.result().status == 200


# Upgrades, and small things.

UPGRADE = {"connection": "Upgrade", "upgrade": "tcp"}


@pytest.mark.parametrize(
    "fields, body",
    [({"content-length": 2}, b"{}"), ({"transfer-encoding": "chunked"}, chunk(b"{}") + chunk(b""))],
    ids=["length", "chunks"],
)
def test_a_request_with_a_body_can_upgrade(site, fields, body):
    """As `docker exec -i` does."""
    service = site.service()
    client = service.client().request("POST", fields=UPGRADE | fields, body=body, is_whole=False)
    served = service.server.next()
    request = served.result()
    assert (request.fields.get("upgrade"), request.body) == ("tcp", b"{}")
    served.send(b"HTTP/1.1 101 Upgraded\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\nhello")
    assert client.read_head().status == 101 and client.file.read(5) == b"hello"
    client.send(b"input")
    client.link.shutdown(socket.SHUT_WR)
    assert served.file.read() == b"input"
    served.send(b"output")
    served.close()
    assert client.file.read() == b"output"


def test_no_tunnel_begins_if_the_server_ignores_the_upgrade(site):
    service = site.service()
    client = service.client().request("POST", fields=UPGRADE, body=b"{}")
    service.server.next().answer()
    assert client.result().status == 200
    client.send(b"not HTTP\r\n\r\n")
    assert client.result().status == 400


def test_status_426_names_the_protocol(site):
    service = site.service()
    client = service.client().request()
    service.server.next().answer(426, UPGRADE)
    fields = client.result().fields
    assert fields.get("upgrade") == "tcp" and "upgrade" in fields["connection"].lower()


@every_client
def test_a_server_that_reads_a_get_and_closes_gives_502(site, version):
    service = site.service()
    exchange, served = service.client(version).request(), service.server.next()
    served.result()
    served.close()
    assert exchange.result().status == 502


def test_pipelined_requests_are_answered_after_a_half_close(site):
    service, paths = site.service(), ["/1", "/2", "/3"]
    client = service.client()
    client.send("".join(f"GET {path} HTTP/1.1\r\nHost: a\r\n\r\n" for path in paths).encode())
    client.link.shutdown(socket.SHUT_WR)
    for path in paths:
        assert service.server.next().answer(body=path.encode()).line[1] == path
        response = client.result()
        assert response.body == path.encode() and (path == paths[-1] or response.fields.get("connection") != "close")
    assert client.is_closed()


@pytest.mark.parametrize("version, value", [("http1", "trailers"), ("http1", "gzip, trailers"), ("http2", "trailers")])
def test_the_server_learns_that_the_client_takes_trailers(site, version, value):
    service = site.service()
    service.client(version).request(fields={"te": value} | ({"connection": "TE"} if version == "http1" else {}))
    assert service.server.next().answer().fields.get("te") == "trailers"


@every_client
def test_a_redirect_of_options_for_the_whole_server_has_no_asterisk(site, version):
    response = site.service(routes='{ redirect = "https" }').client(version).request("OPTIONS", "*").result()
    assert response.status and "*" not in response.fields.get("location", "")


# Many streams at once.


def test_queued_uploads_do_not_stall_a_running_one(site):
    service, body = site.service(keys='upper_threshold = 1\nqueue_timeout = "10m"'), bytes(2 * MB)
    client = service.client("http2")
    running, served = (
        client.request("POST", fields={"content-length": len(body)}, is_whole=False),
        service.server.next(),
    )
    for _ in range(99):
        client.request("POST", body=body)
    wait_until_still(lambda: client.sent)
    running.send(body)
    assert len(served.answer().body) == len(body) and running.result().status == 200
    assert len(service.server.next().answer().body) == len(body), "the next upload gets its turn"


def test_a_hundred_calls_share_the_connections_to_an_http2_server(site):
    service = site.service("http2")
    client = service.client("http2")
    calls = [client.request("POST", body=b"%d" % number) for number in range(100)]
    for served in reversed([service.server.next().result() for _ in calls]):
        served.respond(body=bytes(served.body))
    assert [int(call.result().body) for call in calls] == list(range(100))
    assert len(service.server.connections) <= 2


@pytest.mark.parametrize("staller", ["client", "server"])
def test_a_stalled_call_delays_no_other(site, staller):
    service, large, small = site.service("http2"), bytes(32 * MB), bytes(100_000)
    client = service.client("http2")
    stalled, served = client.request("POST", is_whole=False), service.server.next()
    served.send_head({":status": 200})
    sender, receiver = (served, stalled) if staller == "client" else (stalled, served)
    receiver.is_reading = False
    sender.send(large)
    wait_until_still(lambda: sender.connection.sent)
    calls = [client.request("POST", body=small) for _ in range(20)]
    for _ in calls:
        assert service.server.next().answer(body=small).body == small
    assert all(call.result().body == small for call in calls)
    assert sender.unsent and receiver.reset_code is None, "the stalled call still waits"


@pytest.mark.full  # an idle server connection closes after 4 s
def test_the_second_round_of_a_burst_opens_no_connection(site):
    service = site.service()
    clients = [service.client("http2") for _ in range(4)]

    def take_request():
        served = service.server.next()
        served.result()
        return served

    for _ in range(2):
        exchanges = [client.request() for client in clients for _ in range(100)]
        for served in [take_request() for _ in exchanges]:
            served.respond()
        assert {each.result().status for each in exchanges} == {200}
        assert len(service.server.connections) == len(exchanges)


@pytest.fixture
def fresh_site():
    """Its worker has no freed memory to use again. Small socket buffers make the test short."""
    with running_site() as made, one_test(made):
        for name in ("d1", "s1"):
            made.cluster[name].sysctl(
                {"net.ipv4.tcp_rmem": "4096 65536 65536", "net.ipv4.tcp_wmem": "4096 65536 65536"}
            )
        yield made


@pytest.mark.parametrize("server", VERSIONS)
def test_uploads_that_no_server_reads_take_bounded_memory(fresh_site, server):
    service, body = fresh_site.service(server), bytes(2 * MB)
    service.server.is_reading = False
    before, client = fresh_site.worker_bytes(), service.client("http2")
    uploads = [client.request("POST", body=body) for _ in range(100)]
    if server == "http2":
        for _ in uploads:
            service.server.next()
    else:
        soon(lambda: service.server.waiting() and len(service.server.connections) == len(uploads), "the uploads arrive")
    wait_until_still(lambda: client.sent)
    assert fresh_site.worker_bytes() - before <= MOST_MEMORY
    assert not client.has_ended and not any(each.line or each.reset_code for each in uploads)


@pytest.mark.parametrize("window", [0, 4 * MB], ids=["closed-windows", "unread-socket"])
def test_downloads_that_the_client_does_not_read_take_bounded_memory(fresh_site, window):
    service, links, sent = fresh_site.service(), [], 0
    before, client = fresh_site.worker_bytes(), service.client("http2", window=window, is_reading=False)
    downloads = [client.request() for _ in range(100)]
    for _ in downloads:
        served = service.server.next()
        served.result()
        served.respond(fields={"content-length": 1000 * MB}, body=b"")
        served.link.setblocking(False)
        links.append(served.link)
    soon(lambda: all(each.status == 200 for each in downloads), "the heads arrive")
    client.is_paused = window > 0

    def send_more():
        nonlocal sent
        for link in links if sent < 5 * MOST_MEMORY else ():
            with suppress(BlockingIOError):
                sent += link.send(bytes(MB // 4))
        return sent

    wait_until_still(send_more)
    assert fresh_site.worker_bytes() - before <= MOST_MEMORY


# Reloads, limits and the log.


@every_client
def test_connections_to_a_removed_address_close_when_they_are_idle(site, version):
    service, body = site.service(), bytes(range(256)) * 100
    other, routes = service.port + 1, f'routes = [{{ servers = ["{service.server.address}"] }}]\nidle_timeout = "10m"'
    site.configure(service.name, f'addresses = ["{FRONT}:{service.port}", "{FRONT}:{other}"]\n{routes}')
    idle = soon(lambda: service.client(version, other), "the second address listens")
    busy, staying = service.client(version, other), service.client(version)
    service.get(idle)
    service.get(staying)
    download, served = busy.request(), service.server.next()
    served.answer(fields={"content-length": 2 * len(body)}, body=body)
    site.configure(service.name, f'address = "{FRONT}:{service.port}"\n{routes}')
    assert idle.is_closed()
    served.send(body)
    assert download.result().body == 2 * body and busy.is_closed()
    service.get(staying)


def large_head(size: int) -> dict:
    return {f"x-{number}": "v" * (size // 4) for number in range(4)}


def many_fields(count: int) -> dict:
    return {f"x-{number}": "v" for number in range(count)}


LIMITS = {
    "default-size": ("", large_head(15500), large_head(17000)),
    "default-count": ("", many_fields(90), many_fields(101)),
    "larger": ("max_header_size = 65536", large_head(60000), large_head(66000)),
    "smaller": ("max_header_size = 4096", large_head(3500), large_head(4400)),
    "more": ("max_headers = 200", many_fields(190), many_fields(201)),
    "fewer": ("max_headers = 30", many_fields(20), many_fields(31)),
}


@every_client
@pytest.mark.parametrize("name", LIMITS)
def test_the_limits_of_a_head(site, version, name):
    keys, allowed, excessive = LIMITS[name]
    service = site.service(keys=keys)
    client = service.client(version)
    exchange = client.request(fields=allowed)
    assert allowed.items() <= service.server.next().answer(fields=allowed).fields.items()
    assert allowed.items() <= exchange.result().fields.items()
    for fields, status in (
        (large_head(60000), 200),
        (large_head(66000), 502),
        (many_fields(1001), 502),
    ):  # whatever the keys say
        exchange = service.client(version).request()
        service.server.next().answer(fields=fields)
        assert exchange.result().status == status
    assert service.client(version).request(fields=excessive).result().status == 431


def test_max_header_size_has_a_limit(site):
    file = site.cluster.directory / "large.toml"
    for size, is_valid in ((65536, True), (65537, False)):
        file.write_text(
            f'[virtual_service.a]\naddress = "{FRONT}:80"\nroutes = [{{ redirect = "https" }}]\nmax_header_size = {size}\n'
        )
        checked = site.cluster["d1"].run(["lvsd", "--check", "--config", file], check=False)
        assert (checked.returncode == 0) == is_valid, checked.stdout + checked.stderr


@pytest.mark.parametrize("style", ["off", "text", "json"])
def test_every_failure_is_logged_with_its_server_and_reason(site, style):
    service = site.service()
    servers = f'servers = ["{service.server.address}"]'
    site.configure(
        service.name,
        f'address = "{FRONT}:{service.port}"\naccess_log = "{style}"\n'
        f'routes = [{{ {servers} }}, {{ path = "/silent", timeout = "1s", {servers} }}]',
    )

    def reason_of(path: str, status: int, act) -> str:
        client = service.client().request(path=path)
        act()
        assert client.result().status == status
        line = soon(
            lambda: re.search(rf"(?m)^(.*\b{service.name}\b.*{path}\b.*)\n", site.director.log()), f"{path} is logged"
        )[1]
        if style == "json":
            entry = json.loads(line)
            assert (entry["status"], entry["server"]) == (status, service.server.address)
            return entry["reason"]
        found = re.search(rf" {status} .* from {service.server.address}: (\S.*)$", line)
        assert found, line
        return found[1]

    def reply(text: bytes, closes: bool = True) -> None:
        served = service.server.next()
        served.result()
        served.send(text)
        if closes:
            served.close()

    reasons = [
        reason_of("/garbage", 502, lambda: reply(b"no HTTP\r\n\r\n")),
        reason_of("/half", 502, lambda: reply(OK)),
        reason_of("/silent", 504, lambda: reply(b"", closes=False)),
    ]
    service.get(service.client())
    service.server.close()
    reasons.append(reason_of("/refused", 503, lambda: None))
    assert all(reasons) and len(set(reasons)) == len(reasons), reasons
    assert style != "off" or not re.search(rf"\b{service.name}\b.*/ordinary", site.director.log())


def test_a_response_that_arrives_while_the_proxy_is_stopped_is_in_time(fresh_site):
    service = fresh_site.service(route='timeout = "4s"')
    (worker,) = fresh_site.director.children("lvsd-proxy")
    exchange, served = service.client().request(), service.server.next()
    stopped, end = (fresh_site.director.process.pid, worker), time.monotonic() + 4  # lvsd would replace a silent worker
    try:
        for pid in stopped:
            soon(lambda: state_of(pid) == "S", "the process waits for events")
            os.kill(pid, signal.SIGSTOP)
            soon(lambda: state_of(pid) == "T", "the process has stopped")
        served.answer()
        wait_for(lambda: time.monotonic() > end, 10, "the timeout has passed")
    finally:
        for pid in stopped:
            os.kill(pid, signal.SIGCONT)
    assert exchange.result().status == 200


def test_a_503_of_the_queue_is_logged_with_its_reason(site):
    service = site.service(keys='access_log = "json"\nupper_threshold = 1\nqueue_timeout = "1s"')
    service.client().request()
    service.server.next()
    assert service.client().request(path="/queued").result().status == 503
    line = soon(
        lambda: re.search(rf'(?m)^{{"service":"{service.name}".*/queued.*\n', site.director.log()),
        "the request is logged",
    )[0]
    assert json.loads(line).get("reason")

# SPDX-License-Identifier: GPL-2.0-or-later
"""A client cannot make a healthy site page, and the faults of servers do not make a director unhealthy."""

import json
import socket
import socketserver
import struct
from contextlib import suppress
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Member
from labkit.waiting import wait_for
from netns._sites import fetch, response, spawn

CONFIG = """global.workers = 1
metrics = { listen = "127.0.0.1:9107", page = true }
[virtual_service.site]
address = "127.0.0.1:80"
routes = [{ name = "web", servers = ["127.0.0.1:8001"], timeout = "24s" }, { name = "closed", path = "/closed", respond = 503 },
          { name = "hung", path = "/hung", servers = ["127.0.0.2:8001"], timeout = "30s" },
          { name = "probe", path = "/probe", servers = ["127.0.0.1:8001", "127.0.0.4:8001"], monitor = 2 },
          { name = "short", path = "/short", servers = ["127.0.0.3:8001"], timeout = "2s" }]
"""
CLIENTS = 12
UPLOAD = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nx"
ANSWERS = {b"PROPFIND": response(501), b"/broken": response(500)}


class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        with suppress(OSError):
            request = self.request.recv(4096)
            self.server.requests.append(request)
            self.request.sendall(next((answer for word, answer in ANSWERS.items() if word in request), b""))
            while self.request.recv(4096):
                pass


class Server(socketserver.ThreadingTCPServer):
    daemon_threads, request_queue_size = True, 64


@pytest.fixture
def director(make_cluster):
    node = make_cluster(topology.dr(directors=1, servers=0, clients=0))["d1"]
    with node.in_namespace(lambda: Server(("", 8001), Handler)) as server:
        out = Member(node, CONFIG).start()
        out.requests = server.requests = []
        spawn(server.serve_forever, 0.05)
        wait_for(lambda: node.run(["curl", "-s", "127.0.0.1/closed"], check=False).returncode == 0, 20, "it serves")
        yield out
        server.shutdown()


def send(director, request):
    """The connections end with a reset."""
    links = [
        director.node.in_namespace(lambda: socket.create_connection(("127.0.0.1", 80), 20)) for _ in range(CLIENTS)
    ]
    for link in links:
        link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        link.sendall(request.encode())
    return links


def route(director, name):
    return next(each for each in director.status()["services"][0]["routes"] if each["name"] == name)


def is_judged_failing(director, name):
    wait_for(
        lambda: route(director, name)["responses"]["recent_requests"] == CLIENTS, 30, "all requests are judged", 0.3
    )
    return route(director, name)["failing"]


@pytest.mark.parametrize("text, fails", [(UPLOAD, False), (UPLOAD + "complete", True)], ids=["upload", "whole"])
def test_only_a_client_that_waits_for_the_server_gives_up(director, text, fails):
    links = send(director, text)
    wait_for(lambda: len(director.requests) == CLIENTS, 20, "the server has the requests")
    send(director, UPLOAD.replace("/ ", "/short "))[0].recv(1)  # so they have waited for its timeout
    for link in links:
        link.close()
    assert is_judged_failing(director, "web") == fails


def test_an_unknown_method_is_no_failure(director):
    assert {link.recv(12) for link in send(director, "PROPFIND / HTTP/1.1\r\nHost: a\r\n\r\n")} == {b"HTTP/1.1 501"}
    assert not is_judged_failing(director, "web")


def test_the_503_of_a_monitor_is_no_failure(director):
    director.lvsctl("drain", "127.0.0.4", "--wait")
    assert b"HTTP/1.1 503" in {link.recv(12) for link in send(director, "GET /probe HTTP/1.1\r\nHost: a\r\n\r\n")}
    assert not is_judged_failing(director, "probe")
    assert director.status()["services"][0]["responses"]["errors"] == 0


@pytest.mark.full
def test_slow_uploads_are_no_hang(director):
    links = []

    def hangs():
        links.extend(send(director, UPLOAD) + send(director, UPLOAD.replace("/ ", "/hung ") + "complete"))
        return route(director, "hung")["failing"]

    wait_for(hangs, 40, "the route with the longer timeout hangs", 2)
    assert not route(director, "web")["failing"]


def test_a_failing_route_leaves_the_director_healthy(director):
    assert {link.recv(12) for link in send(director, "GET /broken HTTP/1.1\r\nHost: a\r\n\r\n")} == {b"HTTP/1.1 500"}
    assert is_judged_failing(director, "web")
    director.lvsctl("health")


@pytest.mark.full
def test_a_configured_503_is_no_error_in_the_graph(director):
    def points():
        fetch(director.node, 80, "/closed")
        return json.loads(fetch(director.node, 9107, "/trend.json?name=site"))

    assert wait_for(points, 30, "the graph has requests", 0.5)[0]["errors"] == 0


def test_only_the_services_that_need_ipvs_fail_without_it(director):
    director.accept(
        CONFIG + '[virtual_service.web]\naddress = "127.0.0.1:81"\nforward = "nat"\nservers = ["10.77.0.11"]\n'
    )
    wanted = ["up", "up" if Path("/proc/net/ip_vs").exists() else "failing"]
    wait_for(
        lambda: [each["state"] for each in director.status()["services"]] == wanted, 20, f"the states are {wanted}"
    )

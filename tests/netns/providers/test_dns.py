# SPDX-License-Identifier: GPL-2.0-or-later
"""Host names and SRV records in lvsd-provider, and the life of that worker."""

import os
import signal
import socket
import socketserver
import struct
import threading
import time
from collections import defaultdict
from pathlib import Path

import pytest

from labkit.waiting import wait_for
from netns._provider_client import Client

SERVFAIL, NXDOMAIN, SILENT = 2, 3, "silent"
A, SRV = 1, 33
SO_RCVBUFFORCE = 33


def encode_name(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


def address(text: str) -> tuple[int, bytes]:
    return A, socket.inet_aton(text)


def service(target: str, port: int = 80, priority: int = 0, weight: int = 0) -> tuple[int, bytes]:
    return SRV, struct.pack("!3H", priority, weight, port) + encode_name(target)


class NameServer:
    """`zone` gives each name its records, a response code or SILENT. Like Consul, it sends at most three by UDP."""

    def __init__(self, node, zone: dict, port: int = 53):
        self.zone = zone
        self.asked = defaultdict(list)  # the times of the questions by UDP
        respond = self._respond

        class ByUdp(socketserver.BaseRequestHandler):
            def handle(self):
                query, link = self.request
                if response := respond(query, by_udp=True):
                    link.sendto(response, self.client_address)

        class ByTcp(socketserver.StreamRequestHandler):
            def handle(self):
                query = self.rfile.read(int.from_bytes(self.rfile.read(2), "big"))
                response = respond(query, by_udp=False)
                self.wfile.write(struct.pack("!H", len(response)) + response)

        self.udp = node.in_namespace(lambda: socketserver.UDPServer(("127.0.0.1", port), ByUdp))
        self.tcp = node.in_namespace(lambda: socketserver.TCPServer(("127.0.0.1", port), ByTcp))
        self.udp.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 22)  # Python is slower than the worker
        self.tcp.socket.listen(1024)
        for server in (self.udp, self.tcp):
            threading.Thread(target=server.serve_forever, daemon=True).start()

    def _respond(self, query: bytes, by_udp: bool) -> bytes:
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1 : at + 1 + query[at]].decode())
            at += 1 + query[at]
        name = ".".join(labels)
        if by_udp:
            self.asked[name].append(time.monotonic())

        entry = self.zone.get(name, NXDOMAIN)
        if entry == SILENT:
            return b""
        code, records = (entry, []) if isinstance(entry, int) else (0, entry[:3] if by_udp else entry)
        answers = b"".join(struct.pack("!HHHIH", 0xC00C, kind, 1, 0, len(data)) + data for kind, data in records)
        return query[:2] + struct.pack("!5H", 0x8180 | code, 1, len(records), 0, 0) + query[12 : at + 5] + answers


def test_a_name_follows_its_name_server(node, client):
    zone = {"web.example": [address(f"192.0.2.{n}") for n in range(1, 51)]}
    NameServer(node, zone)
    client.configure({"name": "web.example"})
    client.wait("web.example", [f"192.0.2.{n}:0" for n in range(1, 51)])

    zone["web.example"] = [address("192.0.2.99")]
    client.wait("web.example", ["192.0.2.99:0"])
    assert len(client.answers["web.example"]) == 2


def test_an_empty_answer_differs_from_none(node, client):
    zone = {"nodata.example": [], "fails.example": SERVFAIL, "mixed.example": [service("a.example")]}
    NameServer(node, zone | {"silent.example": SILENT})
    client.configure(*({"name": name} for name in ("silent.example", "none.example", *zone)))

    client.wait("none.example", [], "the name does not exist")
    client.wait("nodata.example", [], "it has no IPv4 address")
    client.wait("mixed.example", [], "it has no IPv4 address")
    client.wait("fails.example", None, "no name server gave a response")


def test_a_failure_in_a_search_domain_is_no_missing_name(node, client):
    NameServer(node, {"web.two.example": SERVFAIL})
    client.resolv_conf.write_text("nameserver 127.0.0.1\nsearch one.example two.example three.example\n")
    client.configure({"name": "web"}).wait("web", None, "no name server gave a response")


def test_changed_files_count_at_the_next_lookup(node, client):
    NameServer(node, {"web.one.example": [address("192.0.2.1")], "web.two.example": [address("192.0.2.2")]})
    for number, domain in enumerate(("one", "two"), 1):
        client.resolv_conf.write_text(f"nameserver 127.0.0.1\nsearch none.example {domain}.example\n")
        client.configure({"name": "web", "round": number}).wait("web", [f"192.0.2.{number}:0"], round_=number)

    for number in (3, 4):
        client.hosts.write_text(f"192.0.2.{number} web\n")
        client.configure({"name": "web", "round": number}).wait("web", [f"192.0.2.{number}:0"], round_=number)


def test_one_target_fails_and_the_rest_follows(node, client):
    zone = {
        "web.consul": [service("a.consul", 81, priority=7, weight=0), service("b.consul", 82, weight=5)],
        "a.consul": [address("192.0.2.1")],
        "b.consul": [address("192.0.2.2")],
    }
    NameServer(node, zone, port=8600)
    request = {"name": "web.consul", "srv": True, "name_servers": "127.0.0.1:8609,127.0.0.1:8600"}
    answer = client.configure(request).wait("web.consul", ["192.0.2.1:81", "192.0.2.2:82"])
    assert answer["servers"]["192.0.2.1:81"] == {"priority": 7, "weight": 0, "host": "a.consul"}

    zone |= {"a.consul": SERVFAIL, "b.consul": [address("192.0.2.3")]}
    client.configure(request | {"round": 1})
    answer = client.wait("web.consul", ["192.0.2.3:82"], "for the target a.consul", round_=1)
    assert answer["unresolved"] == ["a.consul"]


def test_the_worker_has_no_privileges_and_is_replaced(client):
    client.hosts.write_text("192.0.2.1 follows once\n")
    client.configure({"name": "follows"}, {"name": "once", "follows": False})
    client.wait("once", ["192.0.2.1:0"])
    [worker] = client.workers()
    status = Path(f"/proc/{worker}/status").read_text()
    assert all(line in status for line in ("Uid:\t65534", "CapPrm:\t0000000000000000", "Seccomp:\t2"))

    client.hosts.write_text("192.0.2.2 follows once\n")
    os.kill(worker, signal.SIGKILL)
    client.wait("follows", ["192.0.2.2:0"])
    client.configure()
    wait_for(lambda: not client.workers(), 20, "the worker ends with the last request")
    assert client.history("once") == [{"192.0.2.1:0"}]


@pytest.mark.parametrize("program, reason", [("/nonexistent", "No such file"), ("false", "exited with status 1")])
def test_a_worker_that_cannot_run_is_the_problem_of_every_list(node, program, reason):
    client = Client(node, program).configure({"name": "a"}, {"name": "b"})
    for name in "ab":
        assert client.wait(name, None, reason)["problem"].startswith("lvsd-provider cannot run: ")


@pytest.mark.full
def test_hundreds_of_names_are_each_asked_every_two_seconds(node, client):
    zone = {f"n{n}.example": [address("192.0.2.1"), address("192.0.2.2")] for n in range(400)}
    silent = {f"s{n}.example": SILENT for n in range(100)}
    server = NameServer(node, zone | silent)
    began = time.monotonic()
    client.configure(*({"name": name} for name in silent | zone))

    for name in silent:
        assert client.wait(name, None, "no name server gave a response")["time"] - began < 10
    for name in zone:
        times = server.asked[name]
        assert len(times) >= 3 and times[2] - times[0] < 5
        assert client.history(name) == [{"192.0.2.1:0", "192.0.2.2:0"}]

    lookups = sum(len(server.asked[name]) for name in zone)
    print(f"{client.processor_seconds() / lookups * 1e6:.0f} microseconds for a lookup by UDP and TCP")

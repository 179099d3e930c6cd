# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench tcp_proxy`: the instructions that a director with `forward = "proxy"` adds, beside HAProxy in TCP mode.

Client, director and server share one machine that counts instructions. "Added" is the cost beyond plain routing through the
director. HAProxy runs twice: with `option splice-request` and `splice-response` and pipes of 1 MB, which is the peer of the
ratio, and with its defaults. The cost of 10 MB depends on how the kernel schedules the three programs, so it is the median of
41 connections. LVSD_BENCH_SCALE=4 divides the number of requests and connections.
"""

import json
import os
import re
import socket
import statistics
import sys
import time

from labkit import packages, topology
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.waiting import wait_for

HELP = 'instructions for requests and for 10 MB with `forward = "proxy"`, beside HAProxy'
NAT = topology.nat(directors=1, servers=1, clients=1)
DIRECTOR, SERVER = NAT.named("d1").address(), NAT.named("s1").address()
SCALE = int(os.environ.get("LVSD_BENCH_SCALE", "1"))
OPEN, SINGLE, BULK = 80, 81, 82  # ports
SIZE = 10_000_000

NGINX = f"""
daemon off; master_process off; pid FOLDER/nginx.pid; events {{}}
http {{
    access_log off; keepalive_requests 1000000;
    server {{ listen {OPEN}; return 200 "{'x' * 100}"; }}
    server {{ listen {SINGLE}; keepalive_timeout 0; location / {{ return 200 "{'x' * 100}"; }} }}
}}
"""
HAPROXY = f"""
global
    nbthread 1
    maxconn 200
    tune.pipesize 1048576
listen all
    mode tcp
    timeout connect 5s
    timeout client 30s
    timeout server 30s
    bind :{OPEN}-{BULK}
    server one {SERVER}
"""
SPLICE = "    option splice-request\n    option splice-response\n"
LVSD = f'[virtual_service.all]\naddresses = ["{DIRECTOR}:{OPEN}-{BULK}"]\nforward = "proxy"\nservers = ["{SERVER}"]\n'


def transfer(link: socket.socket, sends: bool, buffer=bytearray(SIZE)) -> None:
    if sends:
        link.sendall(buffer)
        assert link.recv(1) == b"."
    else:
        assert link.recv_into(buffer, SIZE, socket.MSG_WAITALL) == SIZE
        link.sendall(b".")


def serve() -> None:
    listener = socket.create_server(("", BULK))
    while True:
        with listener.accept()[0] as link:
            transfer(link, link.recv(1) == b"d")


def costs(client, host: str) -> dict:
    def requests(port: int, count: int) -> float:
        told = client.run(["ab", "-k", "-c8", f"-n{count}", f"http://{host}:{port}/"]).stdout
        assert re.search(r"Failed requests: *0\n", told) and "Non-2xx" not in told, told
        return count * 1e9 / float(re.search(r"Requests per second: *([\d.]+)", told)[1])

    def each(port: int, count: int) -> float:
        return (requests(port, 32 + count) - requests(port, 32)) / count

    def once(direction: bytes) -> int:
        began = time.monotonic_ns()
        with socket.create_connection((host, BULK)) as link:
            link.sendall(direction)
            transfer(link, direction == b"u")
        return time.monotonic_ns() - began

    def bulk(direction: bytes) -> float:
        return statistics.median(client.in_namespace(lambda: [once(direction) for _ in range(1 + 40 // SCALE)]))

    wait_for(lambda: requests(OPEN, 16) and client.in_namespace(lambda: once(b"d")), 60, f"{host} answers", 0.5)
    return {
        "a request on an open connection": each(OPEN, 2000 // SCALE),
        "a connection with one request": each(SINGLE, 500 // SCALE),
        "10 MB to the client": bulk(b"d"),
        "10 MB to the server": bulk(b"u"),
    }


def measure(cluster) -> list[dict]:
    client, node, folder = cluster["c1"], cluster["d1"], cluster.directory
    (folder / "nginx.conf").write_text(NGINX.replace("FOLDER", str(folder)))
    cluster["s1"].start("nginx", ["nginx", "-c", folder / "nginx.conf"])
    cluster["s1"].start("bulk", [sys.executable, __file__, "serve"])
    node.run(["ip", "address", "add", f"{NAT.gateway}/24", "dev", "eth1"])
    client.run(["ip", "route", "replace", SERVER, "via", DIRECTOR])
    routed = costs(client, SERVER)

    def added(proxy) -> dict:
        out = {name: cost - routed[name] for name, cost in costs(client, DIRECTOR).items()}
        proxy.stop()
        return out

    def haproxy(options: str):
        (folder / "haproxy.cfg").write_text(HAPROXY + options)
        return node.start("haproxy", ["haproxy", "-f", folder / "haproxy.cfg"])

    copying, splicing, ours = added(haproxy("")), added(haproxy(SPLICE)), added(Director(node, LVSD).start())
    return [
        {
            "case": name,
            "HAProxy": round(copying[name]),
            "with splice": round(splicing[name]),
            "lvsd": round(ours[name]),
            "ratio": round(ours[name] / splicing[name], 3),
            "at most": 1.0,
        }
        for name in routed
    ]


def run(ctx) -> list[dict]:
    packages.ensure("test", "compare")
    return json.loads(
        ctx.vm(
            ["/usr/bin/python3", __file__, "measure"],
            "--icount",
            "--ipvs",
            "none",
            "--timeout",
            "1200",
        )
    )


if __name__ == "__main__":
    if sys.argv[1] == "serve":
        serve()
    with Cluster(NAT) as made:
        print(json.dumps(measure(made)))

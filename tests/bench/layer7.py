# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench layer7`: lvsd-proxy beside HAProxy and nginx of Debian 12 and 13.

LVSD_BENCH_ONLY is a regular expression that chooses rows by name, such as "browser|gRPC" or "late". LVSD_BENCH_SCALE=4 divides
the numbers of requests, rounds and certificates.

The workloads of _layer7_loads.py run against all peers; _layer7_peers.py says how these are tuned. Instructions are those of the proxy's
processes, kernel included. They say little about the time that cryptography takes, so every row in which TLS ends at the proxy is
timed on this machine. "certificates" has 2,000 of them, and renews one.

The other rows are in this file, and have only this machine's HAProxy as their peer.

The rows "late" compare late binding with HAProxy in TCP mode, which splices the large answer. Their requests (ab) are HTTP, so that
the handshakes of TLS do not hide the difference. They count the instructions of client, director and server together.
The row of bytes is the kernel's memory for each idle connection, and for HAProxy also that of its process.

"p99" is the 99th percentile of the latency, while 64 clients ask at half of HAProxy's greatest rate. It is measured on this
machine, as the median of rounds that alternate between the proxies. Each proxy has one processor, and client and server share
another.
"""

import itertools
import json
import os
import re
import socket
import statistics
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path

from bench import _layer7_loads as loads
from bench._layer7_peers import RELEASES
from labkit import packages, releases, topology, workshop
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.late import slab_bytes
from labkit.priority import on_processor
from labkit.say import LabError
from labkit.waiting import leaps_of_at_most, wait_for

HELP = "instructions, time and memory of lvsd-proxy, beside HAProxy and nginx"
NAT = topology.nat(directors=1, servers=1, clients=1)
DIRECTOR, SERVER = NAT.named("d1").address(), NAT.named("s1").address()
SCALE = int(os.environ.get("LVSD_BENCH_SCALE", "1"))
HOST = "site.example.org"

NGINX = """
daemon off; master_process off; pid {folder}/nginx.pid; events {{ worker_connections 4000; }} worker_rlimit_nofile 5000;
http {{
    access_log off; keepalive_requests 1000000;
    server {{ listen 80; return 200 "{body}"; }}
    server {{ listen 81; keepalive_timeout 0; location / {{ return 200 "{body}"; }} }}
    server {{ listen 82; root {folder}; }}
}}
"""
HAPROXY = """
global
    nbthread 1
    maxconn 1200
    tune.pipesize 1048576
defaults
    mode http
    timeout connect 5s
    timeout client 30s
    timeout server 30s
    http-reuse always
frontend site
    bind :80
    option forwardfor
    use_backend api if {{ hdr(host) -i {host} }} {{ path_beg /api/ }}
    default_backend web
backend api
    server one {server}:80
backend web
    server one {server}:80
""" + "".join(
    f"""listen once{port}
    mode tcp
    bind :80{port}
    {"option splice-response" if port == 82 else ""}
    server one {{server}}:{port}
"""
    for port in (80, 81, 82)
)
LVSD = """
[virtual_service.plain]
address = "{director}:80"
routes = [{{ host = "{host}", path = "/api/", servers = ["{server}:80"] }}, {{ servers = ["{server}:80"] }}]
"""
LATE = "".join(
    f"""[virtual_service.once{port}]
address = "{DIRECTOR}:80{port}"
late_binding = "on"
forward = "nat"
routes = [{{ host = "{HOST}", servers = ["{SERVER}:{port}"] }}]
"""
    for port in (80, 81, 82)
)
# The server's port, the path, and the number of requests.
LATE_CASES = {
    "late: a request on an open connection": (80, "", 4000),
    "late: a connection with one request": (81, "", 2000),
    "late: an answer of 1 MB": (82, "large", 400),
}
LATE_BYTES = "late: an idle connection"
IDLE = 1000


def prepare(cluster):
    """Starts the server. Returns a function for each proxy that starts it."""
    client, node, folder = cluster["c1"], cluster["d1"], cluster.directory
    names = {"folder": folder, "host": HOST, "director": DIRECTOR, "server": SERVER, "body": "x" * 100}
    (folder / "nginx.conf").write_text(NGINX.format(**names))
    (folder / "haproxy.cfg").write_text(HAPROXY.format(**names))
    cluster["s1"].start("nginx", ["nginx", "-c", folder / "nginx.conf"])
    node.run(["ip", "address", "add", f"{NAT.gateway}/24", "dev", "eth1"])
    client.run(["ip", "route", "replace", SERVER, "via", DIRECTOR])
    return (
        lambda: node.start("haproxy", ["haproxy", "-f", folder / "haproxy.cfg"]),
        lambda: Director(node, LVSD.format(**names)).start(),
    )


def row(name: str, theirs: float, ours: float, aim, unit: str = "instructions") -> dict:
    number = next(number for number, release in RELEASES.items() if release == releases.here())
    return loads.row(name, unit, {f"lvsd/{number}": ours, f"HAProxy/{number}": theirs}, str(aim))


def idle_bytes(cluster, used) -> float:
    """The growth of used() with each connection that has had an answer."""

    def opened() -> socket.socket:
        session = socket.create_connection((DIRECTOR, 8080), 30)
        session.sendall(f"GET / HTTP/1.1\r\nHost: {HOST}\r\n\r\n".encode())
        assert session.recv(1000).startswith(b"HTTP/1.1 200")
        return session

    before = used()
    with ExitStack() as sessions:
        cluster["c1"].in_namespace(lambda: [sessions.enter_context(opened()) for _ in range(IDLE)])
        return (used() - before) / IDLE


def measure_late(cluster) -> list[dict]:
    def spent(url: str, count: int) -> float:
        told = cluster["c1"].run(["ab", "-k", "-c8", f"-n{count}", "-H", f"Host: {HOST}", url]).stdout
        assert re.search(r"Failed requests: *0\n", told) and "Non-2xx" not in told, told
        return count * 1e9 / float(re.search(r"Requests per second: *([\d.]+)", told)[1])

    def each(url: str, count: int) -> float:
        with leaps_of_at_most(0.001):
            wait_for(lambda: spent(url, 16), 20, f"{url} answers")
        return (spent(url, 32 + count) - spent(url, 32)) / count

    def costs() -> dict:
        return {
            name: each(f"http://{DIRECTOR}:80{port}/{path}", count // SCALE)
            for name, (port, path, count) in LATE_CASES.items()
        }

    def in_table() -> int:
        buckets = int(re.search(r"size=(\d+)", cluster["d1"].run(["cat", "/proc/net/ip_vs"]).stdout)[1])
        return slab_bytes("ip_vs_late") + 8 * buckets

    start_haproxy, _ = prepare(cluster)
    (cluster.directory / "large").write_bytes(bytes(1_000_000))
    haproxy = start_haproxy()
    theirs = costs()
    # Half of the sockets are those of client and server.
    their_bytes = idle_bytes(
        cluster,
        lambda: slab_bytes("TCP|sock_inode_cache") // 2
        + 4096 * int(Path(f"/proc/{haproxy.pid}/statm").read_text().split()[1]),
    )
    haproxy.stop()
    with leaps_of_at_most(0.001):
        director = Director(cluster["d1"], LATE).start()
        wait_for(
            lambda: "late binding: used" in director.screen("once80") and "lvsd-proxy is running" in director.log(),
            60,
            "lvsd binds late",
        )
    our_bytes, ours = idle_bytes(cluster, in_table), costs()
    served = cluster["d1"].run(["cat", "/proc/net/ip_vs_conn"]).stdout.count(" 00000000 ")
    assert (
        served <= 9 * 8
    ), f"lvsd-proxy has served {served}; each run of ab opens up to 8 connections that it does not use"
    return [
        *(row(name, theirs[name], ours[name], "-") for name in LATE_CASES),
        row(LATE_BYTES, their_bytes, our_bytes, "200 bytes", "bytes"),
    ]


def latency(cluster) -> dict:
    log = cluster.directory / "times"

    def load(start, *options) -> list[int]:
        """The microseconds of each request in two seconds."""
        with on_processor(-1):
            proxy = start()
        wait_for(lambda: cluster["c1"].run(["curl", "-sf", DIRECTOR]), 20, "the proxy answers")
        log.unlink(missing_ok=True)
        with on_processor(0):
            cluster["c1"].run(
                [
                    "h2load",
                    "--h1",
                    "-c64",
                    "-D2",
                    "--warm-up-time=300ms",
                    f"--log-file={log}",
                    *options,
                    f"http://{DIRECTOR}/",
                ]
            )
        proxy.stop()
        return [int(line.split()[2]) for line in log.read_text().splitlines() if line.split()[1] == "200"]

    with on_processor(0):
        proxies = prepare(cluster)
    greatest = len(load(proxies[0])) / 2
    rounds = [
        [statistics.quantiles(load(start, f"--rps={greatest / 2 / 64:.0f}"), n=100)[-1] for start in proxies]
        for _ in range(max(1, 7 // SCALE))
    ]
    return row(f"p99 at {greatest / 2:.0f}/s", *map(statistics.median, zip(*rounds)), 1.0, "us")


def run(ctx) -> list[dict]:
    folder = Path(__file__).parent
    python = ["env", f"OPENSSL_CONF={folder}/_layer7_openssl.cnf", "/usr/bin/python3"]

    def counted(ipvs: str, *command: str) -> list[dict]:
        return json.loads(ctx.vm([*python, *command], "--icount", "--ipvs", ipvs, "--timeout", "3600"))

    def timed() -> list[dict]:
        done = subprocess.run([*python, loads.__file__, json.dumps([prefixes(), only, False])], stdout=subprocess.PIPE)
        if done.returncode != 0:
            raise LabError("a workload has failed; the reason is above")
        return json.loads(done.stdout)

    def prefixes() -> dict:
        """The programs that were built here run on this release and on later ones."""
        usable = itertools.dropwhile(lambda each: each[1] != releases.here(), RELEASES.items())
        return {
            number: workshop.command(release, ("peers",), shared=(Path(tempfile.gettempdir()), ctx.bin, folder))
            for number, release in usable
        }

    def on_this_machine() -> list[dict]:
        with Cluster(NAT) as cluster:
            return [latency(cluster)]

    def names(is_counted: bool) -> list[str]:
        return [name for load in loads.chosen("", is_counted) for name in load.rows]

    only = os.environ.get("LVSD_BENCH_ONLY", "")
    parts = [
        (
            "instructions, in a virtual machine",
            names(True),
            lambda: counted("none", loads.__file__, json.dumps([prefixes(), only, True])),
        ),
        ("time and memory", names(False), timed),
        ("late binding, in a virtual machine", [*LATE_CASES, LATE_BYTES], lambda: counted("bundled", __file__)),
        ("latency", ["p99"], on_this_machine),
    ]
    parts = [(title, part) for title, rows, part in parts if any(re.search(only, name) for name in rows)]
    if not parts:
        raise LabError(f"no row of this benchmark matches LVSD_BENCH_ONLY={only}")
    packages.ensure("test", "compare")
    rows = []
    for number, (title, part) in enumerate(parts, 1):
        ctx.say(f"part {number} of {len(parts)}: {title}")
        rows += part()
    return rows


if __name__ == "__main__":
    with Cluster(NAT) as made:
        print(json.dumps(measure_late(made)))

# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of dead_server.py that runs in the machine. Prints the rows as JSON."""

import collections
import json
import random
import re
import signal
import socket
import statistics
import threading
import time
from pathlib import Path

from labkit import topology
from labkit.cluster import Cluster, enter_namespace
from labkit.director import Director
from labkit.soak.site import NGINX
from labkit.waiting import leaps_of_at_most, wait_for

KILLS = 14  # the soak had 54 events "dead server"; half are a return and a quarter a power cut
WATCH = {80: False, 81: True}  # by port
CLIENTS, PAUSE_S = 2, 0.5  # for each service


def start_server(node):
    (node.directory / "nginx.conf").write_text(NGINX.replace("listen 80;", "listen 80; listen 81;"))
    return node.start("nginx", ["nginx", "-p", node.directory, "-c", "nginx.conf"])


def client(cluster, port: int, counts: collections.Counter, ends: threading.Event) -> None:
    enter_namespace(cluster["c1"].namespace)
    while not ends.wait(PAUSE_S * random.uniform(0.5, 1.5)):
        counts["requests"] += 1
        try:
            with socket.create_connection((cluster.topology.vip, port), 30) as connection:
                connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                counts["failed otherwise"] += not connection.recv(1000)
        except OSError as error:
            counts["refused" if isinstance(error, ConnectionRefusedError) else "failed otherwise"] += 1


def wait_for_servers(director: Director, port: int, count: int, interval: float) -> None:
    table, usable = Path(f"/proc/{director.process.pid}/net/ip_vs"), re.compile(rf":{port:04X} +Route +1 ")
    wait_for(lambda: len(usable.findall(table.read_text())) == count, 60, f"port {port} has {count} servers", interval)


def main(cluster) -> list[dict]:
    vip, nodes, ends = cluster.topology.vip, cluster.with_role(topology.SERVER), threading.Event()
    servers = {node: start_server(node) for node in nodes}
    cluster["d1"].run(["ip", "address", "add", vip, "dev", "eth0"])
    director = Director(
        cluster["d1"],
        "".join(
            f"""
[virtual_service.port{port}]
address = "{vip}:{port}"
forward = "dr"
scheduler = "rr"
servers = {[node.address() for node in nodes]}
check = {{ kind = "http", interval = "2s", timeout = "2s", watch = {str(watch).lower()} }}
"""
            for port, watch in WATCH.items()
        ),
    ).start()
    counts = {port: collections.Counter({"requests": 0, "refused": 0, "failed otherwise": 0}) for port in WATCH}
    took_ms = {port: [] for port in WATCH}
    for port in WATCH:
        wait_for_servers(director, port, 3, 0.2)
        for _ in range(CLIENTS):
            threading.Thread(target=client, args=(cluster, port, counts[port], ends), daemon=True).start()
    for _ in range(KILLS):
        time.sleep(random.uniform(0, 2))  # any moment between two checks
        node, killed = random.choice(nodes[1:]), time.monotonic()
        servers[node].send(signal.SIGKILL)
        for port, interval in ((81, 0.002), (80, 0.1)):
            wait_for_servers(director, port, 2, interval)
            took_ms[port].append(round(1000 * (time.monotonic() - killed)))
        servers[node] = start_server(node)
        for port in WATCH:
            wait_for_servers(director, port, 3, 0.2)
    ends.set()
    return [
        {
            "watch": watch,
            "kills": KILLS,
            **counts[port],
            "out after ms, median": statistics.median_low(took_ms[port]),
            "at most": max(took_ms[port]),
        }
        for port, watch in WATCH.items()
    ]


if __name__ == "__main__":
    with leaps_of_at_most(0.01), Cluster(topology.dr(directors=1, servers=3)) as made:
        print(json.dumps(main(made)))

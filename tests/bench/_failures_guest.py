# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of failures.py that runs in the machine. Prints one line of JSON."""

import json
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from labkit.cluster import Cluster
from labkit.director import Director
from labkit.loading import load

TESTS = Path(__file__).resolve().parents[1]

scene = load(TESTS / "vm/failures/test_failures.py")
PORTS = {name: 8000 + n for n, name in enumerate(load(TESTS / "bench/kernel.py").SCHEDULERS)}
PAUSE = 0.1  # seconds between two requests of a client


def connect_until(over: threading.Event, port: int) -> str:
    failed = tried = 0
    while not over.wait(PAUSE):
        tried += 1
        try:
            # NAT cannot tell two connections of one client's port to one server apart, so each service has its own client.
            socket.create_connection((scene.VIP, port), 5, (f"10.77.0.{201 + port % 100}", 0)).close()
        except ConnectionResetError:
            pass  # the dying server had accepted it
        except OSError:
            failed += 1
    return f"{failed}/{tried}"


def longest_silence(over: threading.Event, client) -> float:
    longest, answered = 0.0, time.monotonic()
    while not over.wait(PAUSE):
        longest = max(longest, time.monotonic() - answered)
        if client.ask():
            answered = time.monotonic()
    return round(longest, 1)


def lose(cluster, director, server, cuts_power: bool) -> None:
    if cuts_power:
        cluster.unplug(server.name)
    server.kill_all()
    time.sleep(8)  # longer than a client waits
    scene.start_server(server)
    cluster.plug(server.name)
    director.wait_servers("rr-tcp", {f"{cluster[name].address()}:80": "up" for name in ("s1", "s2")})
    time.sleep(1.5)  # every service has checked it


def main() -> None:
    over = threading.Event()
    with Cluster(scene.CLUSTER) as cluster, ThreadPoolExecutor(2 * len(PORTS)) as pool:
        scene.prepare(cluster)
        client, check = cluster["c1"], 'interval = "1s", timeout = "900ms", rise = 1, fall = 2'
        director = Director(
            cluster["d1"],
            "".join(
                scene.config(
                    cluster,
                    f'address = "{scene.VIP}:{port}"\nprotocol = "{protocol}"\nscheduler = "{name}"',
                    check,
                    f"{name}-{protocol}",
                )
                for name, port in PORTS.items()
                for protocol in ("tcp", "udp")
            ),
        ).start()
        scene.wait_for(
            lambda: cluster["d1"].run(["ipvsadm", "-Sn"]).stdout.count("-w 1") == 4 * len(PORTS),
            90,
            "the table is written",
        )
        running = {
            name: {
                "TCP failed": pool.submit(client.in_namespace, lambda port=port: connect_until(over, port)),
                "UDP silent, s": pool.submit(longest_silence, over, scene.Datagrams(client, port)),
            }
            for name, port in PORTS.items()
        }
        try:
            for cuts_power in (False, True):
                for server in ("s1", "s2"):
                    lose(cluster, director, cluster[server], cuts_power)
        finally:
            over.set()
        print(
            json.dumps({name: {what: task.result() for what, task in tasks.items()} for name, tasks in running.items()})
        )


if __name__ == "__main__":
    main()

# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench health_change`: the processor time of lvsd and of a worker when one server fails or recovers.

Each route has a host, and either two servers of its own or the one group. The time of an equal period at rest is subtracted.
`watched`: a D-Bus client has subscribed, so lvsd compares its whole status after each change.
LVSD_BENCH_ROUTES="2 500" chooses the sizes.
"""

import os
import socket
import time

from labkit import topology
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.waiting import wait_for

HELP = "processor time for one change of health, with 2 to 5,000 routes"
SIZES = [int(each) for each in os.environ.get("LVSD_BENCH_ROUTES", "2 500 5000").split()]
CHANGES, PAUSE = 6, 2  # seconds for each
HEAD = """global.workers = 1
[server_group.checked]
servers = ["127.0.0.1:81", { address = "127.0.0.1:82", check = { kind = "tcp", interval = "1s", rise = 1, fall = 1 } }]
[virtual_service.site]
address = "127.0.0.1:80"
"""


def config(routes: int, is_shared: bool) -> str:
    def target(n: int) -> str:
        return (
            'group = "checked"'
            if is_shared or n == 0
            else f"servers = {[f'127.{k}.{n // 250}.{n % 250 + 1}:81' for k in (1, 2)]}"
        )

    return (
        HEAD
        + "routes = [\n"
        + "".join(f'{{ host = "h{n}.example.org", {target(n)} }},\n' for n in range(routes))
        + "]\n"
    )


def measure(node, routes: int, is_shared: bool, is_watched: bool) -> dict:
    director = Director(node, config(routes, is_shared)).start()
    pids = [director.process.pid, *wait_for(lambda: director.children("lvsd-proxy"), 120, "the worker runs")]

    def spent() -> list[float]:
        return [time.clock_gettime_ns(~pid << 3 | 2) / 1e6 for pid in pids]  # as clock_getcpuclockid(3)

    def verdicts() -> int:
        return director.log().count("server-state: 127.0.0.1:82 ")

    wait_for(verdicts, 120, "the server is down")
    if is_watched:
        node.start("watch", ["lvsctl", "--socket", director.socket, "events", "-f"])
    time.sleep(3 * PAUSE)
    first, before = spent(), verdicts()
    time.sleep(CHANGES * PAUSE)
    second = spent()
    for _ in range(CHANGES // 2):
        with node.in_namespace(lambda: socket.create_server(("127.0.0.1", 82))):
            time.sleep(PAUSE)
        time.sleep(PAUSE)
    lvsd, worker = (round((c - 2 * b + a) / CHANGES, 2) for a, b, c in zip(first, second, spent()))
    assert verdicts() - before == CHANGES, director.log()
    director.stop()
    return {
        "routes": routes,
        "pools": 1 if is_shared else routes,
        "watched": is_watched,
        "lvsd_ms": lvsd,
        "worker_ms": worker,
    }


def run(ctx) -> list[dict]:
    rows = []
    for routes in SIZES:
        for is_shared, is_watched in ((False, False), (True, False), (False, True)):
            with Cluster(topology.nat(directors=1, servers=1, clients=1)) as cluster:
                rows.append(measure(cluster["d1"], routes, is_shared, is_watched))
    return rows

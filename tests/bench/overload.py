# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench overload`: one pool gets three times its capacity, and then half of it. HAProxy runs beside lvsd.

A server has 8 workers, and a request takes 100 ms, even if its client leaves. Clients wait 3 s. A neighbour service gets a burst
of twice its limit every half second. `delivered` is the share of the capacity that reaches clients in the second half of the peak.
`recovery_s` lasts from the end of the peak to the last request that fails or takes more than 0.5 s.
"""

import asyncio
import socket
import time

from labkit import packages, topology
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.waiting import wait_for

HELP = "a pool at three times its capacity, and its neighbour, beside HAProxy"
LIMIT, WORK, PATIENCE, SLOW, PEAK, CALM = 8, 0.1, 3, 0.5, 10, 6  # requests, and then seconds
CAPACITY = LIMIT / WORK
PORTS = BUSY, NEIGHBOUR = 80, 81


def start_lvsd(node, timeout: str):
    return Director(node, "global.workers = 1\n" + "".join(
        f'[virtual_service.s{port}]\naddress = "127.0.0.1:{port}"\nupper_threshold = {LIMIT}\nqueue_timeout = "{timeout}"\n'
        f'routes = [{{ servers = ["127.0.0.2:{port}"] }}]\n' for port in PORTS)).start()


def start_haproxy(node, timeout: str):
    file = node.directory / "haproxy.cfg"
    file.write_text("global\n nbthread 1\n maxconn 2000\ndefaults\n mode http\n option abortonclose\n timeout connect 3s\n"
                    f" timeout client 1m\n timeout server 1m\n timeout queue {timeout}\n" + "".join(
                        f"listen s{port}\n bind 127.0.0.1:{port}\n server s 127.0.0.2:{port} maxconn {LIMIT}\n" for port in PORTS))
    return node.start("haproxy", ["haproxy", "-f", file])


async def start_server(port: int):
    workers = asyncio.Semaphore(LIMIT)

    async def serve(reader, writer):
        try:
            if await reader.read(4096):
                async with workers:
                    await asyncio.sleep(WORK)
                writer.write(b"HTTP/1.1 204 OK\r\nConnection: close\r\n\r\n")
        except (ConnectionError, asyncio.CancelledError):
            pass
        writer.close()
    return await asyncio.start_server(serve, "127.0.0.2", port)


async def request(port: int, delay: float) -> tuple[float, float | None]:
    """Returns `delay`, and the seconds that a success took."""
    await asyncio.sleep(delay)
    began = time.monotonic()
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
    try:
        is_served = b" 204 " in await asyncio.wait_for(reader.readline(), PATIENCE)
    except (ConnectionError, TimeoutError):
        is_served = False
    writer.close()
    return delay, time.monotonic() - began if is_served else None


async def load() -> dict:
    def evenly(start: float, seconds: float, rate: float) -> list[float]:
        return [start + i / rate for i in range(round(seconds * rate))]

    async with await start_server(BUSY), await start_server(NEIGHBOUR):
        busy, neighbour = await asyncio.gather(
            asyncio.gather(*(request(BUSY, at) for at in evenly(0, PEAK, 3 * CAPACITY) + evenly(PEAK, CALM, CAPACITY / 2))),
            asyncio.gather(*(request(NEIGHBOUR, at) for at in evenly(0, PEAK + CALM, 2) * 2 * LIMIT)))
    delivered = sum(took is not None and PEAK / 2 <= at + took < PEAK for at, took in busy)
    last_bad = max(at for at, took in busy if took is None or took > SLOW)
    return {"delivered": round(delivered / (CAPACITY * PEAK / 2), 2),
            "recovery_s": round(max(last_bad - PEAK, 0), 1) if last_bad < PEAK + CALM - SLOW else f"> {CALM - SLOW}",
            "neighbour_failures": sum(took is None for _, took in neighbour)}


def run(ctx) -> list[dict]:
    packages.ensure("test", "compare")
    rows = []
    for timeout in ("1s", "30s"):
        for name, start in (("HAProxy", start_haproxy), ("lvsd", start_lvsd)):
            with Cluster(topology.nat(directors=1, servers=1, clients=1)) as cluster:
                node = cluster["d1"]
                start(node, timeout)
                wait_for(lambda: node.in_namespace(lambda: socket.create_connection(("127.0.0.1", NEIGHBOUR))), 60, "it listens").close()
                rows.append({"proxy": name, "queue_timeout": timeout, **node.in_namespace(lambda: asyncio.run(load()))})
    return rows

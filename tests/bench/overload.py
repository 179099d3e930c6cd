# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench overload`: one pool gets three times its capacity, and then half of it. HAProxy runs beside lvsd.

A server has 8 workers, and a request takes 100 ms, even if its client leaves. A neighbour service gets a burst of twice its limit
every half second. Both proxies have two workers, and the same limits and queue timeout: lvsd's default of 5 s, or 1 s, which suits the
impatient clients. HAProxy has `option abortonclose`.

`delivered` is the share of the capacity that reaches clients during the peak, and `sustained` that in its second half. `recovery_s` lasts
from the end of the peak to the last request that fails or takes more than 0.5 s. `lag_ms` is the longest delay of the load generator;
above 50 the machine was too busy.
"""

import asyncio
import resource
import time
from contextlib import closing

from labkit import packages, topology
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.waiting import wait_for

HELP = "a pool at three times its capacity, and its neighbour, beside HAProxy"
LIMIT, WORK, SLOW, PEAK, CALM = 8, 0.1, 0.5, 10, 8  # requests, and then seconds
CASES = (("5s", 3), ("5s", 30), ("1s", 3))  # the queue timeout, and the seconds that a client waits
CAPACITY = LIMIT / WORK
PORTS = BUSY, NEIGHBOUR = 80, 81


def start_lvsd(node, timeout: str):
    return Director(
        node,
        "global.workers = 2\n"
        + "".join(
            f'[virtual_service.s{port}]\naddress = "127.0.0.1:{port}"\nupper_threshold = {LIMIT}\nqueue_timeout = "{timeout}"\n'
            f'routes = [{{ servers = ["127.0.0.2:{port}"] }}]\n'
            for port in PORTS
        ),
    ).start()


def start_haproxy(node, timeout: str):
    file = node.directory / "haproxy.cfg"
    file.write_text(
        "global\n nbthread 2\n maxconn 4000\ndefaults\n mode http\n option abortonclose\n timeout connect 3s\n"
        f" timeout client 1m\n timeout server 1m\n timeout queue {timeout}\n"
        + "".join(
            f"listen s{port}\n bind 127.0.0.1:{port}\n server s 127.0.0.2:{port} maxconn {LIMIT}\n" for port in PORTS
        )
    )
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


async def is_served(port: int, patience: float) -> bool:
    try:
        async with asyncio.timeout(patience):
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            with closing(writer):
                writer.write(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
                return b" 204 " in await reader.readline()
    except (ConnectionError, TimeoutError):
        return False


async def is_ready() -> bool:
    async with await start_server(BUSY), await start_server(NEIGHBOUR):
        return all([await is_served(port, 5) for port in PORTS])


def evenly(start: float, seconds: float, rate: float) -> list[float]:
    return [start + i / rate for i in range(round(seconds * rate))]


async def load(patience: float) -> dict:
    start, lags = time.monotonic() + 0.5, []

    async def request(port: int, at: float) -> tuple[float, float | None]:
        """Returns `at`, and the seconds that a success took."""
        await asyncio.sleep(start + at - time.monotonic())
        lags.append(time.monotonic() - start - at)
        return at, time.monotonic() - start - at if await is_served(port, patience) else None

    def share_since(first: float) -> float:
        return round(
            sum(took is not None and first <= at + took < PEAK for at, took in busy) / (CAPACITY * (PEAK - first)), 2
        )

    async with await start_server(BUSY), await start_server(NEIGHBOUR):
        busy, neighbour = await asyncio.gather(
            asyncio.gather(
                *(request(BUSY, at) for at in evenly(0, PEAK, 3 * CAPACITY) + evenly(PEAK, CALM, CAPACITY / 2))
            ),
            asyncio.gather(*(request(NEIGHBOUR, at) for at in evenly(0, PEAK + CALM, 2) * 2 * LIMIT)),
        )
    last_bad = max(at for at, took in busy if took is None or took > SLOW)
    return {
        "delivered": share_since(0),
        "sustained": share_since(PEAK / 2),
        "recovery_s": round(max(last_bad - PEAK, 0), 1) if last_bad < PEAK + CALM - SLOW else f"> {CALM - SLOW}",
        "neighbour_failures": sum(took is None for _, took in neighbour),
        "lag_ms": round(1000 * max(lags)),
    }


def run(ctx) -> list[dict]:
    packages.ensure("test", "compare")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    rows = []
    for timeout, patience in CASES:
        for name, start in (("HAProxy", start_haproxy), ("lvsd", start_lvsd)):
            with Cluster(topology.nat(directors=1, servers=1, clients=1)) as cluster:
                node = cluster["d1"]
                start(node, timeout)
                wait_for(lambda: node.in_namespace(lambda: asyncio.run(is_ready())), 60, "both services answer")
                result = node.in_namespace(lambda: asyncio.run(load(patience)))
                rows.append({"proxy": name, "queue_timeout": timeout, "patience_s": patience, **result})
    return rows

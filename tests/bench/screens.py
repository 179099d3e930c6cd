# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench screens`: the first screen of lvsctl with many services of five servers each.

Processor time is that of lvsctl and lvsd together. `status --all` fetches and prints the whole state, as `status` once did.
"""

import os
import statistics
import time
from pathlib import Path

from labkit.cluster import Cluster
from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, config
from labkit.terminal import Terminal

HELP = "time to the first screen of lvsctl status and top with 1,000 and 10,000 services, beside the whole state"


def worked(pid: int) -> float:
    """Milliseconds. A process that has ended still tells them until it is waited for."""
    return int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) / 1e6


def first_screen(director, command: str, last_words: str) -> tuple[float, float]:
    time.sleep(1.1)  # lvsd's last snapshot is old by then
    before, begun = worked(director.process.pid), time.monotonic()
    with Terminal(["sh", "-c", f"exec lvsctl --no-pager --socket {director.socket} {command}"]) as terminal:
        if last_words:
            terminal.shows(last_words)
        else:
            os.waitid(os.P_PID, terminal.process.pid, os.WEXITED | os.WNOWAIT)
        return 1000 * (time.monotonic() - begun), worked(terminal.process.pid) + worked(director.process.pid) - before


def run(ctx) -> list[dict]:
    rows = []
    for count in (1000, 10_000):
        services = "".join(
            f'[virtual_service.s{n}]\naddress = "{VIP}:{1000 + n}"\nforward = "nat"\n'
            f'servers = {[f"10.{n // 250}.{n % 250}.{host}:80" for host in range(1, 6)]}\n'
            for n in range(count)
        )
        with Cluster(DIRECTORS) as cluster:
            director = Director(cluster["d1"], config(150, interval="1s", more=services)).start("--log-level", "error")
            director.wait_routers("master", 120)
            whole = None
            for command, last_words in (
                ("status --all >/dev/null", ""),
                ("status", "servers are up"),
                ("top", "q quit"),
            ):
                ctx.say(f"{count} services: {command}")
                wall, processor = map(
                    statistics.median, zip(*(first_screen(director, command, last_words) for _ in range(5)))
                )
                whole = whole or processor
                rows.append(
                    {
                        "services": count,
                        "command": command.partition(" >")[0],
                        "first_screen_ms": round(wall),
                        "processor_ms": round(processor, 1),
                        "of the whole": round(processor / whole, 3),
                    }
                )
    return rows

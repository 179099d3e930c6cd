# SPDX-License-Identifier: GPL-2.0-or-later
"""The instructions of lvsd, with its system calls, from a check result that changes one weight until lvsd has seen that
weight in the kernel and is idle again. The size of the table must hardly matter. The machine counts instructions."""

import json
import os
import select
import socket
import statistics
import subprocess
import sys
import time
from pathlib import Path

HELP = "a check result that changes one weight, with 10 and 10,000 services and both modules (instructions)"
SIZES, ROUNDS, PORT = (10, 10_000), 9, 9000


def run(ctx):
    text = ctx.vm(
        ["/usr/bin/python3", Path(__file__).resolve()],
        "--icount",
        "--memory",
        "2048",
        "--timeout",
        "2400",
        "--ipvs",
        "bundled",
    )
    return [
        {
            "module": module,
            "10 services": few,
            "10,000 services": many,
            "times": round(many / few, 2),
            "wanted": "at most 1.5",
            "met": many <= 1.5 * few,
        }
        for module, (few, many) in json.loads(text).items()
    ]


def config(services: int) -> str:
    text = (
        '[virtual_service.checked]\naddress = "198.19.0.1:80"\nforward = "nat"\nservers = [{ address = "127.0.0.2:80", weight = 100 }]\n'
        f'check = {{ kind = "agent", address = "127.0.0.1", port = {PORT}, interval = "2100ms", timeout = "2s" }}\n'
    )
    return text + "".join(
        f'[virtual_service.s{i}]\naddress = "198.18.{i >> 8}.{i & 255}:80"\nforward = "nat"\nservers = ["10.1.{i >> 8}.{i & 255}:80"]\n'
        for i in range(1, services)
    )


def instructions(pid: int) -> int:
    return sum(int(file.read_text().split()[0]) for file in Path(f"/proc/{pid}/task").glob("*/schedstat"))


def measure(services: int, folder: Path) -> int:
    """This process is the agent. It has real-time priority, so it runs as soon as lvsd logs that the table is written."""
    folder.mkdir()
    (folder / "lvsd.toml").write_text(config(services))
    command = [
        "lvsd",
        "--config",
        folder / "lvsd.toml",
        "--socket",
        folder / "lvsd.sock",
        "--state-dir",
        folder / "state",
    ]
    with socket.create_server(("127.0.0.1", PORT)) as agent, subprocess.Popen(
        command, stderr=subprocess.PIPE, bufsize=0
    ) as lvsd:
        found, settled = [], None
        while len(found) < ROUNDS:
            while select.select([lvsd.stderr], [], [], 0.5)[
                0
            ]:  # with a full pipe, lvsd would still be logging its start
                lvsd.stderr.read(1 << 16)
            with agent.accept()[0] as asked:
                settled = settled or time.monotonic() + 20  # the start is over by then
                is_round = time.monotonic() > settled
                before = instructions(lvsd.pid)
                try:
                    asked.sendall(b"%d%%\n" % (50 + len(found) if is_round else 100))
                except ConnectionResetError:
                    if is_round:  # while lvsd starts, this process reads its log and may answer too late
                        raise
                    print(f"{services} services: a check timed out while lvsd started", file=sys.stderr)
            if is_round:
                next(line for line in lvsd.stderr if b"table written to the kernel" in line)
                time.sleep(0.1)  # the snapshot of the status follows within 20 ms
                found.append(instructions(lvsd.pid) - before)
        lvsd.terminate()
        lvsd.communicate()
    return statistics.median_low(found)


def main() -> None:
    from bench._kernel_guest import load_module, unload_modules

    os.sched_setscheduler(0, os.SCHED_FIFO | os.SCHED_RESET_ON_FORK, os.sched_param(1))
    results = {}
    for module in ("ours", "stock"):
        unload_modules()
        load_module(module)
        results[module] = [measure(services, Path(f"/tmp/{module}-{services}")) for services in SIZES]
        print(f"{module}: {results[module]}", file=sys.stderr, flush=True)
    print(json.dumps(results))


if __name__ == "__main__":
    main()

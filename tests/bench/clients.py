# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench clients`: finding the heaviest of 1,000,000 connections, with `lvsctl clients` and with ipvsadm, sort and uniq.

The machine counts instructions, those of lvsd and of the kernel too; tests/bench/_clients_guest.py runs there. One client has
a hundredth of the connections, and each other one has its own address. Both commands must name that client.
The kernel's own module lists slowly, so lvsd stops early there: "entries read" says where.
LVSD_BENCH_SCALE=10 divides the number of connections, and LVSD_BENCH_ONLY=ours or stock chooses the module.
"""

import json
import os
import re
import subprocess
from pathlib import Path

from labkit.loading import load

HELP = (
    "instructions to find the heaviest client among 1,000,000 connections: lvsctl clients beside ipvsadm, sort and uniq"
)
HERE = Path(__file__).resolve().parent


def run(ctx) -> list[dict]:
    count = 1_000_000 // int(os.environ.get("LVSD_BENCH_SCALE", "1")) // 200 * 200
    modules = [name for name in ("ours", "stock") if re.search(os.environ.get("LVSD_BENCH_ONLY", ""), name)]
    with ctx.temporary() as folder:
        program = Path(folder, "sync-load")
        subprocess.run([*load(HERE / "kernel.py").COMPILE, "-o", program, HERE / "_sync_load.cpp"], check=True)
        text = ctx.vm(
            [
                "/usr/bin/python3",
                HERE / "_clients_guest.py",
                program,
                ctx.program("lvsd"),
                ctx.program("lvsctl"),
                count,
                *modules,
            ],
            "--icount",
            "--memory",
            "2048",
            "--timeout",
            "7200",
            "--ipvs",
            "bundled",
        )
    rows = [json.loads(line) for line in text.splitlines() if line.startswith("{")]
    for row in rows:
        ratio = row["lvsctl"] / row["ipvsadm"]
        row.update(ratio=ratio, wanted="at most 0.2", met="yes" if ratio <= 0.2 else "NO")
    return rows

# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench sync`: the cost of synchronisation in instructions, the kernel's own module beside ours.

One machine that counts instructions measures both; tests/bench/_sync_guest.py runs there. A connection is a handshake, a
request and its end, and they come as fast as the machine can make them. The sender's cost is what it needs more than
without daemons. Both costs include the kernel's IP layer and a tap device; the expiry of connections is in neither.
Our tables grow in a work item, which counts for the sender also where it is the receiver's.
"multicast" is what ours does beside a director with the kernel's module. Two of ours use "unicast", or "authenticated".

A director that joins is measured with both directors on one CPU, so its time is the sum of theirs.
LVSD_BENCH_SCALE=4 divides the numbers of connections.
"""

import json
import os
import subprocess
from pathlib import Path

from labkit.loading import load

HELP = "instructions per synchronised connection and for a director that joins: the kernel's IPVS beside ours"
HERE = Path(__file__).resolve().parent


def run(ctx) -> list[dict]:
    scale = int(os.environ.get("LVSD_BENCH_SCALE", "1"))
    joined = 1_000_000 // scale // 40 * 40
    with ctx.temporary() as folder:
        program = Path(folder, "sync-load")
        subprocess.run([*load(HERE / "kernel.py").COMPILE, "-o", program, HERE / "_sync_load.cpp"], check=True)
        text = ctx.vm(
            ["/usr/bin/python3", HERE / "_sync_guest.py", program, 20_000 // scale // 10 * 10, joined],
            "--icount",
            "--memory",
            "2048",
            "--timeout",
            "1800",
            "--ipvs",
            "bundled",
        )
    results = [json.loads(line) for line in text.splitlines() if line.startswith("{")]
    return rows({(result["way"], result["name"]): result["value"] for result in results}, joined)


def _row(what: str, ours: float, other: float | None = None, most: float | None = None) -> dict:
    ratio = ours / other if other else ""
    return {
        "what": what,
        "ours": round(ours),
        "compared with": round(other) if other else "",
        "ratio": ratio,
        "wanted": f"at most {most}" if most else "",
        "met": "" if not most else "yes" if ratio <= most else "NO",
    }


def rows(values: dict, joined: int) -> list[dict]:
    out = []
    for way in ("unicast", "authenticated", "multicast"):
        for forward in ("DR", "NAT"):
            for end in ("sender", "receiver"):
                name = f"{forward}/{end}"
                out.append(
                    _row(
                        f"{way}, {forward}, {end}: to stock",
                        values[way, name],
                        values["stock", name],
                        None if way == "multicast" else 0.5,
                    )
                )
    out += [
        _row(f"authenticated, DR, {end}: a datagram for each connection", values["authenticated", f"DR/few/{end}"])
        for end in ("sender", "receiver")
    ]
    return out + [
        _row(
            f"join, each of {joined}: to reading ip_vs_conn",
            values["ours", "join"] / joined,
            values["ours", "read"] / joined,
            1,
        ),
        _row("of that, the joiner", values["ours", "join, receiver"] / joined),
        _row("bytes of a connection", values["ours", "slab"], 128, 1),
    ]

# SPDX-License-Identifier: GPL-2.0-or-later
"""The cost of changes and questions on a large site, beside keepalived and HAProxy.

All run in one machine that counts instructions, so a millisecond is a million of them. lvsd has our module, and keepalived
the kernel's. A cost includes all processes of the balancer and the command, until they are idle again.
LVSD_BENCH_SERVERS sets the large size, and LVSD_BENCH_PARTS chooses among the parts below.
"""

import json
import os
from pathlib import Path

from labkit import packages

HELP = "a verdict, a drain, a reload, a list and memory with 10,000 servers, and 500 routers; beside the peers (instructions)"

# For each part: a figure of lvsd, the figure to which it is compared, and the highest ratio that is wanted.
PARTS = {
    "servers": [
        ("a verdict, ms", "100 servers", 2),
        ("a drain, ms", "100 servers", 2),
        ("the status, ms", "100 servers", 2),
        ("a watched verdict, ms", "100 servers", 2),
        ("a watched drain, ms", "100 servers", 2),
        ("a reload with one change, ms", "HAProxy", 0.5),
        ("memory after two reloads, MB", "HAProxy", 0.8),
    ],
    "lists": [("a change of one list, ms", "60 servers", 2)],
    "deaths": [("three in ten servers die, ms", "keepalived", 2.5)],
    "routers": [("500 routers at rest, ms/s", "keepalived", 2)],
}


def run(ctx) -> list[dict]:
    parts = os.environ.get("LVSD_BENCH_PARTS", " ".join(PARTS)).split()
    if not parts or set(parts) - set(PARTS):
        raise SystemExit(f"LVSD_BENCH_PARTS takes {', '.join(PARTS)}")
    servers = os.environ.get("LVSD_BENCH_SERVERS", "10000")

    packages.ensure("compare", "peers")
    command = ["/usr/bin/python3", Path(__file__).resolve().with_name("_scale_guest.py"), servers, *parts]
    figures = json.loads(ctx.vm(command, "--icount", "--memory", "3072", "--timeout", "7200", "--ipvs", "bundled"))
    return [row(name, figures[name], base, limit) for part in parts for name, base, limit in PARTS[part]]


def row(name: str, figures: dict, base: str, limit: float) -> dict:
    ratio = figures["lvsd"] / figures[base]
    return {
        "what": name,
        "lvsd": round(figures["lvsd"], 1),
        "compared to": base,
        "its figure": round(figures[base], 1),
        "times": round(ratio, 2),
        "wanted": f"at most {limit}",
        "met": ratio <= limit,
    }

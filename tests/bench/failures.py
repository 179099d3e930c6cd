# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench failures`: the cost of a dead server to the clients of every scheduler, with both modules.

NAT, two servers, a check every second with fall = 2. Each server's process is killed, and then each server loses power. A TCP
client connects ten times a second and waits 5 s. A UDP client keeps its port. _failures_guest.py runs in the machine.
"""

import json
from pathlib import Path

HELP = "failed connections and silence on UDP when a server dies: every scheduler, the kernel's IPVS beside ours"


def run(ctx) -> list[dict]:
    rows: dict[str, dict] = {}
    for module, name in (("stock", "stock"), ("bundled", "ours")):
        text = ctx.vm(
            ["/usr/bin/python3", Path(__file__).with_name("_failures_guest.py")],
            "--ipvs",
            module,
            "--memory",
            "2048",
            "--timeout",
            "600",
            "--kernel",
            "6.12",
        )  # Debian's 6.1 has no scheduler twos
        for scheduler, found in json.loads(text.splitlines()[-1]).items():
            rows.setdefault(scheduler, {"scheduler": scheduler}).update(
                {f"{name}: {what}": value for what, value in found.items()}
            )
    return list(rows.values())

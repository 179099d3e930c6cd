# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench active_fullnat`: what a further active director adds with full NAT.

The machine counts instructions. The same traffic straight to a server is subtracted. So the rest is the work of all
directors, and of the lab's bridge and router on the way to them. `capacity` is that of all directors together, in units of
a single one. _active_fullnat_guest.py runs in the machine.
"""

import json
from pathlib import Path

HELP = "capacity of one to four active directors with full NAT, by instructions"


def run(ctx) -> list[dict]:
    text = ctx.vm(
        ["/usr/bin/python3", Path(__file__).with_name("_active_fullnat_guest.py")],
        "--ipvs",
        "bundled",
        "--icount",
        "--memory",
        "2048",
        "--timeout",
        "3000",
    )
    rows = sorted(json.loads(text.splitlines()[-1]), key=lambda row: row["traffic"])
    for row in rows:
        one = next(each for each in rows if each["traffic"] == row["traffic"])
        row["capacity"] = round(row["directors"] * one["instructions"] / row["instructions"], 2)
    return rows

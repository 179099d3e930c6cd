# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench active`: how the capacity grows from two to eight active directors, with our module.

Short connections (six packets, direct routing) pass a Linux router with ECMP. The machine counts instructions. The same
packets to an address that the directors drop give the cost of everything else, which is subtracted. `growth` is what each
director beyond two adds on average, in units of one of the first two; 0.95 is wanted.
_active_guest.py runs in the machine.
"""

import json
from pathlib import Path

HELP = "connections per second of two to eight active directors, by instructions, with and without synchronisation"


def run(ctx) -> list[dict]:
    text = ctx.vm(
        ["/usr/bin/python3", Path(__file__).with_name("_active_guest.py"), "scale"],
        "--ipvs",
        "bundled",
        "--icount",
        "--memory",
        "2048",
        "--timeout",
        "3000",
    )
    rows = json.loads(text.splitlines()[-1])
    for row in rows:
        two = next(each for each in rows if each["sync"] == row["sync"])["instructions_per_connection"]
        capacity = row["directors"] * two / row["instructions_per_connection"]
        row["connections_per_1e9_instructions_of_each"] = round(
            row["directors"] * 1e9 / row["instructions_per_connection"]
        )
        row["growth"] = round((capacity - 2) / (row["directors"] - 2), 3) if row["directors"] > 2 else None
    return rows

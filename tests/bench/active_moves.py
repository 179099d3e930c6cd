# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench active_moves`: what saves a connection that a router moves to another director.

300 open connections move from one director to another: with the same servers, and after a fourth server was added to three.
_active_guest.py runs in the machine.
"""

import json
from pathlib import Path

HELP = "connections that break when they move to another director: by hashing, synchronisation or both; both modules"


def run(ctx) -> list[dict]:
    rows = []
    for module, name in (("stock", "stock"), ("bundled", "ours")):
        text = ctx.vm(
            ["/usr/bin/python3", Path(__file__).with_name("_active_guest.py"), "moves"],
            "--ipvs",
            module,
            "--memory",
            "2048",
            "--timeout",
            "1800",
        )
        rows += [{"module": name, **row} for row in json.loads(text.splitlines()[-1])]
    return rows

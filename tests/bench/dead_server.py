# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench dead_server`: the requests that a killed server refuses with direct routing, with and without `watch`.

It has the soak's servers, checks and new connections for direct routing, and as many kills as an hour of it. Two services
share the servers, so both see the same kills. The machine counts instructions. _dead_server_guest.py runs in it.
"""

import json
from pathlib import Path

HELP = "requests that killed servers refuse with direct routing, with and without `watch`"


def run(ctx) -> list[dict]:
    text = ctx.vm(
        ["/usr/bin/python3", Path(__file__).with_name("_dead_server_guest.py")],
        "--ipvs",
        "bundled",
        "--icount",
        "--timeout",
        "1800",
    )
    return json.loads(text.splitlines()[-1])

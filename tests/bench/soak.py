# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench soak`: labkit/soak in a machine. The directors' journal is build/test-logs/soak-journal.log afterwards.

The seed chooses the events, but the traffic and the emulator's timing differ in each run.
"""

import json
import os

from labkit import packages
from labkit.paths import BUILD

HELP = "an hour of changes and faults under traffic, with systemd and our module (LVSD_SOAK_SECONDS, LVSD_SEED)"


def run(ctx) -> list[dict]:
    seconds, logs = int(os.environ.get("LVSD_SOAK_SECONDS", "3600")), BUILD / "test-logs"
    packages.ensure("test", "demo")
    logs.mkdir(exist_ok=True)
    text = ctx.vm(
        [
            "/usr/bin/python3",
            "-m",
            "labkit.soak",
            seconds,
            os.environ.get("LVSD_SEED", "1"),
            logs,
        ],
        "--ipvs",
        "bundled",
        "--systemd",
        "--memory",
        "3072",
        "--timeout",
        str(seconds + 1200),
        "--rw",
        str(logs),
    )
    return json.loads(text.splitlines()[-1])

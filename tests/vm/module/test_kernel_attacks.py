# SPDX-License-Identifier: GPL-2.0-or-later
"""Attacks on our own module stay within their bounds; tests/kmod/vm/attacks.py says which."""

import subprocess
import sys
from pathlib import Path

import pytest

LAB = {"ipvs": "bundled", "memory": 2048, "icount": True, "timeout": 1200}
ATTACKS = Path(__file__).resolve().parents[2] / "kmod/vm/attacks.py"


@pytest.mark.parametrize(
    "attack",
    [
        "one_client",
        "drop_entry",
        "swept_client",
        "limit",
        "flood",
        "forged_syns",
        "pulses",
        "bystanders",
        "handshakes",
        "templates",
    ],
)
@pytest.mark.timeout(9000)  # this machine's clock leaps while it waits for the host; its timeout is in real time
@pytest.mark.long(unless=["one_client", "drop_entry", "limit", "forged_syns", "pulses", "handshakes"])
def test_it_stays_within_its_bounds(attack):
    done = subprocess.run(
        [sys.executable, ATTACKS, "--only", attack], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    assert done.returncode == 0 and "every bound holds" in done.stdout, done.stdout

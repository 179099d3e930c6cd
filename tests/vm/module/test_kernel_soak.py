# SPDX-License-Identifier: GPL-2.0-or-later
"""Five minutes of everything at once on our own module, or LVSD_SOAK_SECONDS; tests/kmod/vm/soak.py says what that is."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

LAB = {"size": "long", "ipvs": "bundled", "memory": 2048, "timeout": 5400}
SOAK = Path(__file__).resolve().parents[2] / "kmod/vm/soak.py"


@pytest.mark.timeout(5000)
def test_it_leaves_nothing():
    seconds = os.environ.get("LVSD_SOAK_SECONDS", "300")
    done = subprocess.run(
        [sys.executable, SOAK, "--seconds", seconds], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    subprocess.run(["modprobe", "ip_vs"], check=True)  # for the tests that follow
    assert done.returncode == 0 and "no complaint, no leak" in done.stdout, done.stdout

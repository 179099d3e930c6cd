# SPDX-License-Identifier: GPL-2.0-or-later
"""The benchmarks whose figures are in the documents run, each for a moment."""

import json
import os
import subprocess

import pytest

from labkit.bench import performance
from labkit.paths import TESTS

LAB = {"size": "long"}
pytestmark = pytest.mark.timeout(1500)

# The variables that make each benchmark short.
SHORT = {
    "availability": {"LVSD_BENCH_ROUNDS": "1", "LVSD_BENCH_STALLS": "1"},
    "kernel": {"LVSD_BENCH_SCALE": "50"},
    "layer7": {"LVSD_BENCH_SCALE": "10"},
    "soak": {"LVSD_SOAK_SECONDS": "60"},
}


@pytest.mark.parametrize("name", performance.BENCHMARKS)
def test_it_runs(name):
    done = subprocess.run(
        [TESTS / "lab", "bench", name, "--json"],
        env=os.environ | SHORT[name],
        text=True,
        stdin=subprocess.DEVNULL,
        capture_output=True,
    )
    assert done.returncode == 0, done.stderr[-4000:]
    assert json.loads(done.stdout)["results"][name]

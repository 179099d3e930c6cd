# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster simulator of the release build. ctest runs only a few histories, under the sanitizers."""

import shutil
import subprocess
from pathlib import Path

import pytest

LAB = {"size": "short"}


@pytest.mark.timeout(900)
def test_two_thousand_histories():
    done = subprocess.run(["cluster_sim", "--count", "2000"], text=True, capture_output=True, check=False)
    assert (done.returncode, done.stdout) == (0, "2000 schedules, 60000 steps\n"), done.stdout + done.stderr


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_it_finds_the_faults_of_the_past():
    script = Path(__file__).resolve().parents[2] / "sim/cluster/mutants.py"
    done = subprocess.run([script, Path(shutil.which("cluster_sim")).parents[1]], text=True, capture_output=True, check=False)
    assert done.returncode == 0 and done.stdout.endswith(" 0 survived\n"), done.stdout + done.stderr

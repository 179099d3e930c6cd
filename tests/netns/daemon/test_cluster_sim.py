# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster simulator must find faults that are planted again. Its histories are tests of ctest."""

import shutil
import subprocess
from pathlib import Path

import pytest


@pytest.mark.long
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("simulator", ["cluster", "witness", "availability"])
def test_it_finds_the_faults_of_the_past(simulator):
    script = Path(__file__).resolve().parents[2] / "sim/cluster/mutants.py"
    done = subprocess.run(
        [script, Path(shutil.which("cluster_sim")).parents[1], "--simulator", simulator],
        text=True,
        capture_output=True,
        check=False,
    )
    assert done.returncode == 0 and done.stdout.endswith(" 0 survived\n"), done.stdout + done.stderr

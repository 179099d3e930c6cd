# SPDX-License-Identifier: GPL-2.0-or-later
"""Some of every kind of case on the newest kernel. test_kernel_differential.py compares only a few there."""

import subprocess
import sys

import pytest

from release.test_kernel_differential import SOME, TESTS, compare

LAB = {"size": "long"}


@pytest.mark.timeout(3000)
def test_ours_does_what_the_newest_kernels_own_does(tmp_path):
    only = [word for pattern in (*SOME, "persistent_on_the_last_port*") for word in ("--only", pattern)]
    done = subprocess.run(
        [sys.executable, TESTS / "kmod/vm/differential.py", "--kernel", "new", *only, "--keep", tmp_path],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    assert done.returncode == 0 and " 0 differ" in done.stdout, done.stdout
    assert len(compare.load(tmp_path / "stock-0.json")) > 100

# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster simulator of the release build. ctest runs only a few histories, under the sanitizers."""

import subprocess

import pytest

LAB = {"size": "short"}


@pytest.mark.limit(900)
def test_two_thousand_histories():
    done = subprocess.run(["cluster_sim", "--count", "2000"], text=True, capture_output=True, check=False)
    assert (done.returncode, done.stdout) == (0, "2000 schedules, 60000 steps\n"), done.stdout + done.stderr

# SPDX-License-Identifier: GPL-2.0-or-later
"""The programs build and start in a clean root of the other release of Debian. This build is not optimised, to save
time. test_packages_other.py builds the programs that we ship."""

import os
import subprocess

import pytest

from labkit import releases, workshop
from labkit.paths import ROOT

LAB = {"size": "long", "beside": True}
SCRIPT = """
cmake --preset release -B build/plain -DCMAKE_BUILD_TYPE=None
cmake --build build/plain --target lvsd-all -j "$(nproc)"
build/plain/bin/lvsd --check --config docs/first.toml
build/plain/bin/lvsctl --help
"""


@pytest.mark.timeout(3000)
def test_it_builds_there():
    other = next(name for name in releases.SUITES if name != releases.here())
    done = subprocess.run(
        workshop.in_tree(other, ("build",), "sh", "-ec", SCRIPT),
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        env=dict(os.environ, CCACHE_BASEDIR=str(ROOT), CCACHE_NOHASHDIR="1"),
    )
    assert done.returncode == 0, done.stdout[-8000:]
    assert "Usage: " in done.stdout

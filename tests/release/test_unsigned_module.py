# SPDX-License-Identifier: GPL-2.0-or-later
"""A kernel that takes only signed modules, as with Secure Boot, still gets IPVS. Only a reboot ends sig_enforce, so
unsigned_module_story.sh has a machine of its own."""

import subprocess

import pytest

from labkit.paths import BUILD, ROOT


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("kernel", ["6.1", "6.12"])
def test_the_kernels_own_module_stands_in(kernel):
    done = subprocess.run(
        [
            ROOT / "tests/lab",
            "run",
            "--kernel",
            kernel,
            "--ipvs",
            "bundled",
            "--systemd",
            "--",
            "sh",
            ROOT / "tests/release/unsigned_module_story.sh",
            BUILD / "release",
        ],
        cwd=ROOT,
        text=True,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    assert done.returncode == 0, done.stdout

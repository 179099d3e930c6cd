# SPDX-License-Identifier: GPL-2.0-or-later
"""The demo with the kernel's module, beside keepalived alone."""

import pytest

from release.test_demo import demo, rows

LAB = {"size": "long"}


@pytest.mark.timeout(900)
def test_no_long_connection_breaks_with_the_kernels_module():
    done = demo("--compare", "--ipvs", "stock")
    assert done.returncode == 0, done.stderr
    assert "(direct routing) beside keepalived" in done.stdout and "lvsd has kept all 5 promises" in done.stdout
    assert rows(done.stdout)["in all"][1:3] == [0, 0]

# SPDX-License-Identifier: GPL-2.0-or-later
"""Random steps of an operator, with the kernel's module. $LVSD_SEED and $LVSD_STEPS choose other histories."""

import os

import pytest

from labkit import random_operator
from labkit.machine import units

LAB = {"size": "long", "systemd": True, "kernels": ["6.1"], "memory": 2048, "timeout": 10800}


@pytest.mark.timeout(5400)
@pytest.mark.parametrize("directors", ["pair", "active"])
def test_random_steps(make_cluster, directors):
    units.install()
    cluster = make_cluster(random_operator.network(directors == "active"))
    random_operator.Operator(cluster, int(os.environ.get("LVSD_SEED", 1))).run(int(os.environ.get("LVSD_STEPS", 30)))

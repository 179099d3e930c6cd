# SPDX-License-Identifier: GPL-2.0-or-later
"""Two waves of applications roll behind IPVS, with a real Consul. netns/providers/test_rolling.py has ten, and Kubernetes.

The machine counts instructions, so the delays do not depend on the speed of the emulator.
"""

import pytest

from labkit import topology
from labkit.discovery import Consul
from labkit.fleet import Rollout, assert_rolls
from labkit.waiting import leaps_of_at_most

LAB = {"size": "long", "kernels": ["6.1"], "ipvs": "bundled", "memory": 3072, "icount": True, "timeout": 3600}


def test_no_request_fails_or_reaches_another_application(make_cluster):
    if not Consul.is_available():
        pytest.skip(f"it needs {Consul.PACKAGE}, which netns/providers/test_rolling.py fetches")

    cluster = make_cluster(topology.nat(directors=2, servers=2))
    with leaps_of_at_most(0.05):
        assert_rolls(cluster, Consul(cluster["s1"]).start(), "nat", applications=2 * Rollout.WAVE)

# SPDX-License-Identifier: GPL-2.0-or-later
"""200 applications roll behind IPVS, with a real Kubernetes and a real Consul.

The machine counts instructions, so the delays do not depend on the speed of the emulator.
"""

import pytest

from labkit import topology
from labkit.discovery import Consul, Kubernetes
from labkit.fleet import assert_rolls
from labkit.waiting import leaps_of_at_most

LAB = {"size": "long", "kernels": ["6.1"], "ipvs": "bundled", "memory": 3072, "icount": True, "timeout": 7200}


@pytest.mark.parametrize("kind", [Kubernetes, Consul], ids=["kubernetes", "consul"])
def test_no_request_fails_or_reaches_another_application(make_cluster, kind):
    if not kind.is_available():
        pytest.skip(f"it needs {kind.PACKAGE}, which netns/providers/test_rolling.py fetches")

    cluster = make_cluster(topology.nat(directors=2, servers=2))
    with leaps_of_at_most(0.05):
        assert_rolls(cluster, kind(cluster["s1"]).start(), "nat")

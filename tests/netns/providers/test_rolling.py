# SPDX-License-Identifier: GPL-2.0-or-later
"""200 applications roll behind lvsd-proxy, with a real Kubernetes and a real Consul."""

import pytest

from labkit import topology
from labkit.discovery import Consul, Kubernetes
from labkit.fleet import assert_rolls

LAB = {"size": "long"}


@pytest.mark.parametrize("kind", [Kubernetes, Consul], ids=["kubernetes", "consul"])
def test_no_request_fails_or_reaches_another_application(make_cluster, kind):
    if not kind.is_available():
        pytest.skip(f"it needs micromamba, and {kind.PACKAGE} of conda-forge")

    cluster = make_cluster(topology.nat(directors=2, servers=2))
    assert_rolls(cluster, kind(cluster["s1"]).start(), "proxy")

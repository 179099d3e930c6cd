# SPDX-License-Identifier: GPL-2.0-or-later
import pytest

from labkit import topology
from netns._provider_client import Client


@pytest.fixture
def node(make_cluster):
    return make_cluster(topology.one_armed(directors=1, servers=0, clients=0))["d1"]


@pytest.fixture
def client(node):
    return Client(node)

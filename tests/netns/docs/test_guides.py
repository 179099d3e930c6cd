# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out the guides that need neither IPVS nor special servers."""

import pytest

from labkit.guides.networks import ONE_NETWORK
from labkit.guides.page import text_of
from labkit.guides.reader import Reader

LAB = {"size": "full"}


@pytest.mark.parametrize("guide", ["address-only", "layer7", "lists", "routes", "tcp-proxy"])
def test_the_guide_works(make_cluster, guide):
    reader = Reader(make_cluster(ONE_NETWORK))
    reader.follow(text_of(guide))
    reader.assert_healthy()

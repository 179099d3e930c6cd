# SPDX-License-Identifier: GPL-2.0-or-later
"""test_outages.py on our own module."""

from pathlib import Path

from labkit.loading import load

LAB = {"kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "timeout": 1200}

stock = load(Path(__file__).with_name("test_outages.py"))
test_an_outage_is_urgent = stock.test_an_outage_is_urgent
test_half_open_connections_are_a_finding_and_page_nobody = (
    stock.test_half_open_connections_are_a_finding_and_page_nobody
)

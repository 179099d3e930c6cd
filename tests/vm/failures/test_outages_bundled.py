# SPDX-License-Identifier: GPL-2.0-or-later
"""test_outages.py on our own module."""

from pathlib import Path

from labkit.loading import load

LAB = {"kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "timeout": 1200}

stock = load(Path(__file__).with_name("test_outages.py"))
test_an_outage_is_urgent = stock.test_an_outage_is_urgent
test_a_server_that_refuses_only_the_clients_is_taken_out_until_it_is_mended = (
    stock.test_a_server_that_refuses_only_the_clients_is_taken_out_until_it_is_mended
)

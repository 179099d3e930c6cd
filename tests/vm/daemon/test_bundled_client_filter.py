# SPDX-License-Identifier: GPL-2.0-or-later
"""`allow` and `deny` of services, on our own module."""

from pathlib import Path

from labkit.loading import load

LAB = {"size": "long", "kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "timeout": 900}

test_only_allowed_clients_reach_the_servers = load(
    Path(__file__).with_name("test_client_filter.py")
).test_only_allowed_clients_reach_the_servers

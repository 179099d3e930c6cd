# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsctl clients` and `block`, on our own module."""

from pathlib import Path

from labkit.loading import load

LAB = {"kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "timeout": 900}

test_the_heaviest_client_is_named_and_blocked = load(Path(__file__).with_name("test_clients.py")).test_the_heaviest_client_is_named_and_blocked

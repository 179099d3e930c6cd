# SPDX-License-Identifier: GPL-2.0-or-later
"""Random steps of an operator, with our own module."""

from pathlib import Path

from labkit.loading import load

LAB = {"size": "long", "systemd": True, "kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "timeout": 10800}

test_random_steps = load(Path(__file__).with_name("test_random_operator.py")).test_random_steps

# SPDX-License-Identifier: GPL-2.0-or-later
"""The tests of the whole daemon, on our own module."""

from pathlib import Path

from labkit.loading import load

LAB = {"size": "long", "ipvs": "bundled", "memory": 2048, "timeout": 900}

stock = load(Path(__file__).with_name("test_lvsd.py"))
globals().update({name: value for name, value in vars(stock).items() if name.startswith("test_") or name == "cluster"})

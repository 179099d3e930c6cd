# SPDX-License-Identifier: GPL-2.0-or-later
"""The tests of test_source_ports.py on our own module."""

from pathlib import Path

from labkit.loading import load

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

shared = load(Path(__file__).with_name("test_source_ports.py"))
globals().update({name: value for name, value in vars(shared).items() if name.startswith("test_") or name == "site"})

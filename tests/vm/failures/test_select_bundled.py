# SPDX-License-Identifier: GPL-2.0-or-later
"""`select = "one"` and the end of sessions, with our own module."""

from pathlib import Path

from labkit.loading import load

LAB = {"kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "timeout": 900}

stock = load(Path(__file__).with_name("test_select.py"))
globals().update(
    {name: value for name, value in vars(stock).items() if name.startswith("test_") or name == "make_site"}
)

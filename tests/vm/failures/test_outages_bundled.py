# SPDX-License-Identifier: GPL-2.0-or-later
"""test_outages.py and test_broken_hops.py on our own module."""

from pathlib import Path

from labkit.loading import load

LAB = {"kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "timeout": 1200}

for name in ("test_outages.py", "test_broken_hops.py"):
    stock = load(Path(__file__).with_name(name))
    globals().update({key: value for key, value in vars(stock).items() if key.startswith("test_")})

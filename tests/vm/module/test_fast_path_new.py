# SPDX-License-Identifier: GPL-2.0-or-later
"""test_fast_path.py on the newest kernel. That one does not count its netfilter hooks, so the module finds new ones another way."""

from pathlib import Path

from labkit.loading import load

LAB = {"size": "long", "kernels": ["new"], "ipvs": "bundled", "memory": 2048, "timeout": 900}

globals().update(
    {
        name: value
        for name, value in vars(load(Path(__file__).with_name("test_fast_path.py"))).items()
        if name.startswith("test_") or name == "director"
    }
)

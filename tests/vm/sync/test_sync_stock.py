# SPDX-License-Identifier: GPL-2.0-or-later
"""The tests of the synchronisation daemon on the kernel's own module: it understands ours, and is what we say it is."""

from pathlib import Path

from labkit.loading import load

LAB = {"size": "long", "timeout": 900}

tests = load(Path(__file__).with_name("test_sync.py"))
globals().update({name: value for name, value in vars(tests).items() if name.startswith("test_") or name == "director"})

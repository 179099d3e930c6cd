# SPDX-License-Identifier: GPL-2.0-or-later
"""Where things are."""

import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TESTS = ROOT / "tests"
BUILD = ROOT / "build"
LOGS = BUILD / "test-logs"

# Kernels, initial RAM disks and compiled Python: everything that outlives one run and is not a build of this tree.
CACHE = Path(os.environ.get("LVSD_CACHE") or "/var/cache/lvsd-lab").resolve()


def preset() -> str:
    """The preset of CMake whose programs the lab runs: $LVSD_PRESET, or else the one with the newer lvsd."""
    built = {name: lvsd.stat().st_mtime for name in ("dev", "release") if (lvsd := BUILD / name / "bin/lvsd").exists()}
    return os.environ.get("LVSD_PRESET") or max(built, key=built.get, default="dev")


def bin_dir() -> Path:
    return BUILD / preset() / "bin"

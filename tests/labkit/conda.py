# SPDX-License-Identifier: GPL-2.0-or-later
"""Programs and libraries that Debian lacks, from conda-forge. Only benchmarks and long tests use them."""

import shutil
import subprocess
import sys
from pathlib import Path

from .paths import CACHE


def prefix_with(*packages: str, platform: str | None = None) -> Path | None:
    """Returns a folder of the cache with packages such as "consul=1.7.3", or None if micromamba cannot make it.
    `platform` is conda's name for another one than this machine's."""
    prefix = CACHE / "conda" / packages[0].replace("=", "-")

    def is_complete() -> bool:
        return all(any(prefix.glob(f"conda-meta/{each.partition('=')[0]}-[0-9]*.json")) for each in packages)

    if not is_complete() and shutil.which("micromamba"):
        options = ["-q", "-y", "-p", prefix, "-c", "conda-forge", *(["--platform", platform] if platform else [])]
        subprocess.run(["micromamba", "create", *options, *packages], stdout=sys.stderr)
    return prefix if is_complete() else None


def from_conda(package: str, name: str) -> Path | None:
    """Returns the program `name` of a package, or None if micromamba cannot put it into the cache."""
    prefix = prefix_with(package)
    return prefix / "bin" / name if prefix else None

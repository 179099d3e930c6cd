# SPDX-License-Identifier: GPL-2.0-or-later
"""Programs that Debian lacks, from conda-forge. Only benchmarks and long tests use them."""

import shutil
import subprocess
import sys
from pathlib import Path

from .paths import CACHE


def from_conda(package: str, name: str) -> Path | None:
    """Returns the program `name` of a package such as "consul=1.7.3", or None if micromamba cannot put it into the cache."""
    prefix = CACHE / "conda" / package.replace("=", "-")
    program = prefix / "bin" / name
    if not program.exists() and shutil.which("micromamba"):
        subprocess.run(
            ["micromamba", "create", "-q", "-y", "-p", prefix, "-c", "conda-forge", package], stdout=sys.stderr
        )
    return program if program.exists() else None

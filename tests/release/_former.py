# SPDX-License-Identifier: GPL-2.0-or-later
"""The release before this one, built from git into the lab's cache: its package and its kernel module."""

import subprocess
from pathlib import Path

from labkit import host, packages
from labkit.locking import one_at_a_time
from labkit.machine import modules
from labkit.machine.kernels import Kernel
from labkit.paths import CACHE, ROOT

COMMIT, VERSION = "865f4a8", "0.1.0"
TREE = CACHE / "former" / COMMIT
LOCK = TREE.with_suffix(".lock")


def _run(script: str, folder: Path) -> None:
    subprocess.run(["bash", "-eo", "pipefail", "-c", script], cwd=folder, stdin=subprocess.DEVNULL, check=True)


def _unpack() -> None:
    if not TREE.exists():
        _run(f"mkdir -p {TREE}.new; git archive {COMMIT} | tar -x -C {TREE}.new; mv {TREE}.new {TREE}", ROOT)


def package() -> Path:
    """The programs are not optimised, and stay out of ccache: nothing else compiles these files."""
    file = TREE / "lvsd.deb"
    with one_at_a_time(LOCK, f"building lvsd {VERSION}"):
        if not file.exists():
            packages.ensure("build", "package")
            _unpack()
            _run(f"""cmake --preset release -DCMAKE_BUILD_TYPE=None '-DCMAKE_CXX_FLAGS=-O0 -DNDEBUG -w' -DCMAKE_CXX_COMPILER_LAUNCHER=env
                     cd build/release; ninja -j {host.compilers()} lvsd-all; cpack; mv packages/lvsd_*.deb {file}""", TREE)
    return file


def module(kernel: Kernel) -> Path:
    file = TREE / f"ip_vs-{kernel.version}.ko"
    with one_at_a_time(LOCK, f"building lvsd {VERSION}"):
        if not file.exists():
            _unpack()
            work = TREE / "ipvs/kmod"
            made = modules.make(kernel, "-C", work, f"-j{host.compilers()}", shared=(work,))
            assert made.returncode == 0, made.stdout
            (work / "ip_vs.ko").rename(file)
    return file

# SPDX-License-Identifier: GPL-2.0-or-later
"""The release before this one, built from git into the lab's cache: its package and its kernel module.
Nothing is released yet, so the last commit stands in for it, under a lower version number."""

import subprocess
from pathlib import Path

from labkit import host, packages
from labkit.locking import one_at_a_time
from labkit.machine import modules
from labkit.machine.kernels import Kernel
from labkit.paths import CACHE, ROOT

COMMIT, VERSION = "HEAD", "1.0.0-rc0"
TREE = CACHE / "former" / "tree"
LOCK = TREE.with_suffix(".lock")


def _run(script: str, folder: Path) -> None:
    subprocess.run(["bash", "-eo", "pipefail", "-c", script], cwd=folder, stdin=subprocess.DEVNULL, check=True)


def _unpack() -> None:
    """Replaces a tree of another commit."""
    _run(
        f"""commit=$(git rev-parse {COMMIT}); [ ! -e {TREE}/$commit ] || exit 0
             rm -rf {TREE}; mkdir -p {TREE}; git archive $commit | tar -x -C {TREE}; cd {TREE}
             sed -i 's/^set(LVSD_VERSION [^)]*/set(LVSD_VERSION {VERSION}/' CMakeLists.txt
             sed -i 's/"lvsd-[0-9][^"]*"/"lvsd-{VERSION}"/' ipvs/kmod/lib/version.h ipvs/kmod/stubs/stub.h
             touch $commit""",
        ROOT,
    )


def package() -> Path:
    """The programs are not optimised, and stay out of ccache: nothing else compiles these files."""
    file = TREE / "lvsd.deb"
    with one_at_a_time(LOCK, f"building lvsd {VERSION}"):
        _unpack()
        if not file.exists():
            packages.ensure("build", "package")
            _run(
                f"""cmake --preset release -DCMAKE_BUILD_TYPE=None '-DCMAKE_CXX_FLAGS=-O0 -DNDEBUG -w' -DCMAKE_CXX_COMPILER_LAUNCHER=env
                     cd build/release; ninja -j {host.compilers()} package; mv packages/lvsd_*.deb {file}""",
                TREE,
            )
    return file


def module(kernel: Kernel) -> Path:
    file = TREE / f"ip_vs-{kernel.version}.ko"
    with one_at_a_time(LOCK, f"building lvsd {VERSION}"):
        _unpack()
        if not file.exists():
            work = TREE / "ipvs/kmod"
            made = modules.make(kernel, "-C", work, f"-j{host.compilers()}", shared=(work,))
            assert made.returncode == 0, made.stdout
            (work / "ip_vs.ko").rename(file)
    return file

# SPDX-License-Identifier: GPL-2.0-or-later
"""A Debian with nothing of ours in it, to install packages into.

    CACHE/cleanroot/RELEASE-HASH/        a minimal Debian, with the kernels of the lab and their headers

It is made once; who uses it works on an overlay, which is a directory like any other to the machine that boots it.
"""

import hashlib
import shutil
import subprocess
from pathlib import Path

from . import roots
from .machine import kernels
from .paths import CACHE

# The usual packages of a director, those of the guest's services, and a compiler for DKMS.
INCLUDED = (
    "systemd",
    "systemd-sysv",
    "dbus",
    "iproute2",
    "kmod",
    "procps",
    "ipvsadm",
    "ca-certificates",
    "dkms",
    "gcc",
    "make",
    "libelf-dev",
    "man-db",
)


def ensure(names: tuple[str, ...]) -> Path:
    """A clean root of the release that the named kernels are of, with these in it."""
    wanted = [kernels.ensure(name) for name in names]
    for kernel in wanted:  # not below: the lock is for one at a time, this process included
        kernels.ensure_headers(kernel)
    (release,) = {kernel.release for kernel in wanted}
    versions = [kernel.version for kernel in wanted]
    digest = hashlib.sha256(repr((INCLUDED, versions)).encode() + Path(__file__).read_bytes()).hexdigest()
    place = CACHE / "cleanroot" / f"{release}-{digest[:16]}"
    if not place.exists():
        with kernels.cache_lock("cleanroot"):
            if not place.exists():
                _make(release, place, wanted)
    return place


def _make(release: str, place: Path, wanted: list) -> None:
    work = place.with_suffix(".new")
    roots.bootstrap(release, INCLUDED, work)
    for kernel in wanted:
        _add_kernel(kernel, work)
    for old in place.parent.glob(f"{release}-*"):
        if old != work:
            shutil.rmtree(old, ignore_errors=True)
    work.rename(place)


def _add_kernel(kernel, work: Path) -> None:
    """The headers, which know where they are and so go there, and what of the modules is about networks: depmod reads
    every module, which takes an emulated machine minutes when it has all of Debian's."""
    headers = kernel.home / "headers-tree"
    _link(headers, work / headers.relative_to("/"))
    modules = work / "usr/lib/modules" / kernel.version
    modules.mkdir(parents=True)
    for name in ("modules.builtin", "modules.builtin.modinfo", "modules.order"):
        shutil.copy(kernel.modules / name, modules / name)
    for part in ("net", "lib", "crypto", "arch"):
        _link(kernel.modules / "kernel" / part, modules / "kernel" / part)
    (modules / "kernel/drivers/net").mkdir(parents=True)
    for module in (kernel.modules / "kernel/drivers/net").glob("*.ko"):
        shutil.copy(module, modules / "kernel/drivers/net" / module.name)
    (modules / "build").symlink_to(kernel.headers.resolve())
    subprocess.run(["depmod", "-b", work, kernel.version], check=True)


def _link(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run(["cp", "-al", "--no-target-directory", source, target], check=True)

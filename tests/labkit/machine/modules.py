# SPDX-License-Identifier: GPL-2.0-or-later
"""Which modules the guest sees: the kernel's own, or the kernel's own with the project's IPVS ahead of them."""

import hashlib
import os
import shutil
import subprocess
from pathlib import Path

from .. import host, releases, workshop
from ..locking import one_at_a_time
from ..paths import BUILD, CACHE, ROOT
from ..say import LabError, say, tail
from . import arm64, debug_kernel, kernels
from .kernels import Kernel

SOURCE = ROOT / "ipvs/kmod"
CHOICES = ("stock", "bundled", "none")


def for_ipvs(kernel: Kernel, ipvs: str) -> Path:
    """The module tree for /lib/modules/VERSION."""
    return bundled(kernel) if ipvs == "bundled" else kernel.modules


def bundled(kernel: Kernel) -> Path:
    """Builds the project's module out of tree and puts it ahead of the kernel's own (updates/, as DKMS does)."""
    if not (SOURCE / "Kbuild").exists():
        raise LabError("the bundled IPVS module is not built yet: this tree has no ipvs/kmod/Kbuild. Use --ipvs stock.")
    place = CACHE / kernel.name / "bundled" / _fingerprint(kernel)
    tree = place / "lib/modules" / kernel.version
    if (tree / "modules.dep.bin").exists():
        return tree
    kernels.ensure_headers(kernel)
    work = BUILD / "kmod" / kernel.version
    with kernels.cache_lock(f"{kernel.name}-{place.name}"), one_at_a_time(Path(f"{work}.lock"), "building the module"):
        if not (tree / "modules.dep.bin").exists():
            # The debug kernel has UBSAN for whoever asks.
            _build(kernel, work, *(["UBSAN_SANITIZE=y"] if kernel.name == "debug" else []))
            # Elsewhere first: cut off halfway it would be a tree that loads the kernel's own.
            unfinished = place / "new"
            _assemble(kernel, work, unfinished / "lib/modules" / kernel.version)
            shutil.rmtree(place / "lib", ignore_errors=True)
            (unfinished / "lib").rename(place / "lib")
    return tree


def make(kernel: Kernel, *arguments, groups: tuple[str, ...] = (), shared: tuple[Path, ...] = ()):
    """make for modules of that kernel, with the compiler that its headers want; KDIR is told."""
    compiler = debug_kernel.compiler() if kernel.name == "debug" else ()
    if kernel.is_arm64:
        compiler, groups = ("ARCH=arm64", f"CROSS_COMPILE={arm64.TRIPLET}-"), (*groups, arm64.NAME)
    words = ["make", f"KDIR={kernels.ensure_headers(kernel)}", *compiler, *arguments]
    # Debian 13 has the compiler of Debian 12, too. So these kernels need no workshop, which a container could not enter.
    release = releases.here() if kernel.name in kernels.DEBIAN else kernel.release
    return subprocess.run(
        workshop.command(release, ("module", *groups), *words, shared=shared),
        text=True,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )


def _fingerprint(kernel: Kernel) -> str:
    digest = hashlib.sha256(kernel.version.encode())
    for path in sorted(SOURCE.rglob("*")):
        if path.is_file() and (path.suffix in (".c", ".h", ".S") or path.name in ("Kbuild", "Makefile")):
            digest.update(str(path.relative_to(SOURCE)).encode() + b"\0" + path.read_bytes())
    return digest.hexdigest()[:16]


def _build(kernel: Kernel, work: Path, *settings: str) -> None:
    say(f"building {SOURCE.relative_to(ROOT)} against {kernel.headers}")
    shutil.copytree(
        SOURCE,
        work,
        dirs_exist_ok=True,
        copy_function=_copy_if_changed,
        ignore=shutil.ignore_patterns("*.o", "*.ko", "*.mod", "*.mod.c", ".*.cmd", "lvs_config.h"),
    )
    for module in work.rglob("*.ko"):  # Kbuild may no longer name it
        module.unlink()
    flags = "-Werror" if kernel.name == "debug" else "-Werror -g0"  # debug information costs the compiler much time
    made = make(kernel, "-C", work, f"-j{host.compilers()}", "W=1", f"KCFLAGS={flags}", *settings, shared=(work,))
    if made.returncode != 0:
        raise LabError(f"{SOURCE.relative_to(ROOT)} does not build:\n" + tail(made.stdout))


def _copy_if_changed(source: str, copy: str) -> None:
    """An unchanged file keeps its time, so make compiles only what has changed."""
    if not os.path.exists(copy) or Path(source).read_bytes() != Path(copy).read_bytes():
        shutil.copy(source, copy)


def _assemble(kernel: Kernel, work: Path, tree: Path) -> None:
    shutil.rmtree(tree, ignore_errors=True)
    tree.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run(["cp", "-al", kernel.modules, tree], check=True)
    # The indexes are written in place by depmod: a hard link would change the kernel's own.
    for index in tree.glob("modules.*"):
        content = index.read_bytes()
        index.unlink()
        index.write_bytes(content)
    (tree / "updates").mkdir()
    for module in work.rglob("*.ko"):
        shutil.copy(module, tree / "updates" / module.name)
    subprocess.run(["depmod", "-b", tree.parents[2], kernel.version], check=True)

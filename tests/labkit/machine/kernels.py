# SPDX-License-Identifier: GPL-2.0-or-later
"""Debian's kernels, unpacked into the cache. Nothing is installed: no /boot, no /lib/modules of this machine.

    CACHE/6.1/kernel.json                     what is there; written last, so its presence means the rest is whole
    CACHE/6.1/vmlinux                         the kernel as an ELF file; for arm64, its Image
    CACHE/6.1/lib/modules/VERSION/            the modules, with depmod's indexes
    CACHE/6.1/headers                         what external modules are built against: make -C CACHE/6.1/headers M=...

QEMU starts the ELF file directly (PVH): the compressed one unpacks itself, which costs the emulated machine some
three seconds.
"""

import json
import lzma
import os
import re
import shutil
import struct
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from .. import packages, releases
from ..locking import one_at_a_time
from ..paths import CACHE
from ..say import LabError, say
from . import arm64, debug_kernel

# Which release offers a kernel, and what its image's package is called.
IMAGES = {
    "6.1": ("bookworm", r"linux-image-6\.1\.0-[0-9]+-amd64(-unsigned)?"),
    "6.12": ("bookworm", r"linux-image-6\.12\.[0-9]+\+deb12-amd64(-unsigned)?"),
    "new": ("trixie", r"linux-image-[0-9.]+\+deb13-amd64"),  # the newest there is when it is fetched
    arm64.NAME: (arm64.RELEASE, r"linux-image-6\.1\.0-[0-9]+-arm64(-unsigned)?"),
}
DEBIAN = ("6.1", "6.12")  # where everything is tried
RELEASED = (*DEBIAN, "new")
NAMES = (*RELEASED, "debug")

# Compressed modules that a guest loads again and again are unpacked once here instead of under emulation.
OFTEN_LOADED = ("kernel/net", "kernel/lib", "kernel/crypto", "kernel/arch", "kernel/drivers/net/*.ko.xz")


@dataclass(frozen=True)
class Kernel:
    name: str
    version: str
    home: Path

    @property
    def release(self) -> str:
        """Whose compiler and tools its modules want; the debug kernel is built here."""
        return IMAGES[self.name][0] if self.name in IMAGES else releases.here()

    @property
    def is_arm64(self) -> bool:
        return self.name == arm64.NAME

    @property
    def vmlinux(self) -> Path:
        return self.home / "vmlinux"

    @property
    def modules(self) -> Path:
        return self.home / "lib/modules" / self.version

    @property
    def headers(self) -> Path:
        return self.home / "headers"


def ensure(name: str) -> Kernel:
    """The named kernel, fetched if the cache lacks it."""
    home = CACHE / name
    if name not in IMAGES and not debug_kernel.is_current(home):
        debug_kernel.make(home)
    kernel = _cached(name, home)
    if kernel:
        return kernel
    with cache_lock():
        return _cached(name, home) or _fetch(name, home)


def of(release: str) -> tuple[str, ...]:
    return tuple(name for name in RELEASED if IMAGES[name][0] == release)


def series(name: str) -> str:
    """ "7.3" for the newest while that is a 7.3; the others are called so already."""
    return ".".join(ensure(name).version.split(".")[:2]) if name == "new" else name


def ensure_headers(kernel: Kernel) -> Path:
    """The directory to give to make -C for an external module of this kernel."""
    if kernel.headers.exists():
        return kernel.headers
    if kernel.name not in IMAGES:
        raise LabError(f"the headers of kernel '{kernel.name}' are not there: {kernel.headers}")
    with cache_lock():
        if not kernel.headers.exists():
            _fetch_headers(kernel)
    return kernel.headers


_locked: set[str] = set()


@contextmanager
def cache_lock(part: str = "kernels"):
    """One lab at a time changes a part of the cache. The owner of a lock must not ask for it again: it would wait for
    itself. Each build has locks of its own, so that a test never waits for what is made ahead with the least
    priority, unless it needs the same."""
    assert part not in _locked, f"the lock of {part} is asked for by its owner"
    with one_at_a_time(CACHE / f"{part}.lock", f"filling the cache ({part})"):
        _locked.add(part)
        try:
            yield
        finally:
            _locked.remove(part)


def _cached(name: str, home: Path) -> Kernel | None:
    try:
        known = json.loads((home / "kernel.json").read_text())
    except (OSError, ValueError):
        return None
    return Kernel(name, known["version"], home)


def _archive(name: str) -> str:
    """The release, with the kernel's architecture if that is not this machine's."""
    return arm64.ARCHIVE if name == arm64.NAME else IMAGES[name][0]


def _newest_image(name: str) -> str:
    release, pattern = IMAGES[name]
    images = releases.asked(_archive(name), pattern)
    if not images:
        raise LabError(f"Debian's {release} offers no image of Linux {name}, as far as this machine's mirror has it")
    return max(images, key=_image_order)


def _image_order(image: str):
    numbers = [int(part) for part in re.findall(r"\d+", re.sub(r"deb\d+|amd64", "", image))]
    return numbers, not image.endswith("-unsigned")


def _fetch(name: str, home: Path) -> Kernel:
    packages.ensure("vm")
    image = _newest_image(name)
    version = image.removeprefix("linux-image-").removesuffix("-unsigned")
    say(f"fetching {image} into {home} (once)")
    work = fresh(CACHE / f"{name}.new")
    for package in releases.download(_archive(name), [image, *_parts(name, image)], work):
        run("dpkg-deb", "-x", package, work / "image")
    (work / "lib").mkdir()
    _one_of(work / "image/lib/modules", work / "image/usr/lib/modules").rename(work / "lib/modules")
    _unpack_modules(work / "lib/modules" / version)
    run("depmod", "-b", work, version)
    packed = _one_of(work / f"image/boot/vmlinuz-{version}", work / f"lib/modules/{version}/vmlinuz")
    (work / "vmlinux").write_bytes(packed.read_bytes() if name == arm64.NAME else unpack_kernel(packed.read_bytes()))
    shutil.copy(_one_of(work / f"image/boot/config-{version}", work / f"lib/modules/{version}/config"), work / "config")
    shutil.rmtree(work / "image")
    (work / "kernel.json").write_text(json.dumps({"version": version, "package": image}) + "\n")
    shutil.rmtree(home, ignore_errors=True)
    work.rename(home)
    return Kernel(name, version, home)


def _parts(name: str, image: str) -> list[str]:
    """Since 7.0 the image's package is empty, and others hold the kernel and its modules."""
    version = re.escape(image.removeprefix("linux-image-"))
    return [part for part in releases.needed_by(_archive(name), image) if re.fullmatch(rf"linux-\w+-{version}", part)]


def _one_of(*places: Path) -> Path:
    return next(place for place in places if place.exists())


def unpack_kernel(image: bytes) -> bytes:
    """The ELF file inside a bzImage. Offsets: Documentation/arch/x86/boot.rst, protocol 2.08."""
    setup_sectors = image[0x1F1] or 4
    offset, length = struct.unpack_from("<II", image, 0x248)
    payload = image[(setup_sectors + 1) * 512 + offset :][:length]
    if payload.startswith(b"\xfd7zXZ\0"):
        unpacked = lzma.LZMADecompressor().decompress(payload)
    elif payload.startswith(b"\x28\xb5\x2f\xfd"):
        # The last four bytes are the unpacked size, added by the kernel's build.
        unpacked = subprocess.run(["zstd", "-dcq"], input=payload[:-4], stdout=subprocess.PIPE, check=True).stdout
    else:
        raise LabError("the kernel image is compressed in a way the lab does not know")
    if not unpacked.startswith(b"\x7fELF"):
        raise LabError("the kernel image holds no ELF file")
    return unpacked


def _unpack_modules(modules: Path) -> None:
    packed = []
    for pattern in OFTEN_LOADED:
        packed += modules.glob(pattern) if "*" in pattern else modules.glob(pattern + "/**/*.ko.xz")
    for path in packed:
        path.with_suffix("").write_bytes(lzma.decompress(path.read_bytes()))
        path.unlink()


def _fetch_headers(kernel: Kernel) -> None:
    image = f"linux-headers-{kernel.version}"
    needed = releases.needed_by(_archive(kernel.name), image)
    wanted = [image, *(name for name in needed if re.match(r"linux-(headers|kbuild)-", name))]
    say(f"fetching {' '.join(wanted)} (once)")
    work = fresh(kernel.home / "headers.new")
    tools = [name for name in wanted if name.startswith("linux-kbuild-")]  # they run on this machine
    releases.download(kernel.release, tools, work)
    for package in releases.download(_archive(kernel.name), [name for name in wanted if name not in tools], work):
        run("dpkg-deb", "-x", package, work)
    _make_relocatable(work)
    shutil.rmtree(kernel.home / "headers-tree", ignore_errors=True)
    work.rename(kernel.home / "headers-tree")
    kernel.headers.symlink_to(f"headers-tree/usr/src/{image}")


def _make_relocatable(tree: Path) -> None:
    """Debian's header trees point at each other as /usr/src/... and /usr/lib/...: in symlinks and in makefiles."""
    final = tree.with_name("headers-tree")
    for path in tree.rglob("*"):
        if path.is_symlink():
            target = os.readlink(path)
            if target.startswith("/usr/"):
                path.unlink()
                path.symlink_to(os.path.relpath(tree / target[1:], path.parent))
    # BTF in modules needs pahole and is of no use to us. make reads auto.conf; the compiler reads autoconf.h, which
    # must stay, because struct module depends on it.
    for settings in (tree / "usr/src").glob("linux-headers-*/include/config/auto.conf"):
        kept = [line for line in settings.read_text().splitlines() if "DEBUG_INFO_BTF_MODULES" not in line]
        settings.write_text("\n".join(kept) + "\n")
    for makefile in (tree / "usr/src").glob("linux-headers-*/Makefile"):
        text = makefile.read_text()
        makefile.write_text(re.sub(r"(?<![\w/.)])/usr/(src|lib)/linux-", rf"{final}/usr/\1/linux-", text))


def fresh(directory: Path) -> Path:
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    return directory


def run(*command) -> str:
    done = subprocess.run(
        [str(word) for word in command],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    if done.returncode != 0:
        raise LabError(f"{command[0]} failed with status {done.returncode}:\n{done.stdout}")
    return done.stdout

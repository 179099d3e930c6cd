# SPDX-License-Identifier: GPL-2.0-or-later
"""A Debian for arm64. It is the sysroot of the cross compiler, and the root file system of the arm64 machine.

Neither Debian 12 nor 13 has a cross compiler of GCC 16. So clang compiles, with the C++ library of GCC 16 from conda-forge.

    CACHE/arm64-root/        the packages, unpacked; none of their scripts has run
    build/arm64/             this tree's programs for arm64
"""

import os
import shutil
import subprocess
from pathlib import Path

from .. import conda, packages, releases, workshop
from ..locking import one_at_a_time
from ..paths import BUILD, CACHE, ROOT
from ..say import LabError, say

NAME = "arm64"  # the architecture; the lab's kernel and the build folder have this name, too
RELEASE = "bookworm"
ARCHIVE = f"{RELEASE}-{NAME}"
TRIPLET = "aarch64-linux-gnu"
SYSROOT = CACHE / f"{NAME}-root"
GCC_LIBRARIES = ("libstdcxx-devel_linux-aarch64=16", "libgcc-devel_linux-aarch64=16", "libstdcxx=16")

FOR_TESTS = (
    "?essential",
    "libubsan1",
    "netbase",
    "kmod",
    "iproute2",
    "iputils-ping",
    "procps",
    "ipvsadm",
    "nftables",
    "iptables",
    "dbus-daemon",
    "curl",
    "openssl",
    "python3-pytest",
    "python3-pytest-timeout",
)
# The packages' scripts would make these links.
LINKS = {
    "usr/bin/awk": "mawk",
    "etc/passwd": "../usr/share/base-passwd/passwd.master",
    "etc/group": "../usr/share/base-passwd/group.master",
    **{f"usr/sbin/ip{six}tables{verb}": "xtables-nft-multi" for six in ("", "6") for verb in ("", "-save", "-restore")},
}

# The build runs lvsd for the manual and the unit tests for their names: qemu-user does that.
BUILD_SCRIPT = f"""root=$1 gcc=$2; shift 2
export PKG_CONFIG_SYSROOT_DIR="$root" PKG_CONFIG_LIBDIR="$root/usr/lib/{TRIPLET}/pkgconfig:$root/usr/share/pkgconfig"
export CC=clang-22 CXX=clang++-22 CXXFLAGS="--gcc-install-dir=$gcc" LDFLAGS=-fuse-ld=lld-22
cmake --preset release -B build/{NAME} -DLVSD_TESTS=ON -DCMAKE_CXX_FLAGS_RELEASE=-O1 -DCMAKE_SYSROOT="$root" \\
    -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER \\
    -DCMAKE_C_COMPILER_TARGET={TRIPLET} -DCMAKE_CXX_COMPILER_TARGET={TRIPLET} \\
    -DCMAKE_CROSSCOMPILING_EMULATOR="qemu-aarch64;-L;$root"
cmake --build build/{NAME} -j "$(nproc)" --target "$@"
"""

# The mounts are in a namespace of the command's own and end with it.
WITH_TREE = """root=$1; shift
while [ "$1" != -- ]; do mkdir -p "$root$2"; mount --bind "$1" "$root$2"; shift 2; done; shift
exec "$@"
"""


def ensure() -> None:
    """Makes the root, and makes it again if the list of packages has changed."""
    wanted = [*(name for name in packages.names(("build",), RELEASE) if name.startswith("lib")), *FOR_TESTS]
    record, content = SYSROOT / "lab-packages", repr((wanted, LINKS))
    with one_at_a_time(CACHE / f"{NAME}-root.lock", "making a Debian for arm64"):
        if record.exists() and record.read_text() == content:
            return
        say(f"unpacking a Debian for arm64 into {SYSROOT} (once)")
        work = SYSROOT.with_suffix(".new")
        shutil.rmtree(work, ignore_errors=True)
        work.mkdir(parents=True)
        _unpack(releases.download_with_dependencies(ARCHIVE, wanted, work), work / "root")
        _configure(work / "root")
        (work / "root" / record.name).write_text(content)
        if SYSROOT.exists():
            SYSROOT.rename(work / "old")
        (work / "root").rename(SYSROOT)
        shutil.rmtree(work)


def building(*targets: str) -> list[str]:
    """The command line that builds these targets of CMake."""
    ensure()
    return workshop.in_tree(
        RELEASE,
        ("build", "clang", NAME),
        "env",
        f"CCACHE_BASEDIR={ROOT}",
        "CCACHE_NOHASHDIR=1",
        "sh",
        "-ec",
        BUILD_SCRIPT,
        "sh",
        SYSROOT,
        _gcc_folder(),
        *targets,
    )


def _gcc_folder() -> Path:
    prefix = conda.prefix_with(*GCC_LIBRARIES, platform="linux-aarch64")
    if prefix is None:
        raise LabError("the build for arm64 takes the C++ library of GCC 16 from conda-forge, and needs micromamba")
    return next(prefix.glob("lib/gcc/*/16.*"))


def with_tree() -> list[str]:
    """The beginning of a command line. The command sees this tree and the cache also below SYSROOT."""
    mounts = (ROOT, ROOT, workshop.build_folder(RELEASE), BUILD, CACHE, CACHE)
    return [str(word) for word in ("unshare", "--mount", "sh", "-ec", WITH_TREE, "sh", SYSROOT, *mounts, "--")]


def _unpack(archives: list[Path], root: Path) -> None:
    for name in ("bin", "sbin", "lib"):
        (root / "usr" / name).mkdir(parents=True)
        (root / name).symlink_to(f"usr/{name}")
    for archive in archives:  # dpkg-deb -x would replace these links with folders
        files = subprocess.run(["dpkg-deb", "--fsys-tarfile", archive], stdout=subprocess.PIPE, check=True).stdout
        subprocess.run(["tar", "-x", "--keep-directory-symlink", "-C", root], input=files, check=True)


def _configure(root: Path) -> None:
    for name, target in LINKS.items():
        (root / name).symlink_to(target)
    (root / "var/run").rmdir()
    (root / "var/run").symlink_to("../run")
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n::1 localhost\n")
    # The linker would follow an absolute link to a library of this machine.
    for link in list((root / "usr/lib" / TRIPLET).iterdir()):
        if link.is_symlink() and (target := link.readlink()).is_absolute():
            link.unlink()
            link.symlink_to(os.path.relpath((root / target.relative_to("/")).resolve(), link.parent.resolve()))
    # The machine would compile Python's library at each start, and slowly.
    compiling = (
        "env",
        "-u",
        "PYTHONPYCACHEPREFIX",
        "/usr/bin/python3",
        "-m",
        "compileall",
        "-qq",
        "-s",
        root,
        "-p",
        "/",
    )
    subprocess.run(workshop.command(RELEASE, (NAME,), *compiling, *root.glob("usr/lib/python3*")), check=True)

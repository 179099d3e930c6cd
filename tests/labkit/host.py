# SPDX-License-Identifier: GPL-2.0-or-later
"""The resources that the lab may use here: processors, memory, disk and namespaces."""

import functools
import math
import os
import re
import shutil
import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path

from .paths import BUILD, CACHE
from .say import LabError

GIB = 1 << 30
MIN_MEMORY = 3 * GIB  # the machine of the tests has 2 GiB
COMPILER_MEMORY = 3 * GIB // 2

# Each thing that the tests in namespaces need, and a command that tries it.
PROBES = (
    ("making namespaces needs CAP_SYS_ADMIN", "mount -t tmpfs probe /run"),
    ("making devices needs CAP_NET_ADMIN", "ip link set lo up"),
    ("/proc/sys is read-only", "echo 1 > /proc/sys/net/ipv4/ip_forward"),
    (
        "the kernel lacks veth, bridge or macvlan",
        "ip link add type veth; ip link add type bridge; ip link add link veth0 type macvlan",
    ),
    ("the kernel has no IPv6", "test -e /proc/net/if_inet6"),
    ("the kernel has no overlayfs", "mount -t overlay -o lowerdir=/usr:/etc probe /usr"),
)


def processors(root: Path = Path("/")) -> int:
    """The processors of the affinity mask, or fewer if a cgroup has a quota. At least 1."""
    counts = [len(os.sched_getaffinity(0))]
    for group in _cgroups(root, "cpu"):
        limit = (
            _numbers(group / "cpu.max") + _numbers(group / "cpu.cfs_quota_us") + _numbers(group / "cpu.cfs_period_us")
        )
        if len(limit) == 2:
            counts.append(math.ceil(limit[0] / limit[1]))
    return min(counts)


def memory(root: Path = Path("/")) -> int:
    """Bytes: the machine's memory, or the limit of a cgroup."""
    limits = [int(re.search(r"MemTotal: *(\d+)", (root / "proc/meminfo").read_text())[1]) * 1024]
    for group in _cgroups(root, "memory"):
        limits += _numbers(group / "memory.max") + _numbers(group / "memory.limit_in_bytes")
    return min(limits)


def compilers() -> int:
    """How many can run at a time."""
    return max(1, min(processors(), memory() // COMPILER_MEMORY))


def _cgroups(root: Path, controller: str):
    """The folders of this process's cgroup and of its ancestors, in both versions of cgroups(7)."""
    listing = root / "proc/self/cgroup"
    for line in listing.read_text().splitlines() if listing.exists() else ():
        _, controllers, path = line.split(":", 2)
        if not controllers or controller in controllers.split(","):
            group = Path(path.lstrip("/"))
            for each in (group, *group.parents):
                yield root / "sys/fs/cgroup" / controllers / each


def _numbers(file: Path) -> list[int]:
    """ "max" and -1 mean that there is no limit, and are left out."""
    return [int(word) for word in file.read_text().split() if word.isdigit()] if file.exists() else []


def check(disk: int) -> None:
    """Raises LabError unless there is enough memory, and the lab can write `disk` bytes to its build folder and its cache."""
    if memory() < MIN_MEMORY:
        raise LabError(f"the lab needs {MIN_MEMORY // GIB} GiB of memory, and may use {memory() * 10 // GIB / 10} here")
    if any(CACHE.is_relative_to(folder) for folder in ("/usr", "/etc", "/var/lib", "/var/log")):
        raise LabError(
            f"the cache cannot be {CACHE}, because tests see a part of it on top of /usr, /etc, /var/lib and /var/log; "
            "name another folder in LVSD_CACHE"
        )
    for folder, advice in ((BUILD, "move the tree"), (CACHE, "name another folder in LVSD_CACHE")):
        if unusable := re.search(r"[^\w/.+@-]", str(folder)):  # Kbuild and the options of mount(8) take paths unquoted
            raise LabError(
                f"the path {folder} has the character {unusable[0]!r}, which the kernel's tools cannot take; {advice}"
            )
        try:
            _make(folder)
            tempfile.TemporaryFile(dir=folder).close()
        except OSError as error:
            raise LabError(f"cannot write to {folder}: {error.strerror}; {advice}") from None
        if os.statvfs(folder).f_flag & os.ST_NOEXEC:
            raise LabError(f"{folder} is mounted with noexec; {advice}")
        if (free := shutil.disk_usage(folder).free) < disk:
            raise LabError(
                f"the lab needs {disk / GIB:.0f} GiB of disk, and {folder} has {free / GIB:.1f}; make room, or {advice}"
            )


def _make(folder: Path) -> None:
    """The owner of the tree gets the build folder, and can use CMake there without sudo."""
    is_new = not folder.exists()
    folder.mkdir(parents=True, exist_ok=True)
    if is_new and folder == BUILD:
        with suppress(OSError):  # a file system without owners
            os.chown(folder, folder.parent.stat().st_uid, folder.parent.stat().st_gid)


@functools.cache
def why_no_namespaces(has_ip: bool = True) -> str:
    """Empty if the tests in namespaces can run here. Before ip(8) is installed, only the first probe can tell."""
    for reason, probe in PROBES if has_ip else PROBES[:1]:
        if subprocess.run(["unshare", "--mount", "--net", "sh", "-ec", probe], capture_output=True).returncode != 0:
            return reason
    return ""

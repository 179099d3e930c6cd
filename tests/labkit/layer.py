# SPDX-License-Identifier: GPL-2.0-or-later
"""Servers and clients that only tests need. They are unpacked in the cache, and never installed on the host.

    CACHE/layer/RELEASE/root/        the files of the packages that the host lacks or has too old, and the users of their servers
    CACHE/layer/RELEASE/unpacked/    for each of these packages, the list of its files

A machine, and a command that begins with enter(), see this layer on top of the host's files. So each program finds its
libraries and modules in the usual place. No maintainer script runs.
"""

import shutil
import subprocess
import tempfile
import uuid
from pathlib import Path

from . import packages, releases
from .locking import one_at_a_time
from .paths import CACHE, ROOT
from .say import say

HOME = CACHE / "layer" / releases.here()
FILES = HOME / "root"

# The maintainer scripts would make these: users with a group of the same name, other groups with their members, and folders.
USERS = (
    "frr",
    "bird",
    "unbound",
    "haproxy",
    "tcpdump",
    "messagebus",
    "polkitd",
    "redis",
    "ftp",
    "sshd",
    "mysql",
    "postgres",
    "memcache",
    "mosquitto",
    "dovecot",
    "dovenull",
)
GROUPS = {"frrvty": "frr", "systemd-journal": ""}
FOLDERS = ("etc", "var/lib/haproxy", "var/log")
FIRST_ID = 64900  # near the end of the range that Debian hands out by hand

# Changes end with the mount namespace. An overlay hides the mounts below it, so the tree, the cache and the files that a
# container's runtime has mounted come back by their descriptors.
ENTER = """layer=$1 tree=$2 cache=$3; shift 3
exec 3<"$tree" 4<"$cache"
hosts=$(cat /etc/hosts 2>/dev/null || echo 127.0.0.1 localhost)
mount -t tmpfs -o mode=755 run /run
mkdir /run/lock
for folder in /usr /etc /var/log /var/lib; do
    changes=/run/layer$folder
    mkdir -p $changes/upper $changes/work
    mount -t overlay -o "lowerdir=$layer$folder:$folder,upperdir=$changes/upper,workdir=$changes/work" layer $folder
done
mkdir -p "$tree" "$cache"
mount --no-canonicalize --rbind /proc/self/fd/3 "$tree"
mount --no-canonicalize --rbind /proc/self/fd/4 "$cache"
echo "$hosts" > /etc/hosts
[ -e /etc/resolv.conf ] || { rm -f /etc/resolv.conf; : > /etc/resolv.conf; }
exec "$@" 3<&- 4<&-
"""


def enter() -> list:
    """The beginning of a command line. The command also gets a /run of its own, so its namespaces end with it."""
    return ["unshare", "--mount", "sh", "-ec", ENTER, "sh", FILES, ROOT, CACHE]


def ensure(*groups: str) -> None:
    """Unpacks the packages of the groups and their dependencies, unless the host or the layer has them."""
    with one_at_a_time(HOME / "lock", "unpacking servers"):
        _make_folders()
        # The host may have lost or gained a package since the last time. Only that starts the removal, because it also
        # takes out the upgrades, and only a stale group brings them back.
        installed = str(Path("/var/lib/dpkg/status").stat().st_mtime_ns)
        if _read(HOME / "installed") != installed:
            _remove_installed()
            (HOME / "installed").write_text(installed)

        stamps = {group: f"{installed} {packages.GROUPS[group]}" for group in groups}
        if stale := [group for group in groups if _read(HOME / group) != stamps[group]]:
            _unpack([packages.missing(packages.names([group], releases.here())) for group in stale])
            for group in stale:
                (HOME / group).write_text(stamps[group])
        _write_identities()


def _make_folders() -> None:
    (HOME / "unpacked").mkdir(exist_ok=True)
    for folder in FOLDERS:
        (FILES / folder).mkdir(parents=True, exist_ok=True)
    for merged in ("bin", "sbin", "lib", "lib64"):
        (FILES / "usr" / merged).mkdir(parents=True, exist_ok=True)
        if not (FILES / merged).is_symlink():
            (FILES / merged).symlink_to(f"usr/{merged}")


def _remove_installed() -> None:
    """The layer must not hide a package that the host has got meanwhile."""
    unpacked = {listing.name: listing for listing in (HOME / "unpacked").iterdir()}
    for name in unpacked.keys() - packages.missing(unpacked):
        for file in unpacked[name].read_text().splitlines():
            if not file.endswith("/"):
                (FILES / file).unlink(missing_ok=True)
        unpacked[name].unlink()


def _unpack(groups: list[list[str]]) -> None:
    """apt resolves each group alone, because two groups may conflict."""
    plans = [packages.plan(names) for names in groups if names]
    needed = {name for plan in plans for name in (*plan.new, *plan.upgraded)}
    wanted = sorted(name for name in needed if not (HOME / "unpacked" / name).exists())
    if not wanted:
        return
    say(f"unpacking {len(wanted)} packages of servers and clients into {FILES}")
    with tempfile.TemporaryDirectory(dir=HOME) as work:
        for archive in packages.download(wanted, Path(work)):
            extract = 'dpkg-deb --fsys-tarfile "$0" | tar -xv --quoting-style=literal --keep-directory-symlink -C "$1"'
            listing = subprocess.check_output(["bash", "-o", "pipefail", "-c", extract, archive, FILES])
            (HOME / "unpacked" / archive.name.partition("_")[0]).write_bytes(listing)
    for link in ("var/run", "var/lock"):  # a folder would hide the host's link
        shutil.rmtree(FILES / link, ignore_errors=True)


def _write_identities() -> None:
    ids = {name: FIRST_ID + index for index, name in enumerate((*USERS, *GROUPS))}
    _extend("etc/passwd", {name: f"x:{ids[name]}:{ids[name]}::/var/lib:/usr/sbin/nologin" for name in USERS})
    _extend("etc/group", {name: f"x:{number}:{GROUPS.get(name, '')}" for name, number in ids.items()})
    if not _read(Path("/etc/machine-id")) and not _read(FILES / "etc/machine-id"):
        (FILES / "etc/machine-id").write_text(uuid.uuid4().hex + "\n")


def _extend(file: str, entries: dict[str, str]) -> None:
    """The layer's file has the host's lines, and the entries whose names the host lacks."""
    lines = _read(Path("/", file)).splitlines()
    known = {line.partition(":")[0] for line in lines}
    lines += [f"{name}:{rest}" for name, rest in entries.items() if name not in known]
    if _read(FILES / file).splitlines() != lines:  # a machine may be reading it
        (FILES / file).write_text("\n".join(lines) + "\n", errors="surrogateescape")


def _read(file: Path) -> str:
    return file.read_text(errors="surrogateescape") if file.exists() else ""

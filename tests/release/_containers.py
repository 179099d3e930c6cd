# SPDX-License-Identifier: GPL-2.0-or-later
"""A node of a cluster that boots a root with systemd, in namespaces of this machine's kernel and so at full speed.

It cannot load modules, set the clock, or change sysctls outside its network. For these a test needs a virtual machine.
"""

import subprocess
from contextlib import contextmanager
from pathlib import Path

from labkit import roots
from labkit.waiting import wait_for

JOIN = 'echo $$ > "$1/cgroup.procs"; shift; exec unshare --kill-child --pid --mount --uts --ipc --cgroup "$@"'
BOOT = """hostname "$2"
mount --bind "$1" "$1"; cd "$1"
mount -t proc proc proc
mount --bind proc/sys proc/sys; mount --bind proc/sys/net proc/sys/net; mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sys sys; mount -t cgroup2 cgroup sys/fs/cgroup
mount -t tmpfs -o mode=755 dev dev; cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir dev/pts; mount -t devpts -o newinstance,ptmxmode=666,gid=5 pts dev/pts; ln -s pts/ptmx dev/ptmx
pivot_root . mnt; umount -l /mnt; mount --make-rshared /
exec env -i container=lab setpriv --bounding-set -sys_module,-sys_time,-sys_boot,-sys_rawio,-syslog /lib/systemd/systemd
"""


class Container:
    def __init__(self, node, root: Path, init: int):
        self.node = node
        self.root = root  # its files, as this machine sees them
        self.init = init

    def run(self, *command, check: bool = True) -> str:
        return self.node.run(
            ["nsenter", "--target", self.init, "--mount", "--pid", "--uts", "--ipc", *command], check=check
        ).stdout


@contextmanager
def booted(node, root: Path, work: Path):
    """Boots an overlay of `root` in the network of the node. `work` takes the changes."""
    cgroup = _own_cgroup() / node.namespace
    with roots.overlay(root, work) as merged:
        (merged / "etc/hostname").write_text(node.name + "\n")
        for unit in ("timers.target", "getty.target"):
            (merged / "etc/systemd/system" / unit).symlink_to("/dev/null")
        cgroup.mkdir()
        try:
            parent = node.start(
                "boot", ["sh", "-ec", JOIN, "sh", cgroup, "sh", "-ec", BOOT, "sh", merged, node.name]
            ).pid
            init = wait_for(lambda: _systemd_below(parent), 60, f"systemd runs in {node.name}")
            container = Container(node, merged, init)
            wait_for(
                lambda: container.run("systemctl", "is-active", "multi-user.target"),
                120,
                f"{node.name} has booted",
                0.5,
            )
            yield container
        finally:
            node.kill_all()
            wait_for(lambda: "populated 0" in (cgroup / "cgroup.events").read_text(), 60, f"{node.name} has ended")
            subprocess.run(["find", cgroup, "-depth", "-type", "d", "-delete"], check=True)


def _systemd_below(parent: int) -> int | None:
    child = subprocess.run(
        ["pgrep", "--parent", str(parent), "--exact", "systemd"], stdout=subprocess.PIPE, text=True
    ).stdout
    return int(child) if child else None


def _own_cgroup() -> Path:
    mount = next(
        line.split()[1] for line in Path("/proc/mounts").read_text().splitlines() if line.split()[2] == "cgroup2"
    )
    return Path(mount + Path("/proc/self/cgroup").read_text().partition("0::")[2].strip())

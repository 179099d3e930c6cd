# SPDX-License-Identifier: GPL-2.0-or-later
"""A Debian of any release in a directory of this machine."""

import os
import shutil
import subprocess
from contextlib import contextmanager
from pathlib import Path

from . import packages, releases
from .child import reading
from .locking import one_at_a_time
from .paths import CACHE
from .say import LabError, say, tail

# The mounts are in a namespace of the command's own and end with it. The root becomes a mount, too: `ip netns exec`
# and others refuse a root that is none.
ENTER = """root=$1; shift
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"; mount -t sysfs sys "$root/sys"; mount --rbind /dev "$root/dev"
while [ "$1" != -- ]; do mkdir -p "$root$1"; mount --bind "$1" "$root$1"; shift; done; shift
exec chroot "$root" "$@"
"""


def inside(root: Path, *command, shared: tuple[Path, ...] = ()) -> list[str]:
    """The command line that runs the command in `root`, where the shared folders have the same names as here."""
    return [str(word) for word in ("unshare", "--mount", "sh", "-ec", ENTER, "sh", root, *shared, "--", *command)]


def chroot(root: Path, *command: str) -> str:
    environment = dict(
        os.environ, DEBIAN_FRONTEND="noninteractive", HOME="/root", PATH="/usr/sbin:/usr/bin:/sbin:/bin", LC_ALL="C"
    )
    done = subprocess.run(
        inside(root, *command),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        env=environment,
    )
    if done.returncode != 0:
        raise LabError(f"in {root}: {' '.join(command)} failed:\n" + tail(done.stdout))
    return done.stdout


def install(root: Path, names) -> None:
    """Installs the missing ones."""
    wanted = packages.missing(names, root)
    if wanted:
        say(f"installing in {root}: {' '.join(wanted)}")
        chroot(root, "apt-get", "-q", "-y", "--no-install-recommends", "install", *wanted)


def bootstrap(release: str, included, work: Path) -> None:
    """A Debian with the packages `included`, and with the mirror and the proxies of this machine."""
    packages.ensure("root")
    say(f"making a Debian {release} in {work} (once)")
    shutil.rmtree(work, ignore_errors=True)
    work.parent.mkdir(parents=True, exist_ok=True)
    # mmdebstrap stores the options of apt and dpkg in the root. dpkg need not sync: the lab can make the root again.
    command = [
        "mmdebstrap",
        "--mode=root",
        "--variant=minbase",
        f"--include={','.join(('apt', *included))}",
        "--dpkgopt=force-unsafe-io",
        *(f"--aptopt={line}" for line in _settings_of_apt()),
        release,
        work,
        f"deb [signed-by={releases.KEYRING}] {releases.mirror()} {release} main",
    ]
    said = []
    with reading(command, env=dict(os.environ, LC_ALL="C")) as made:
        for line in made.stdout:
            said.append(line)
            if line.startswith(("I: downloading", "I: installing", "E:", "W:")):
                say("  " + line.rstrip())
    if made.returncode != 0:
        raise LabError("mmdebstrap failed:\n" + tail("".join(said)))
    (work / "etc/apt/sources.list").write_text(releases.sources(release))
    shutil.copy("/etc/resolv.conf", work / "etc/resolv.conf")
    chroot(work, "apt-get", "-q", "-q", "update")


def smallest(release: str) -> Path:
    """A Debian as small as its container image. It is made once; change only an overlay of it."""
    place = CACHE / "smallest" / release
    with one_at_a_time(place.with_suffix(".lock"), f"making a small Debian {release}"):
        if not place.exists():
            bootstrap(release, (), place.with_suffix(".new"))
            place.with_suffix(".new").rename(place)
    return place


def _settings_of_apt() -> list[str]:
    settings = subprocess.run(["apt-config", "dump", "Acquire"], stdout=subprocess.PIPE, text=True).stdout
    kept = [line for line in settings.splitlines() if "Proxy" in line or "Verify" in line or "Retries" in line]
    return [*kept, 'APT::Sandbox::User "root";']


@contextmanager
def overlay(root: Path, work: Path):
    """A copy of `root` that costs nothing: `work` takes what is changed."""
    for name in ("upper", "work", "root"):
        (work / name).mkdir(parents=True)
    merged = work / "root"
    subprocess.run(
        [
            "mount",
            "-t",
            "overlay",
            "cleanroot",
            "-o",
            f"lowerdir={root},upperdir={work / 'upper'},workdir={work / 'work'}",
            merged,
        ],
        check=True,
    )
    try:
        yield merged
    finally:
        subprocess.run(["umount", "-l", merged], check=False)

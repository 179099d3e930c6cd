# SPDX-License-Identifier: GPL-2.0-or-later
"""A Debian of another release to build in. The tools that come with a kernel's headers run on the release of that
kernel, not on an older one, and its makefiles want that release's compiler.

    CACHE/workshop/RELEASE/        packages are added when they are needed; it has a compiler cache of its own
    build/RELEASE/                 the tree's `build`, as that release sees it
"""

from pathlib import Path

from . import packages, releases, roots, toolchain
from .locking import one_at_a_time
from .paths import BUILD, CACHE, ROOT

BEGINNING = ("ca-certificates", "make", "gcc")
# Servers and network namespaces leave files in /run.
IN_TREE = 'mount -t tmpfs -o mode=755 run /run; mount --bind "$2" "$1/build"; cd "$1"; shift 2; exec "$@"'


def command(release: str, groups: tuple[str, ...], *words, shared: tuple[Path, ...] = ()) -> list[str]:
    """The command line that runs the words on that release with the packages of the groups: here, if this is one. The
    cache and the shared folders have the same names there."""
    if release == releases.here():
        packages.ensure(*groups)
        return [str(word) for word in words]
    return roots.inside(_ensure(release, groups), *words, shared=(CACHE, *shared))


def build_folder(release: str) -> Path:
    """The folder that in_tree() builds in, by its name on this machine."""
    return BUILD if release == releases.here() else BUILD / release


def in_tree(release: str, groups: tuple[str, ...], *words) -> list[str]:
    """As command(), at the top of this tree. The presets and the lab work there as on a machine of that release."""
    if release == releases.here():
        return command(release, groups, "env", "-C", ROOT, *words)
    build_folder(release).mkdir(parents=True, exist_ok=True)
    return command(release, groups, "sh", "-ec", IN_TREE, "sh", ROOT, build_folder(release), *words, shared=(ROOT,))


def _ensure(release: str, groups: tuple[str, ...]) -> Path:
    place = CACHE / "workshop" / release
    with one_at_a_time(place.with_suffix(".lock"), f"making a Debian {release} to build in"):
        if not place.exists():
            work = place.with_suffix(".new")
            roots.bootstrap(release, BEGINNING, work)
            work.rename(place)
        with packages.no_services(place):
            roots.install(place, packages.names(groups, release))
        if "build" in groups:
            toolchain.lend(place)
    return place

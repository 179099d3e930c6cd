# SPDX-License-Identifier: GPL-2.0-or-later
"""`lab packages`: the Debian packages, in a folder that apt can use as a repository.

    FOLDER/RELEASE/        a flat repository: the packages, Packages and Release
    FOLDER/portable/       the same for Ubuntu, and the .rpm files for RHEL; they come with those for Debian 12

Packages of other versions stay in the folder, so that apt can go back to them.
"""

import os
import shutil
import subprocess
from pathlib import Path

from . import host, packages, workshop
from .build import SHARED_CACHE, build
from .locking import one_at_a_time
from .paths import BUILD
from .say import LabError, say

PAGE = "release/share/cockpit/lvsd"  # in a build folder
PORTABLE_FROM = "bookworm"  # it has the oldest glibc


def source_line(folder: Path, release: str) -> str:
    """For a sources.list. The repository has no signature."""
    return f"deb [trusted=yes] file:{folder.resolve() / release} ./"


def run(folder: Path, releases: list[str]) -> int:
    build("release", "page")
    for release in releases:
        say(f"building the packages for {release}")
        with one_at_a_time(workshop.build_folder(release) / "release.lock", f"building for {release}"):
            made = _make(release)
            _publish(sorted(made.glob("*.deb")), folder / release, release)
            if release == PORTABLE_FROM:
                _publish([*made.glob("portable/*.deb"), *made.glob("portable/*.rpm")], folder / "portable", "Ubuntu")
                say(f"the packages for Ubuntu and RHEL are in {folder / 'portable'}")
        print(source_line(folder, release), flush=True)
    return 0


def _make(release: str) -> Path:
    made = workshop.build_folder(release) / "release/packages"
    shutil.rmtree(made, ignore_errors=True)
    _lend_page(workshop.build_folder(release))

    targets = ("package", "portable-packages") if release == PORTABLE_FROM else ("package",)
    builds = [("--build", "--preset", "release", "--target", target, "-j", host.compilers()) for target in targets]
    for words in (("--preset", "release"), *builds):
        command = workshop.in_tree(release, ("build", "package"), "cmake", *words)
        if subprocess.run(command, env=os.environ | SHARED_CACHE, stdin=subprocess.DEVNULL, stdout=2).returncode != 0:
            raise LabError(f"cmake failed on {release}; its words are above")
    return made


def _lend_page(build_folder: Path) -> None:
    """The page is the same for every release, and only this machine has Node.js."""
    if build_folder != BUILD:
        shutil.rmtree(build_folder / PAGE, ignore_errors=True)
        shutil.copytree(BUILD / PAGE, build_folder / PAGE)


def _publish(made: list[Path], place: Path, release: str) -> None:
    def indexed(*words: str) -> bytes:
        return subprocess.run(["apt-ftparchive", *words, "."], cwd=place, stdout=subprocess.PIPE, check=True).stdout

    packages.ensure("package")
    place.mkdir(parents=True, exist_ok=True)
    for package in made:
        shutil.copy(package, place)
    (place / "Release").unlink(missing_ok=True)  # the new one would list it
    (place / "Packages").write_bytes(indexed("packages"))
    (place / "Release").write_bytes(
        indexed(
            "-o",
            "APT::FTPArchive::Release::Origin=lvsd",
            "-o",
            f"APT::FTPArchive::Release::Description=lvsd for {release}",
            "release",
        )
    )

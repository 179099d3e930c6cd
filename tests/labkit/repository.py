# SPDX-License-Identifier: GPL-2.0-or-later
"""`lab packages`: the Debian packages, in a folder that apt can use as a repository.

    FOLDER/RELEASE/        a flat repository: the packages, Packages and Release

Packages of other versions stay in the folder, so that apt can go back to them.
"""

import os
import shutil
import subprocess
from pathlib import Path

from . import host, packages, workshop
from .build import SHARED_CACHE
from .locking import one_at_a_time
from .say import LabError, say


def source_line(folder: Path, release: str) -> str:
    """For a sources.list. The repository has no signature."""
    return f"deb [trusted=yes] file:{folder.resolve() / release} ./"


def run(folder: Path, releases: list[str]) -> int:
    for release in releases:
        say(f"building the packages for {release}")
        with one_at_a_time(workshop.build_folder(release) / "release.lock", f"building for {release}"):
            _publish(_make(release), folder / release, release)
        print(source_line(folder, release), flush=True)
    return 0


def _make(release: str) -> list[Path]:
    made = workshop.build_folder(release) / "release/packages"
    shutil.rmtree(made, ignore_errors=True)
    for words in (("--preset", "release"), ("--build", "--preset", "release", "--target", "package", "-j", host.compilers())):
        command = workshop.in_tree(release, ("build", "package"), "cmake", *words)
        if subprocess.run(command, env=os.environ | SHARED_CACHE, stdin=subprocess.DEVNULL, stdout=2).returncode != 0:
            raise LabError(f"cmake failed on {release}; its words are above")
    return sorted(made.glob("*.deb"))


def _publish(made: list[Path], place: Path, release: str) -> None:
    def indexed(*words: str) -> bytes:
        return subprocess.run(["apt-ftparchive", *words, "."], cwd=place, stdout=subprocess.PIPE, check=True).stdout

    packages.ensure("package")
    place.mkdir(parents=True, exist_ok=True)
    for package in made:
        shutil.copy(package, place)
    (place / "Release").unlink(missing_ok=True)  # the new one would list it
    (place / "Packages").write_bytes(indexed("packages"))
    (place / "Release").write_bytes(indexed("-o", "APT::FTPArchive::Release::Origin=lvsd", "-o",
                                            f"APT::FTPArchive::Release::Description=lvsd for {release}", "release"))

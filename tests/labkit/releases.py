# SPDX-License-Identifier: GPL-2.0-or-later
"""Debian's releases, each from the mirror that this machine uses.

    CACHE/apt/RELEASE/        package lists of their own: this machine's lists know only its own release

The functions that ask apt also take a release with another architecture, as in "bookworm-arm64".
"""

import functools
import os
import platform
import re
import subprocess
from pathlib import Path

from .locking import one_at_a_time
from .paths import CACHE
from .say import LabError, say

SUITES = {"bookworm": ("bookworm", "bookworm-security"), "trixie": ("trixie", "trixie-security", "trixie-backports")}
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"

_updated: set[str] = set()


def here() -> str:
    """This machine's release."""
    return platform.freedesktop_os_release().get("VERSION_CODENAME", "")


def other() -> str:
    """The release that this machine is not."""
    return next(name for name in SUITES if name != here())


@functools.cache
def _mirrors() -> dict[str, str]:
    """The address of each suite in this machine's sources. Debian's own mirrors win over other repositories."""
    asked = [
        "apt-get",
        "indextargets",
        "--format",
        "$(CODENAME) $(REPO_URI) $(ORIGIN)",
        "Created-By: Packages",
        "Component: main",
    ]
    if not (shown := subprocess.check_output(asked, text=True)):  # the image of a container has no lists
        subprocess.run(["apt-get", "-q", "-q", "update"], stdin=subprocess.DEVNULL, stdout=2)
        shown = subprocess.check_output(asked, text=True)
    found = sorted(re.findall(r"(?m)^(\S+) (?!cdrom:)(\S+) (.*)", shown), key=lambda source: source[2] == "Debian")
    return {suite: address for suite, address, _ in found}


def mirror() -> str:
    """Where this machine gets Debian's packages from."""
    if here() not in _mirrors():
        raise LabError(f"apt knows no mirror that has {here()}; check this machine's network and apt's sources")
    return _mirrors()[here()]


def sources(release: str) -> str:
    """The text of a sources.list. It has the security updates if this machine has them."""
    addresses = {
        suite: _mirrors().get(f"{here()}-security") if suite.endswith("-security") else mirror()
        for suite in SUITES[release]
    }
    return "".join(
        f"deb [signed-by={KEYRING}] {address} {suite} main\n" for suite, address in addresses.items() if address
    )


def asked(release: str, pattern: str) -> list[str]:
    """The packages whose whole names match."""
    offered = _apt(release, "apt-cache", "pkgnames").stdout.split()
    return [name for name in offered if re.fullmatch(pattern, name)]


def needed_by(release: str, package: str) -> list[str]:
    return re.findall(r"^ *Depends: ([^<\s]+)", _apt(release, "apt-cache", "depends", package).stdout, re.MULTILINE)


def download(release: str, names: list[str], where: Path) -> list[Path]:
    got = _apt(release, "apt-get", "-q", "download", *names, cwd=where)
    found = sorted(where.glob("*.deb"))
    if got.returncode != 0 or not found:
        raise LabError(f"apt-get could not download {' '.join(names)}:\n{got.stdout}")
    return found


def download_with_dependencies(release: str, names: list[str], where: Path) -> list[Path]:
    (where / "partial").mkdir(exist_ok=True)
    got = _apt(
        release,
        "apt-get",
        "-q",
        "-y",
        "--download-only",
        "--no-install-recommends",
        "-o",
        f"Dir::Cache::Archives={where}",
        "install",
        *names,
    )
    if got.returncode != 0:
        raise LabError(f"apt-get could not download {' '.join(names)}:\n{got.stdout}")
    return sorted(where.glob("*.deb"))


def _apt(release: str, program: str, *arguments: str, cwd: Path | None = None) -> subprocess.CompletedProcess:
    place = CACHE / "apt" / release
    if release not in _updated:
        with one_at_a_time(place.with_suffix(".lock"), f"reading what {release} has"):
            _update(release, place)
        _updated.add(release)
    return _run(place, program, *arguments, cwd=cwd)


def _update(release: str, place: Path) -> None:
    for name in ("lists/partial", "cache/archives/partial"):
        (place / name).mkdir(parents=True, exist_ok=True)
    (place / "sources.list").write_text(sources(release.partition("-")[0]))
    say(f"reading what Debian's {release} has")
    done = _run(place, "apt-get", "-q", "-q", "--error-on=any", "update")
    if done.returncode != 0:
        raise LabError(f"apt-get could not read the package lists of {release}:\n{done.stdout}")


def _run(place: Path, program: str, *arguments: str, cwd: Path | None = None) -> subprocess.CompletedProcess:
    settings = {
        "APT::Sandbox::User": "root",
        "Dir::Etc::SourceList": place / "sources.list",
        "Dir::Etc::SourceParts": "/dev/null",
        "Dir::Etc::Preferences": "/dev/null",
        "Dir::Etc::PreferencesParts": "/dev/null",
        "Dir::State::Lists": place / "lists",
        "Dir::State::Status": "/dev/null",
        "Dir::Cache": place / "cache",
        "Dir::Cache::pkgcache": "pkgcache.bin",
        "Acquire::Languages": "none",
    }
    if architecture := place.name.partition("-")[2]:
        settings |= {"APT::Architecture": architecture, "APT::Architectures": architecture}
    words = [word for name, value in settings.items() for word in ("-o", f"{name}={value}")]
    return subprocess.run(
        [program, *words, *arguments],
        cwd=cwd,
        env=dict(os.environ, LC_ALL="C"),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )

# SPDX-License-Identifier: GPL-2.0-or-later
"""This machine's GCC and CMake. They are newer than Debian's, so the lab cannot install them; see packaging/toolchain."""

import shutil
import subprocess
from contextlib import suppress
from pathlib import Path

from .paths import BUILD, ROOT
from .say import LabError

# A root finds the lent commands with this PATH.
PATH = "/usr/local/bin:/usr/sbin:/usr/bin"
COMMANDS = ("cc", "c++", "gcc", "g++", "cmake", "cpack", "ctest", "node", "npm")


def check() -> None:
    """Raises LabError if one of them is missing or too old."""
    _run()


def lend(root: Path) -> None:
    """Copies them into a Debian in that folder."""
    _run(root)


def lend_node(root: Path) -> None:
    """Copies Node.js and npm into a Debian that has libatomic1. npm uses the registry and the trusted CAs of this machine."""
    local = root / "usr/local"
    npm = Path(shutil.which("npm")).resolve()  # PACKAGE/bin/npm-cli.js
    shutil.copy(shutil.which("node"), local / "bin")
    shutil.copytree(npm.parents[1], local / "lib/npm", symlinks=True)
    (local / "bin/npm").symlink_to(f"../lib/npm/bin/{npm.name}")

    registry = subprocess.check_output([npm, "config", "get", "registry"], text=True).strip()
    shutil.copy("/etc/ssl/certs/ca-certificates.crt", local / "lib/npm/trusted.crt")
    (root / "root/.npmrc").write_text(f"registry={registry}\ncafile=/usr/local/lib/npm/trusted.crt\n")


def commands() -> Path:
    """A folder with links to their commands and to Node.js. In PATH it can precede Debian's folders, and hides nothing else."""
    folder = BUILD / "toolchain"
    folder.mkdir(parents=True, exist_ok=True)

    for name in COMMANDS:
        link, found = folder / name, shutil.which(name)
        if found and link.resolve() != Path(found).resolve():
            link.unlink(missing_ok=True)
            with suppress(FileExistsError):  # another thread has made it
                link.symlink_to(found)
    return folder


def _run(*arguments: Path) -> None:
    done = subprocess.run([ROOT / "packaging/toolchain", *arguments], stderr=subprocess.PIPE, text=True)
    if done.returncode != 0:
        raise LabError(done.stderr.strip())

#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the kernel's checkpatch.pl on ipvs/kmod, with the options in ipvs/kmod/.checkpatch.conf.

Debian's linux-kbuild lacks the script, so it comes from the kernel's sources. It is slow, so the cache remembers each file that passed.

  checkpatch.py              checks the repository
  checkpatch.py --self-test  plants a mistake and sees that it is found
"""
import hashlib
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from labkit import host, releases
from labkit.locking import one_at_a_time
from labkit.machine.debug_kernel import PACKAGE, RELEASE
from labkit.machine.kernels import fresh, run
from labkit.paths import CACHE
from lint.common import ROOT, expect, files, finish

FOLDER = ROOT / "ipvs/kmod"
HOME = CACHE / "checkpatch"
SCRIPT = HOME / "checkpatch.pl"
PASSED = HOME / "passed"
PARTS = (SCRIPT.name, "spelling.txt", "const_structs.checkpatch")


def ensure_script() -> None:
    with one_at_a_time(CACHE / "checkpatch.lock", "unpacking checkpatch.pl"):
        if SCRIPT.exists():
            return
        work = fresh(CACHE / "checkpatch.new")
        with tempfile.TemporaryDirectory(dir=work) as unpacked:
            package = releases.download(RELEASE, [PACKAGE], Path(unpacked))[0]
            run("dpkg-deb", "-x", package, unpacked)
            archive = f"{unpacked}/usr/src/{PACKAGE}.tar.xz"
            members = [f"{PACKAGE}/scripts/{name}" for name in PARTS]
            run("tar", "-C", work, "--strip-components=2", "--occurrence", "-xf", archive, *members)
        (work / PASSED.name).mkdir()
        work.rename(HOME)


def check_file(file: Path) -> list[str]:
    """Returns the findings of checkpatch.pl, one in each line."""
    options = (FOLDER / ".checkpatch.conf").read_bytes()
    mark = PASSED / hashlib.sha256(options + file.suffix.encode() + file.read_bytes()).hexdigest()
    if mark.exists():
        return []

    command = ["perl", SCRIPT, "--terse", "--no-summary", "--file", file]
    done = subprocess.run(command, cwd=FOLDER, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0:
        return done.stdout.splitlines() or [f"{file}: checkpatch.pl ended with status {done.returncode}"]
    mark.touch()
    return []


def check() -> tuple[list[str], int]:
    paths = [ROOT / path for path in files(ROOT) if path.suffix in (".c", ".h")]
    sources = [path for path in paths if path.is_relative_to(FOLDER)]
    with ThreadPoolExecutor(host.processors()) as pool:
        return [problem for problems in pool.map(check_file, sources) for problem in problems], len(sources)


def self_test() -> int:
    good = "// SPDX-License-Identifier: GPL-2.0\nstatic void f(void)\n{\n\tsmp_mb();\t/* pairs with g() */\n}\n"
    with tempfile.TemporaryDirectory(prefix="lvsd-lint.") as folder:
        file = Path(folder, "planted.c")
        file.write_text(good)
        expect("a good file", check_file(file))
        file.write_text(good.replace("\t/* pairs with g() */", ""))
        expect("a barrier without a comment", check_file(file), "MEMORY_BARRIER")
    print("2 files, judged as they should be")
    return 0


if __name__ == "__main__":
    ensure_script()
    sys.exit(self_test() if "--self-test" in sys.argv else finish(*check()))

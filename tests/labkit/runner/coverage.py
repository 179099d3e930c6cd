# SPDX-License-Identifier: GPL-2.0-or-later
"""`lab coverage`: the lines of the product that the unit tests and the tests in namespaces run.

The machines are left out, because they keep no file. So of the kernel module only the pure parts count.
"""

import json
import shutil
import subprocess
from collections import defaultdict
from pathlib import Path

from ..paths import BUILD, ROOT
from ..say import LabError, say
from . import testing
from .plan import Selection

FOLDER = BUILD / "coverage"
PROFILES = FOLDER / "profiles"  # CMakeLists.txt compiles this path into the programs
PRODUCT = ("lvsd", "checkers", "vrrp", "ipvs")


def run(pattern: str) -> int:
    shutil.rmtree(PROFILES, ignore_errors=True)
    status = testing.run(Selection("coverage", pattern))
    if not (profiles := list(PROFILES.glob("*.profraw"))):
        raise LabError("no program has run, so there is no coverage")
    say("adding up the counters")
    merged = FOLDER / "merged.profdata"
    subprocess.run(["llvm-profdata-22", "merge", "-sparse", "-o", merged, *profiles], check=True)
    subjects = [
        f"-instr-profile={merged}",
        *(f"-object={program}" for program in (FOLDER / "bin").iterdir()),
        "-sources",
        *(ROOT / folder for folder in PRODUCT),
    ]
    subprocess.run(
        [
            "llvm-cov-22",
            "show",
            "-format=html",
            "-show-directory-coverage",
            "-show-instantiations=false",
            f"-output-dir={FOLDER / 'html'}",
            *subjects,
        ],
        check=True,
    )
    exported = json.loads(subprocess.check_output(["llvm-cov-22", "export", "-summary-only", *subjects]))
    print(
        report(
            {
                Path(file["filename"]).relative_to(ROOT): file["summary"]["lines"]
                for file in exported["data"][0]["files"]
            }
        )
    )
    print(f"line by line: {FOLDER / 'html/index.html'}")
    return status


def report(files: dict[Path, dict]) -> str:
    """`files` has the `count` of lines of each file, and how many are `covered`."""
    parts = defaultdict(list)
    for file, lines in sorted(files.items()):
        if lines["count"]:
            parts["/".join(file.parent.parts[:2])].append(lines)
    parts["all"] = list(files.values())
    rows = [f"no test runs {file}" for file, lines in sorted(files.items()) if lines["count"] and not lines["covered"]]
    for part, counts in parts.items():
        total = sum(lines["count"] for lines in counts)
        rows.append(f"{sum(lines['covered'] for lines in counts) / total:5.0%} of {total:6} lines  {part}")
    return "\n".join(rows)

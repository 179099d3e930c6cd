#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Plants the faults of mutants.txt into the cluster simulator, which must find each within its HISTORIES.

mutants.py BUILD_DIR [--only PATTERN]   BUILD_DIR is a release build that has cluster_sim
mutants.py ... --simulator witness      the same for witness_sim and ../witness/mutants.txt; likewise `availability`
mutants.py --check                      builds nothing, and makes sure that every entry fits its source file

One program has all mutants, and the variable MUTANT turns one on. So each library is compiled only once.
"""
import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

from lint.common import ROOT, finish
from lint.mutants import misfits, read_table

# The witness needs more histories, because a promise seldom overtakes a waiver. They are short.
HISTORIES = {"cluster": 5000, "witness": 50_000, "availability": 5000}
SWITCH = """#pragma once
#include <cstdlib>
#include <string_view>
inline const char* const chosen_mutant = std::getenv("MUTANT");
#define IS_MUTANT(name) (chosen_mutant == std::string_view(name))
"""


def plant(mutant, text: str) -> str:
    old, new, switch = "\n".join(mutant.old), "\n".join(mutant.new), f'IS_MUTANT("{mutant.name}")'
    mutant.new = [
        f"{{ if ({switch}) {{ {new} }} else {{ {old} }} }}" if old.endswith(";") else f"({switch} ? ({new}) : ({old}))"
    ]
    return mutant.apply(text)


def build_program(build: Path, target: str, mutants) -> Path:
    """Compiles the units that have a changed file, and links them in front of the libraries."""
    out = build / f"{target}-mutants"
    sources: dict[str, str] = {}
    for mutant in mutants:
        sources[mutant.source] = plant(mutant, sources.get(mutant.source) or (ROOT / mutant.source).read_text())
    for name, text in {
        **{name: '#include "switch.hpp"\n' + text for name, text in sources.items()},
        "switch.hpp": SWITCH,
    }.items():
        (out / name).parent.mkdir(parents=True, exist_ok=True)
        (out / name).write_text(text)
    objects, uses_world = [], target == "cluster_sim"
    for entry in json.loads((build / "compile_commands.json").read_text()):
        unit = Path(entry["file"]).read_text() if "/Unity/" in entry["file"] else f'#include "{entry["file"]}"\n'
        changed = re.sub(
            rf'"{re.escape(str(ROOT))}/(.*?)"', lambda found: f'"{found[1]}"' if found[1] in sources else found[0], unit
        )
        is_simulator = f"/{target}.dir/" in entry["command"] or (
            uses_world and "/lvs_sim_world.dir/" in entry["command"]
        )
        if changed == unit and not is_simulator:  # the simulator includes changed headers
            continue
        source = out / f"unit{len(objects)}.cpp"
        source.write_text(changed)
        objects.append(source.with_suffix(".o"))
        compiler, *options = shlex.split(entry["command"])
        print(f"compiling {entry['file']}", flush=True)
        subprocess.run(
            [compiler, f"-I{out}", *options[: options.index("-o")], "-O1", "-w", "-o", objects[-1], "-c", source],
            cwd=build,
            check=True,
        )
    commands = subprocess.run(
        ["ninja", "-C", build, "-t", "commands", target], check=True, text=True, capture_output=True
    )
    link = shlex.split(commands.stdout.splitlines()[-1].split("&&")[1])
    link = [word for word in link if not word.endswith(".o")]
    place = link.index("-o")
    link[place : place + 2] = [*objects, "-o", out / target]
    subprocess.run(link, cwd=build, check=True)
    return out / target


def hunt(program: Path, name: str, count: int) -> tuple[bool, str]:
    """Whether the simulator fails or crashes within so many histories, and how."""
    before = os.times()
    done = subprocess.run(
        [program, "--count", str(count)],
        env={**os.environ, "MUTANT": name},
        text=True,
        capture_output=True,
        check=False,
    )
    seconds = os.times().children_user + os.times().children_system - before.children_user - before.children_system
    if done.returncode == 0:
        return False, f"nothing in {seconds:.0f} s"
    failures = re.findall(r"FAILED: (.*)", done.stdout) or [f"a crash ({done.returncode}) {done.stderr[-200:]}"]
    return True, f"{seconds:.1f} s, {failures[-1]}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    what = parser.add_mutually_exclusive_group(required=True)
    what.add_argument("build", type=Path, nargs="?")
    what.add_argument("--check", action="store_true")
    parser.add_argument("--only", default="")
    parser.add_argument("--simulator", choices=HISTORIES, default="cluster")
    options = parser.parse_args()
    table = ROOT / "tests/sim" / options.simulator / "mutants.txt"
    mutants = [each for each in read_table(table) if re.search(options.only, each.name)]
    problems = misfits(mutants)
    if options.check or problems or not mutants:
        return finish(problems, len({mutant.source for mutant in mutants}))
    program = build_program(options.build.resolve(), f"{options.simulator}_sim", mutants)
    if (control := hunt(program, "none", 500))[0]:
        sys.exit(f"the simulator fails without a mutant: {control[1]}")
    names, survivors = dict.fromkeys(mutant.name for mutant in mutants), 0
    for name in names:
        is_found, how = hunt(program, name, HISTORIES[options.simulator])
        survivors += not is_found
        print(f"{'ok ' if is_found else 'BAD'} {name}: {how}", flush=True)
    print(f"{len(names)} mutants, {survivors} survived")
    return int(survivors != 0)


if __name__ == "__main__":
    sys.exit(main())

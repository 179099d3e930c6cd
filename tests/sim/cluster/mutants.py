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
from typing import NamedTuple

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


class Failure(NamedTuple):
    seed: int  # after a crash, only the seed at which the search began is known
    text: str


def first_failure(program: Path, mutant: str, first_seed: int, count: int) -> Failure | None:
    """Finds the first history that fails or crashes. It does not wait while the simulator shortens that history."""
    command = [program, "--first", str(first_seed), "--count", str(count)]
    environment = {**os.environ, "MUTANT": mutant}
    with subprocess.Popen(command, env=environment, text=True, stdout=subprocess.PIPE) as simulator:
        if found := re.match(r"seed (\d+): (.*)", simulator.stdout.readline()):
            simulator.kill()
            return Failure(int(found[1]), found[2])
        status = simulator.wait()
    return Failure(first_seed, f"a crash ({status})") if status else None


def hunt(program: Path, mutant: str, first_seed: int, count: int) -> tuple[bool, str]:
    """Whether a history fails only because of the mutant, and what has happened."""
    failure = first_failure(program, mutant, first_seed, count)
    if failure is None:
        return False, "no history fails"
    if control := first_failure(program, "none", failure.seed, 1):
        return False, f"seed {control.seed} fails without a mutant, too: {control.text}"
    return True, f"seed {failure.seed}: {failure.text}"


def first_seeds(mutants) -> dict[str, int]:
    """The seed at which the search for each mutant begins, by its name."""
    seeds = {mutant.name: 1 for mutant in mutants}
    return seeds | {mutant.name: int(mutant.demands[0]) for mutant in mutants if mutant.demands}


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

    seeds, survivors = first_seeds(mutants), 0
    for name, seed in seeds.items():
        is_found, how = hunt(program, name, seed, HISTORIES[options.simulator])
        survivors += not is_found
        print(f"{'ok ' if is_found else 'BAD'} {name}: {how}", flush=True)
    print(f"{len(seeds)} mutants, {survivors} survived")
    return int(survivors != 0)


if __name__ == "__main__":
    sys.exit(main())

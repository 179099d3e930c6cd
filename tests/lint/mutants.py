#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Deliberate bugs that the tests must notice.

mutants.py BUILD_DIR [--table FILE] [--only NAME] [--jobs N] [--both]
mutants.py --check | --self-test

Each entry of the table changes one place of one source file. The file is compiled again with the change, linked in
front of the library into the unit tests and the simulator, and at least one of them must fail; where the entry says
`sim`, the simulator must. --both runs both for every mutant and prints who noticed. Exit status 0: all were noticed.
A program that exceeds its time has decided nothing, and the run fails.

--check builds nothing. It makes sure that every entry still fits its source file.
"""
import argparse
import concurrent.futures
import json
import pathlib
import re
import shlex
import subprocess
import sys

from lint.common import ROOT, expect, finish

TIMEOUT = 600  # seconds for one program
NOTICED, MISSED, UNDECIDED = "noticed", "did not notice", "ran out of time"
KILLERS = {"unit": ("unit_vrrp", ["--gtest_brief=1"]), "sim": ("vrrp_sim", ["--count", "3000"])}


class Mutant:
    def __init__(self, name, source, demands):
        self.name, self.source, self.demands = name, source, demands
        self.old, self.new = [], []

    def apply(self, original):
        # Where the lines break is the formatter's business.
        found = re.findall(r"\s+".join(re.escape(word) for word in "\n".join(self.old).split()), original)
        if len(found) != 1:
            raise ValueError(f"{self.name}: the place occurs {len(found)} times in {self.source}")
        return original.replace(found[0], "\n".join(self.new))


def read_table(path):
    """Entries: `## name file [sim]`, then lines starting with `-` (as it is) and `+` (as it shall be)."""
    mutants = []
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if line.startswith("## "):
            name, source, *demands = line[3:].split()
            mutants.append(Mutant(name, source, demands))
        elif line.startswith("-"):
            mutants[-1].old.append(line[1:])
        elif line.startswith("+"):
            mutants[-1].new.append(line[1:])
        elif line and not line.startswith("#"):
            sys.exit(f"{path}:{number}: what is this line?")
    return mutants


def misfits(mutants):
    problems = []
    for mutant in mutants:
        try:
            mutant.apply((ROOT / mutant.source).read_text())
        except (OSError, ValueError) as error:
            problems.append(f"mutants.txt: {error}")
    return problems


class Builder:
    def __init__(self, build):
        self.build = build
        self.out = build / "mutants"
        self.out.mkdir(exist_ok=True)
        commands = json.loads((build / "compile_commands.json").read_text())
        self.compile = {
            pathlib.Path(c["file"]).relative_to(ROOT).as_posix(): shlex.split(c["command"]) for c in commands
        }
        self.link = {target: self.link_command(target) for target, _ in KILLERS.values()}

    def link_command(self, target):
        text = subprocess.run(
            ["ninja", "-C", self.build, "-t", "commands", target], check=True, text=True, capture_output=True
        ).stdout.splitlines()
        last = [line for line in text if f" -o bin/{target} " in line][-1]
        return shlex.split(last.split("&&")[1])

    def mutate(self, mutant):
        changed = self.out / f"{mutant.name}.cpp"
        changed.write_text(mutant.apply((ROOT / mutant.source).read_text()))
        return changed

    def compile_mutant(self, mutant):
        source, target = self.mutate(mutant), self.out / f"{mutant.name}.o"
        command = [word for word in self.compile[mutant.source] if not word.startswith("-fsanitize=")]
        if (
            "-Winvalid-pch" in command
        ):  # begins the options of the precompiled headers, which are made for the sanitizers
            del command[command.index("-Winvalid-pch") : command.index("-o")]
        command[command.index("-o") + 1] = str(target)
        command[-1] = str(source)
        command += ["-O1", "-Wno-error", "-w"]
        subprocess.run(command, check=True, cwd=self.build)
        return target

    def link_mutant(self, mutant, target, compiled):
        program = self.out / f"{mutant.name}.{target}"
        command = list(self.link[target])
        place = command.index("-o")
        command[place + 1] = str(program)
        command.insert(place, str(compiled))  # before the library, so that the library's own object is not taken
        subprocess.run(command, check=True, cwd=self.build)
        return program


def outcome(command, timeout=TIMEOUT):
    try:
        return NOTICED if subprocess.run(command, capture_output=True, timeout=timeout).returncode else MISSED
    except subprocess.TimeoutExpired:
        return UNDECIDED


def try_one(builder, mutant, both):
    compiled = builder.compile_mutant(mutant)
    result = {}
    for who, (target, arguments) in KILLERS.items():
        if both or who in mutant.demands or NOTICED not in result.values():
            program = builder.link_mutant(mutant, target, compiled)
            result[who] = outcome([program, *arguments])
            program.unlink()
    compiled.unlink()
    return result


def is_killed(mutant, result):
    return (
        NOTICED in result.values()
        and UNDECIDED not in result.values()
        and all(result[who] == NOTICED for who in mutant.demands)
    )


def self_test():
    mutant = Mutant("m", "tests/lint/common.py", [])
    for old, problem in (("def  files(", ()), ("no such text", ("0 times",)), ("import", ("4 times",))):
        mutant.old = [old]
        expect(old, misfits([mutant]), *problem)
    expect("a file that has moved", misfits([Mutant("m", "gone.cpp", [])]), "gone.cpp")
    assert is_killed(mutant, {"unit": outcome(["false"])})
    assert not is_killed(mutant, {"unit": outcome(["true"])})
    assert not is_killed(mutant, {"unit": outcome(["sleep", "60"], 0.01), "sim": NOTICED})
    return 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    what = parser.add_mutually_exclusive_group(required=True)
    what.add_argument("build", type=pathlib.Path, nargs="?")
    what.add_argument("--check", action="store_true")
    what.add_argument("--self-test", action="store_true")
    parser.add_argument("--table", type=pathlib.Path, default=ROOT / "tests/lint/mutants.txt")
    parser.add_argument("--only")
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--both", action="store_true")
    options = parser.parse_args()
    if options.self_test:
        return self_test()
    mutants = [m for m in read_table(options.table) if options.only in (None, m.name)]
    problems = misfits(mutants)
    if options.check or problems or not mutants:
        return finish(problems, len({mutant.source for mutant in mutants}))
    builder = Builder(options.build.resolve())
    bad = 0
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        for mutant, result in zip(mutants, pool.map(lambda m: try_one(builder, m, options.both), mutants)):
            fine = is_killed(mutant, result)
            bad += not fine
            print(
                f"{'ok ' if fine else 'BAD'} {mutant.name}: "
                + ", ".join(f"{who} {said}" for who, said in result.items())
            )
    print(f"{len(mutants)} mutants, {bad} survived or are undecided")
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())

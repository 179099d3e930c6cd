# SPDX-License-Identifier: GPL-2.0-or-later
"""`lab lint --tidy`: clang-tidy on the C++ files of the product that have changed, as many as fit into a time limit.

The whole tree takes far longer than the other lints, so the newest changes come first. The preset `tidy` gives the compile
commands. Nothing is compiled.
"""

import json
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from lint.common import CPP, files, read

from .. import build, host
from ..child import in_lanes, reading
from ..paths import BUILD, ROOT
from ..say import TIMED_OUT, LabError, say
from .plan import Selection
from .tally import Result, Tally

FOLDER = BUILD / "tidy"
CLANG_TIDY = (
    "clang-tidy-22",
    "--quiet",
    f"-p={FOLDER}",
    # The compile commands are those of g++.
    "--extra-arg=-Wno-unused-command-line-argument",
    "--extra-arg=-Wno-deprecated-declarations",
)


@dataclass(frozen=True)
class Scope:
    """The changes that clang-tidy checks, and the time that it has for them."""

    base: str | None  # only the changes after this commit; without one, the whole history
    seconds: float


def run_suite(tally: Tally, selection: Selection, scope: Scope) -> None:
    """Adds a result for each changed source. A source that does not fit into the time counts as skipped."""
    deadline = time.monotonic() + scope.seconds
    changed = changed_files(ROOT, scope.base)
    product = [path for path in files(ROOT) if path.parts[0] not in ("tests", "findings")]
    _generate_headers(product)

    texts = {path: read(ROOT, path) for path in product if path.suffix in CPP}
    sources = sources_for(changed, texts, _compiled_files())
    sources = [source for source in sources if selection.matches(_id(source))]

    say(f"running clang-tidy for at most {scope.seconds:.0f} s; changed files: {len(sources)}")
    in_lanes(host.compilers(), lambda source: tally.add(check(source, deadline)), sources)


def changed_files(root: Path, base: str | None) -> list[Path]:
    """The files that have changed after `base`: first those that are not committed, and then the newest commit first."""
    if not base and not (root / ".git").exists():
        say("this tree has no history, so every file counts as changed")
        return files(root)

    untracked = _git(root, "ls-files", "--others", "--exclude-standard")
    edited = _git(root, "diff", "--name-only", "HEAD")
    committed = _git(root, "log", "--name-only", "--no-renames", "--format=", f"{base}..HEAD" if base else "HEAD", "--")
    return [Path(name) for name in dict.fromkeys([*untracked, *edited, *committed])]


def _git(root: Path, *arguments: str) -> list[str]:
    command = ["git", "-c", f"safe.directory={root}", "-C", root, *arguments]
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode != 0:
        raise LabError(f"cannot list the changed files: {done.stderr.strip()}")
    return done.stdout.splitlines()


def sources_for(changed: list[Path], texts: dict[Path, str], compiled: set[Path]) -> list[Path]:
    """The sources to check for these changes, in their order and each once. `texts` has the C++ files of the product."""
    found = (_source_for(path, texts, compiled) for path in changed if path in texts)
    return list(dict.fromkeys(source for source in found if source))


def _source_for(file: Path, texts: dict[Path, str], compiled: set[Path]) -> Path | None:
    """clang-tidy checks a header with a source: the one of the same name, or else the nearest one that includes it."""
    candidates = [file]
    for candidate in candidates:  # the list grows by the files that include the candidate
        source = candidate.with_suffix(".cpp")
        if source in compiled:
            return source

        line = f'#include "{candidate}"'
        candidates += [path for path, text in texts.items() if line in text and path not in candidates]
    return None


def _generate_headers(product: list[Path]) -> None:
    """Configures the preset, and lets protoc write the headers that some sources include."""
    headers = [f"generated/{path.with_suffix('.pb.h')}" for path in product if path.suffix == ".proto"]
    build.build("tidy", *headers)


def _compiled_files() -> set[Path]:
    """The sources of this tree that have a compile command."""
    commands = json.loads((FOLDER / "compile_commands.json").read_text())
    paths = [Path(command["file"]) for command in commands]
    return {path.relative_to(ROOT) for path in paths if path.is_relative_to(ROOT)}


def _id(source: Path) -> str:
    return f"lint/clang-tidy/{source}"


def check(source: Path, deadline: float) -> Result:
    """Runs clang-tidy on the source, and ends it at the deadline."""
    left_out = Result(_id(source), "skipped", 0.0, "left out, because the time was over")
    begun = time.monotonic()
    if begun >= deadline:
        return left_out

    with reading(["timeout", deadline - begun, *CLANG_TIDY, source], cwd=ROOT) as running:
        output = running.stdout.read()
    if running.returncode == TIMED_OUT:
        return left_out

    outcome = "passed" if running.returncode == 0 else "failed"
    return Result(_id(source), outcome, time.monotonic() - begun, output)

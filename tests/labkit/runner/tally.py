# SPDX-License-Identifier: GPL-2.0-or-later
"""The results of a run: the failures, the durations of the files, and the summary."""

import os
import re
import threading
from collections import Counter, defaultdict
from dataclasses import dataclass
from pathlib import Path

from ..paths import LOGS
from ..say import tail

SLOWEST = 5  # files that the summary names
EXPLAINED = 5  # failures: with no more than these, the summary repeats their last lines
WORDS = {"failed": "FAILED", "passed": "ok", "skipped": "skipped"}


@dataclass
class Result:
    id: str
    outcome: str  # passed, failed, skipped
    seconds: float
    text: str = ""  # why it was skipped, or what it said when it failed

    def line(self) -> str:
        return f"{WORDS[self.outcome]:8}{self.seconds:8.2f} s  {self.id}"

    def excerpt(self) -> str:
        """The end of the error, and then the end of the logs that follow it."""
        error, mark, logs = self.text.partition("\n--- ")
        return f"{tail(error, 15)}\n{tail(mark + logs, 25)}" if logs else tail(error)


class Tally:
    """Counts the results, and prints each failure at once. If it is verbose, it also prints each test that passes."""

    def __init__(self, is_verbose: bool = True):
        self.is_verbose = is_verbose
        self.results: list[Result] = []
        self.left_out: dict[str, str] = {}  # the size of each test that belongs to another run
        self.lock = threading.Lock()

    def leave_out(self, name: str, size: str) -> None:
        self.left_out[name] = size

    def add(self, result: Result) -> None:
        with self.lock:
            self._add(result)

    def _add(self, result: Result) -> None:
        self.results.append(result)
        if result.outcome == "passed" and self.is_verbose:
            print(result.line(), flush=True)
        if result.outcome == "failed":
            print(result.line())
            log = LOGS / (re.sub(r"[^\w.\[\]-]+", "_", result.id)[:150] + ".log")
            log.write_text(result.text + "\n")
            print(result.excerpt() + f"\n    (all of it: {log})", flush=True)

    def count(self, outcome: str) -> int:
        return sum(result.outcome == outcome for result in self.results)

    def durations(self) -> Counter:
        """The seconds of each file of pytest, and of each program of ctest."""
        files = Counter()
        for result in self.results:
            files[result.id.partition("." if result.id.startswith("unit/") else "::")[0]] += result.seconds
        return files

    def print_group(self, title: str, prefixes: list[str]) -> None:
        """Prints one line for the tests whose ids begin with one of the prefixes."""
        counts = Counter(result.outcome for result in self.results if result.id.startswith(tuple(prefixes)))
        verdict = next((outcome for outcome in ("failed", "passed") if counts[outcome]), "skipped")
        print(f"{WORDS[verdict]:8}{title} ({', '.join(f'{count} {outcome}' for outcome, count in counts.items())})")

    def finish(self, steps: Counter) -> int:
        """Prints the summary, with the seconds of the steps, and returns the exit status."""
        failed = [result for result in self.results if result.outcome == "failed"]
        parts = ", ".join(f"{step} {seconds:.0f} s" for step, seconds in steps.items() if seconds >= 1)
        print(f"\nin {steps.total():.0f} s ({parts}); the slowest files:")
        for name, spent in self.durations().most_common(SLOWEST):
            print(f"{spent:8.0f} s  {name}")
        reasons = defaultdict(list)
        for result in self.results:
            if result.outcome == "skipped":
                reasons[result.text.strip().rpartition("\n")[2]].append(result.id)
        for reason, names in reasons.items():
            print(f"{len(names)} skipped ({os.path.commonprefix(names)}{'*' if len(names) > 1 else ''}): {reason}")
        for result in failed:
            print(f"FAILED  {result.id}")
            if len(failed) <= EXPLAINED:
                print(result.excerpt())
        if not self.results:
            print("no test matches")
        skipped = f", {self.count('skipped')} skipped" if self.count("skipped") else ""
        print(f"{self.count('passed')} passed, {len(failed)} failed{skipped}", flush=True)
        return 1 if failed or not self.results else 0


def read_durations(path: Path) -> dict[str, float]:
    text = path.read_text() if path.exists() else ""
    return {name: float(seconds) for seconds, name in re.findall(r"^ *(\d+\.\d) (.+)$", text, re.M)}


def write_durations(path: Path, durations: Counter) -> None:
    path.write_text("".join(f"{seconds:7.1f} {name}\n" for name, seconds in durations.most_common()))

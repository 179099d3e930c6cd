# SPDX-License-Identifier: GPL-2.0-or-later
"""The last screen of the demo, as text and as a picture."""

import textwrap
from dataclasses import dataclass
from xml.sax.saxutils import escape

from .display import BOLD, GREEN, PLAIN, RED, WIDTH

LABEL, CELL = 35, 22  # columns
COLOURS = {"": "#c9d1d9", BOLD: "#ffffff", GREEN: "#7ee787", RED: "#ff7b72"}

Line = list[tuple[str, str]]  # pieces of text, each with a key of COLOURS


@dataclass(frozen=True)
class Trial:
    """One event, and its cost for the clients."""

    what: str
    requests: int  # that failed
    downloads: int  # that broke
    sessions: int  # that broke
    pause_ms: float  # the longest time without a response

    def is_harmless(self) -> bool:
        return not (self.requests or self.downloads or self.sessions)

    def in_words(self) -> str:
        cost = (
            "No request failed, no connection broke."
            if self.is_harmless()
            else f"Failed requests: {self.requests}. Broken connections: {self.downloads + self.sessions}."
        )
        return f"{cost} Longest pause: {self.pause_ms:.0f} ms."


@dataclass(frozen=True)
class Check:
    what: str
    measured: str
    good: bool


def _cells(trial: Trial) -> Line:
    counts = [(f"{count:4}", RED if count else GREEN) for count in (trial.requests, trial.downloads, trial.sessions)]
    return [*counts, (f"{trial.pause_ms:7.0f}".ljust(CELL - 12), "")]


def _total(trials: list[Trial]) -> Trial:
    return Trial(
        "in all",
        sum(one.requests for one in trials),
        sum(one.downloads for one in trials),
        sum(one.sessions for one in trials),
        max(one.pause_ms for one in trials),
    )


def lines(setting: str, columns: dict[str, list[Trial]], notes: list[str], checks: list[Check]) -> list[Line]:
    """`columns` has the same events for each name."""

    def paragraph(text: str, colour: str = "") -> list[Line]:
        return [[(line, colour)] for line in textwrap.wrap(text, WIDTH)]

    out = [
        *paragraph(setting),
        [],
        [(" " * LABEL, ""), *((f" {name}".ljust(CELL), BOLD) for name in columns)],
        [(" " * LABEL + " req  dl  db  pause".ljust(CELL) * len(columns), "")],
    ]
    for row in zip(*([*trials, _total(trials)] for trials in columns.values())):
        out.append(
            [
                (row[0].what.ljust(LABEL), BOLD if row[0].what == "in all" else ""),
                *(piece for trial in row for piece in _cells(trial)),
            ]
        )
    out += [
        [],
        *paragraph(
            "req: failed requests. dl, db: broken downloads and database sessions. "
            "pause: the longest time without a response, in ms."
        ),
    ]
    for note in notes:
        out += paragraph(note)
    for check in (check for check in checks if not check.good):
        out += paragraph(f"FAILED  {check.what}: {check.measured}", RED)
    if all(check.good for check in checks):
        out += paragraph(f"lvsd has kept all {len(checks)} promises that the demo checks.", GREEN)
    return out


def text(screen: list[Line], terminal: bool) -> str:
    return "\n".join(
        "".join(f"{colour}{piece}{PLAIN}" if terminal and colour else piece for piece, colour in line).rstrip()
        for line in screen
    )


def picture(screen: list[Line]) -> str:
    """SVG."""
    width, height = 32 + WIDTH * 9, 28 + 19 * len(screen)
    rows = (
        f'<text x="16" y="{28 + 19 * number}" xml:space="preserve">'
        + "".join(f'<tspan fill="{COLOURS[colour]}">{escape(piece)}</tspan>' for piece, colour in line)
        + "</text>\n"
        for number, line in enumerate(screen)
        if line
    )
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
        'role="img" aria-label="The summary of tests/lab demo">\n<rect width="100%" height="100%" rx="8" fill="#0d1117"/>\n'
        '<g font-family="DejaVu Sans Mono, Menlo, Consolas, monospace" font-size="14">\n'
        + "".join(rows)
        + "</g>\n</svg>\n"
    )

# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps of a guide. A comment in each code block says where it belongs, for readers and for the tests:

    # /etc/lvsd/lvsd.toml on d1       the rest of the block is this file
    # Part of FILE on d1              an excerpt, which is no step
    # On d1 and d2: any remark        commands, up to the next such line
    # On a client, after a moment     commands that are repeated until they succeed

In a block of `console`, a command follows "$ ", and then comes its whole output. A line "..." stands for any lines, and
"..." within a line for any text. A block of `text` is no step.
"""

import re
from dataclasses import dataclass

from ..paths import ROOT

FOLDER = ROOT / "docs"
BLOCK = re.compile(r"^```(\w*)\n(.*?)^```$", re.M | re.S)
FILE = re.compile(r"# (\S+) on (.+)\n")
COMMANDS = re.compile(r"^# On (.+?)(, after a moment)?(?:: .*)?\n", re.M)
PROMPT = re.compile(r"^\$ ((?:.*\\\n)*.*)\n", re.M)
NODES = {"a client": "c1", "the control node": "control"}
# These differ from run to run: tokens, dates, times of day, durations, and the version.
DURATION = r"\d[\d.]* ?(us|ms|s|min|m|h|days|d)"
VARYING = re.compile(
    rf"\b([0-9a-f]{{32}}|\d{{4}}-\d\d-\d\d|\d\d:\d\d(:[\d.]+)?|{DURATION}( ?{DURATION})*|lvsd \d[\w.-]+)\b"
)


@dataclass(frozen=True)
class Step:
    node: str
    text: str  # commands, or the content of the file `path`
    path: str = ""
    waits: bool = False
    output: str | None = None  # None: the guide does not show it

    def shows(self, printed: str) -> bool:
        if self.output is None:
            return True
        pattern = "".join(
            r"(.*\n)*" if line == "...\n" else ".*".join(map(re.escape, line.split("...")))
            for line in _steady_lines(self.output)
        )
        return bool(re.fullmatch(pattern, "".join(_steady_lines(printed))))


def text_of(guide: str, section: str = "") -> str:
    text = (FOLDER / f"{guide}.md").read_text()
    return text.split(f"\n## {section}\n")[1].partition("\n## ")[0] if section else text


def steps(text: str) -> list[Step]:
    return [step for language, block in BLOCK.findall(text) for step in _steps_of_block(language, block)]


def files(guide: str) -> dict[str, str]:
    return {step.path: step.text for step in steps(text_of(guide)) if step.path}


def _steps_of_block(language: str, block: str):
    if language == "text" or block.startswith("# Part of "):
        return
    if file := FILE.match(block):
        yield from (Step(node, block[file.end() :], path=file[1]) for node in _nodes(file[2]))
        return
    for machines, moment, text in _split(COMMANDS, block):
        commands = _split(PROMPT, text) if language == "console" else [(text, None)]
        yield from (
            Step(node, command, waits=bool(moment), output=output)
            for node in _nodes(machines)
            for command, output in commands
        )


def _split(heading: re.Pattern, text: str) -> list[list[str]]:
    """For each heading its groups, and then the text below it."""
    before, *parts = heading.split(text)
    assert not before, f"this does not begin with {heading.pattern}:\n{text}"
    size = heading.groups + 1
    return [parts[at : at + size] for at in range(0, len(parts), size)]


def _nodes(machines: str) -> list[str]:
    return [NODES.get(name, name) for name in re.split(", | and ", machines)]


def _steady_lines(text: str) -> list[str]:
    return [VARYING.sub("*", " ".join(line.split())) + "\n" for line in text.splitlines() if line.strip()]

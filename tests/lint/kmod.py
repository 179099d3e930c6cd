#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The layers of the kernel module: the table in ipvs/kmod/README.md names every file, and nobody calls upwards.

Each row of that table is a layer, the lowest first. A file may use functions of its own row and of rows above it in the
table. An inline function of a header counts as the functions it uses itself. Calls through a pointer are free: that is how
a lower layer reaches a higher one.

  kmod.py              checks the repository
  kmod.py --self-test  plants violations into a small tree and sees that each is found
"""
import re
import sys
import tempfile
from fnmatch import fnmatchcase
from pathlib import Path

from common import ROOT, expect, files, finish, read

FOLDER = Path("ipvs/kmod")
README = FOLDER / "README.md"
TABLE = re.compile(r"^## Files\n.*?^\|[ :-]+\|[^\n]*\n(.*?)^$", re.M | re.S)

IGNORED = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"', re.S)
# A function as the kernel writes it: it begins and ends in the first column.
FUNCTION = re.compile(r"^(?=\w)([^;{}#=]*?)\b(lvs_\w+)\([^;{}]*\)[^;{}()=]*\n\{(.*?)^\}", re.M | re.S)
WORD = re.compile(r"\blvs_\w+")


def layers(text: str) -> list[list[str]]:
    """The patterns in the first column of each row."""
    table = TABLE.search(text)
    return [row.split("|")[1].replace("`", "").split() for row in table[1].splitlines()] if table else []


def row_of(name: str, rows: list[list[str]]) -> list[int]:
    """A pattern that ends in a slash is a folder."""
    return [number for number, row in enumerate(rows)
            if any(fnmatchcase(name, pattern + "*" if pattern.endswith("/") else pattern) for pattern in row)]


def check_table(names: list[str], rows: list[list[str]]) -> list[str]:
    problems = [f"{README}: {FOLDER / name} is in {len(row_of(name, rows))} rows of the table of files, expected one"
                for name in names if len(row_of(name, rows)) != 1]
    return problems + [f"{README}: the table of files names {pattern}, and there is no such file"
                       for row in rows for pattern in row if not any(row_of(name, [[pattern]]) for name in names)]


class Functions:
    """Where each function is defined, and what the inline ones of headers use."""

    def __init__(self, texts: dict[str, str]):
        self.home: dict[str, str] = {}
        self.inline: dict[str, set[str]] = {}
        for name, text in texts.items():
            for before, function, body in FUNCTION.findall(text):
                if name.endswith(".h"):
                    self.inline[function] = set(WORD.findall(body))
                elif not re.search(r"\bstatic\b", before):
                    self.home[function] = name

    def used(self, words: set[str]) -> set[str]:
        """The entries with a home that `words` stand for."""
        seen, left = set(), set(words)
        while left:
            word = left.pop()
            if word not in seen:
                seen.add(word)
                left |= self.inline.get(word, set())
        return {word for word in seen if word in self.home}


def check_calls(texts: dict[str, str], rows: list[list[str]]) -> list[str]:
    functions = Functions(texts)
    layer = {name: found[0] for name in texts if (found := row_of(name, rows))}
    problems = []
    for name, text in texts.items():
        if name.endswith(".h") or name not in layer:
            continue
        for word in sorted(functions.used(set(WORD.findall(text)))):
            home = functions.home[word]
            if layer.get(home, 0) > layer[name]:
                problems.append(f"{FOLDER / name}: uses {word}() of {home}, which is a higher layer; see {README}")
    return problems


def check(root: Path) -> tuple[list[str], int]:
    paths = [path for path in files(root) if FOLDER in path.parents]
    names = [path.relative_to(FOLDER).as_posix() for path in paths]
    rows = layers(read(root, README))
    texts = {name: IGNORED.sub(" ", read(root, FOLDER / name)) for name in names if fnmatchcase(name, "lvs_*.[ch]")}
    return check_table(names, rows) + check_calls(texts, rows), len(texts)


GOOD_TREE = {
    "README.md": "## Files\n\nText.\n\n| files | what |\n|---|---|\n| `lvs_tab.[ch] lvs_all.h README.md` | core |\n"
                 "| `lvs_service.c` | configuration |\n| `lvs_event.c probes/` | control |\n\nMore.\n",
    "lvs_tab.h": "static inline int lvs_tab_next(int a)\n{\n\treturn lvs_tab_scan(a);\n}\n",
    "lvs_all.h": "static inline void lvs_tell(void)\n{\n\tlvs_event_changed(1);\n}\n",
    "lvs_tab.c": "int lvs_tab_scan(int a)\n{\n\treturn a;\n}\n",
    "lvs_service.c": "/* See lvs_event_changed(). */\nvoid lvs_service_add(struct ns *ns,\n\t\t     int a)\n{\n\tlvs_tab_next(a);\n}\n",
    "lvs_event.c": "static void lvs_local(void)\n{\n}\n\nvoid lvs_event_changed(int a)\n{\n\tlvs_service_add(0, a);\n}\n",
    "probes/ONE.c": "",
}

# (file, what is added to it, the parts of the problem that must be found)
PLANTED = [
    ("lvs_service.c", "\nvoid lvs_x(void)\n{\n\tlvs_event_changed(1);\n}\n", ("lvs_service.c: uses lvs_event_changed() of lvs_event.c",)),
    ("lvs_tab.c", "\nstatic void (*f)(int) = lvs_event_changed;\n", ("lvs_tab.c: uses lvs_event_changed()",)),
    ("lvs_service.c", "\nvoid lvs_x(void)\n{\n\tlvs_tell();\n}\n", ("lvs_service.c: uses lvs_event_changed()",)),
    ("lvs_new.c", "", ("lvs_new.c is in 0 rows",)),
]


def run_on(tree: dict[str, str]) -> list[str]:
    with tempfile.TemporaryDirectory(prefix="lvsd-lint.") as folder:
        for name, text in tree.items():
            path = Path(folder, FOLDER, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
        return check(Path(folder))[0]


def self_test() -> int:
    expect("a good tree", run_on(GOOD_TREE))
    for name, text, problem in PLANTED:
        expect(f"{text.strip()} in {name}", run_on(GOOD_TREE | {name: GOOD_TREE.get(name, "") + text}), *problem)
    expect("a file that is gone", run_on({name: text for name, text in GOOD_TREE.items() if name != "probes/ONE.c"}), "probes/")
    print(f"{len(PLANTED) + 1} trees, judged as they should be")
    return 0


if __name__ == "__main__":
    sys.exit(self_test() if "--self-test" in sys.argv else finish(*check(ROOT)))

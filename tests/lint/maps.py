#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Descriptions that list files are true: every file that a comment, a docstring or a document names is there, and the
lists that claim to be complete are.

Complete lists: "Files:" at the head of a C++ header (all .cpp files of its folder), the docstring of a package that lists
its modules, and the table of folders in lvsd/ARCHITECTURE.md.

  maps.py              checks the repository
  maps.py --self-test  plants wrong descriptions into a small tree and sees that each is found
"""
import re
import sys
import tempfile
from pathlib import Path

from lint.common import CPP, ROOT, expect, files, finish, read

TABLE = Path("lvsd/ARCHITECTURE.md")
ELSEWHERE = "ipvs/kmod/"  # has a lint of its own
PARTS = ("lvsd", "vrrp", "checkers", "ipvs")
NAMED = re.compile(r"(?<![\w/.*<-])\w[\w./-]*\.(?:cpp|hpp|py)\b")  # but not NAME.cpp, which stands for any
DOCSTRING = re.compile(r'(?:#[^\n]*\n)*"""(.*?)"""', re.S)
FILES = re.compile(r"^// Files:(.*?)^(?://$|[^/])", re.S | re.M)
ROW = re.compile(r"^\| `([\w/.]+)` \|", re.M)


def description(path: Path, text: str) -> str:
    if path.suffix in CPP:
        return "\n".join(line for line in text.splitlines() if line.lstrip().startswith("//"))
    if path.suffix == ".py":
        docstring = DOCSTRING.match(text)
        return docstring[1] if docstring else ""
    return text if path.suffix == ".md" else ""


def check_names(texts: dict[Path, str]) -> list[str]:
    """Every file that is named is there, somewhere."""
    there = set()
    for path in texts:
        there.update("/".join(path.parts[at:]) for at in range(len(path.parts)))
    return [
        f"{path}: there is no {name}"
        for path, text in texts.items()
        for name in sorted(set(NAMED.findall(description(path, text))))
        if name not in there and not Path(name).stem.isupper()
    ]


def check_headers(texts: dict[Path, str]) -> list[str]:
    """All "Files:" of a folder together name every source in it."""
    named: dict[Path, set[str]] = {}
    for path, text in texts.items():
        for match in FILES.findall(text) if path.suffix == ".hpp" else []:
            named.setdefault(path.parent, set()).update(NAMED.findall(match))
    problems = []
    for folder, names in named.items():
        problems += [
            f"{folder}: a list of files names {name}, which is not there"
            for name in sorted(names)
            if folder / name not in texts
        ]
        problems += [
            f'{source}: no list of files ("Files:" in a header of {folder}) names it'
            for source in texts
            if source.parent == folder and source.suffix == ".cpp" and source.name not in names
        ]
    return problems


def check_packages(texts: dict[Path, str]) -> list[str]:
    problems = []
    for path, text in texts.items():
        names = set(NAMED.findall(description(path, text))) if path.name == "__init__.py" else set()
        if names:
            problems += [
                f"{path}: does not list {module.name}"
                for module in texts
                if module.parent == path.parent
                and module.suffix == ".py"
                and module.name not in names | {"__init__.py"}
            ]
    return problems


def check_table(texts: dict[Path, str]) -> list[str]:
    """Every row of the table is a folder or a file, and every source has its row."""
    rows = ROW.findall(texts.get(TABLE, ""))
    problems = [f"{TABLE}: there is no {row}" for row in rows if not any(path.is_relative_to(row) for path in texts)]

    sources = [path for path in texts if path.suffix in CPP and path.parts[0] in PARTS]
    missing = {source.parent for source in sources if not any(source.is_relative_to(row) for row in rows)}
    return problems + [f"{TABLE}: has no row for {folder}" for folder in sorted(missing)]


def check(root: Path) -> tuple[list[str], int]:
    paths = files(root)
    texts = {
        path: read(root, path) if path.suffix in CPP | {".py", ".md"} else ""
        for path in paths
        if not path.as_posix().startswith(ELSEWHERE)
    }
    problems = check_names(texts) + check_headers(texts)
    return problems + check_packages(texts) + check_table(texts), len(texts)


GOOD_TREE = {
    "lvsd/ARCHITECTURE.md": "| folder | what it is | depends on |\n|---|---|---|\n| `lvsd/base` | words | nothing |\n"
    "| `lvsd/director` | wiring | all |\n| `vrrp` | the machine | base |\n"
    "| `vrrp/io` | its thread | base, vrrp |\n",
    "lvsd/base/base.hpp": "",
    "lvsd/director/run.hpp": "// The wiring.\n//\n// Files: run.cpp (start),\n// stop.cpp (the end).\n//\n// See base/base.hpp.\n"
    "#pragma once\n",
    "lvsd/director/run.cpp": "",
    "lvsd/director/stop.cpp": "",
    "vrrp/vrrp.hpp": '#include "lvsd/base/base.hpp"\n',
    "vrrp/io/io.hpp": '#include "lvsd/base/base.hpp"\n#include "vrrp/vrrp.hpp"\n',
    "tests/lab/__init__.py": '"""The lab.\n\n    vm.py  machines\n"""\n',
    "tests/lab/vm.py": "",
    "tests/other/__init__.py": '"""Lists nothing."""\n',
    "tests/other/one.py": '# a comment\n"""Reads what bench/NAME.py says."""\n',
}

# (what is wrong, a file, its text then, the parts of the problem that must be found)
PLANTED = [
    (
        "a comment names a file that is gone",
        "vrrp/vrrp.hpp",
        '#include "lvsd/base/base.hpp"\n// see tell.cpp\n',
        "tell.cpp",
    ),
    ("a document names a file that is gone", "README.md", "See `tests/lab/qemu.py`.\n", "tests/lab/qemu.py"),
    (
        "a list of files is not complete",
        "lvsd/director/run.hpp",
        "// Files: run.cpp.\n#pragma once\n",
        "stop.cpp",
        "names it",
    ),
    (
        "a list of files names one of another folder",
        "lvsd/director/run.hpp",
        "// Files: run.cpp, stop.cpp, vm.py.\n#pragma once\n",
        "vm.py",
        "not there",
    ),
    ("a package does not list a module", "tests/lab/qemu.py", "", "does not list qemu.py"),
    ("a folder is not in the table", "lvsd/new/new.hpp", "", "no row for lvsd/new"),
]


def run_on(tree: dict[str, str]) -> list[str]:
    with tempfile.TemporaryDirectory(prefix="lvsd-lint.") as folder:
        root = Path(folder)
        for name, text in tree.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text, encoding="utf-8")
        return check(root)[0]


def self_test() -> int:
    expect("a good tree", run_on(GOOD_TREE))
    for what, where, text, *parts in PLANTED:
        expect(what, run_on(GOOD_TREE | {where: text}), *parts)
    without_row = GOOD_TREE["lvsd/ARCHITECTURE.md"] + "| `lvsd/old` | it is gone | nothing |\n"
    expect("the table has a folder that is gone", run_on(GOOD_TREE | {"lvsd/ARCHITECTURE.md": without_row}), "lvsd/old")
    print(f"{len(PLANTED) + 1} planted mistakes, all found")
    return 0


if __name__ == "__main__":
    sys.exit(self_test() if "--self-test" in sys.argv else finish(*check(ROOT)))

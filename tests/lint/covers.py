#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""tests/covers.txt is true: it has every source, in order, and each with tests that are there. A C++ test that is named
must include, directly or not, a header of the source's folder; and a test with the source's name must be named.

  covers.py              checks the repository
  covers.py --self-test  plants mistakes into a small tree and sees that each is found
"""
import re
import sys
import tempfile
from pathlib import Path

from common import ROOT, expect, files, finish, read
from includes import INCLUDE, part_of

TABLE = Path("tests/covers.txt")
PARTS = ("lvsd", "vrrp", "checkers", "ipvs")
LINE = re.compile(r"(\S+): (?:- \w.*|(\w\S*(?: \w\S*)*))")


class Includes:
    def __init__(self, root: Path):
        self.root = root
        self.known: dict[str, set[str]] = {}

    def of(self, path: str) -> set[str]:
        """The files of the repository that it includes, directly or not."""
        if path not in self.known:
            self.known[path] = set()  # ends a circle
            lines = read(self.root, Path(path)).splitlines() if (self.root / path).is_file() else []
            named = {match[2] for match in map(INCLUDE.match, lines) if match and match[1] == '"'}
            beside = Path(path).parent
            direct = {str(beside / name) if (self.root / beside / name).is_file() else name for name in named}
            self.known[path] = direct.union(*map(self.of, direct))
        return self.known[path]


def may_cover(test: str, source: str, includes: Includes) -> bool:
    part = part_of(Path(source))
    return not test.endswith(".cpp") or any(part_of(Path(path)) == part for path in includes.of(f"tests/{test}"))


def own_test(source: str) -> str:
    """lvsd/engine/plan.cpp -> unit/engine/plan_test.cpp"""
    return f"unit/{part_of(Path(source))}/{Path(source).stem}_test.cpp"


def check(root: Path) -> tuple[list[str], int]:
    paths = [path.as_posix() for path in files(root)]
    sources = sorted(path for path in paths if path.endswith(".cpp") and path.split("/")[0] in PARTS)
    includes, listed, problems = Includes(root), [], []
    for number, line in enumerate(read(root, TABLE).splitlines(), 1):
        if not line or line.startswith("#"):
            continue
        where, match = f"{TABLE}:{number}", LINE.fullmatch(line)
        listed.append(line.split(":")[0])
        if not match:
            problems.append(f"{where}: neither a test nor a reason why there is none")
            continue
        for test in (match[2] or "").split():
            if f"tests/{test}" not in paths:
                problems.append(f"{where}: there is no tests/{test}")
            elif match[1] in sources and not may_cover(test, match[1], includes):
                problems.append(f"{where}: tests/{test} includes nothing of the folder of {match[1]}")
        own = own_test(match[1])
        if f"tests/{own}" in paths and own not in line.split():
            problems.append(f"{where}: tests/{own} is not named")
    problems += [f"{TABLE}: does not have {source}" for source in sources if source not in listed]
    problems += [f"{TABLE}: there is no {source}" for source in listed if source not in sources]
    if listed != sorted(set(listed)):
        problems.append(f"{TABLE}: sort it, each source once")
    return problems, len(sources)


GOOD_TREE = {
    "tests/covers.txt": "# what it is\n\nipvs/diff.cpp: unit/ipvs/diff_test.cpp\nlvsd/main.cpp: netns/test_lvsd.py\n"
                        "vrrp/io/old.cpp: - nobody has the hardware\n",
    "ipvs/diff.cpp": "", "ipvs/ipvs.hpp": "", "lvsd/main.cpp": "", "vrrp/io/old.cpp": "",
    "tests/unit/ipvs/table.hpp": '#include "ipvs/ipvs.hpp"\n',
    "tests/unit/ipvs/diff_test.cpp": '#include "tests/unit/ipvs/table.hpp"\n',
    "tests/unit/ipvs/table_test.cpp": '#include "tests/unit/ipvs/table.hpp"\n',
    "tests/netns/test_lvsd.py": "",
}

# (what is wrong, a file, its text then, the parts of the problem that must be found)
PLANTED = [
    ("a new source", "vrrp/new.cpp", "", "does not have vrrp/new.cpp"),
    ("a test that covers something else", "tests/unit/ipvs/diff_test.cpp", "", "includes nothing"),
] + [(what, "tests/covers.txt", GOOD_TREE["tests/covers.txt"].replace(old, new), *parts) for what, old, new, *parts in [
    ("a source that is gone", "vrrp/io", "vrrp/io/gone.cpp: netns/test_lvsd.py\nvrrp/io", "there is no vrrp/io/gone.cpp"),
    ("a test that is gone", "test_lvsd", "test_old", ":4:", "there is no tests/netns/test_old.py"),
    ("no reason", "- nobody has the hardware", "-", ":5:", "neither"),
    ("the closest test is missing", "unit/ipvs/diff_test", "unit/ipvs/table_test", "diff_test.cpp is not named"),
    ("a source that is there twice", "lvsd/main", "lvsd/main.cpp: netns/test_lvsd.py\nlvsd/main", "sort it"),
]]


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
    print(f"{len(PLANTED)} planted mistakes, all found")
    return 0


if __name__ == "__main__":
    sys.exit(self_test() if "--self-test" in sys.argv else finish(*check(ROOT)))

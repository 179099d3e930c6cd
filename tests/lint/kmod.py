#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The layers of the kernel module: each folder of ipvs/kmod is one, and LAYERS has their order.

- A file includes and uses only its own layer and lower ones. A higher layer is reached through its hooks.h alone,
  and only from the layers in HOOKS_FOR.
- There is no circle of files. A .c file and its header count as one. They depend on the headers that they include, and on
  the files that define what they use. An inline function counts as all that it uses. Calls through a pointer are free.
- A .c file declares what it exports in its own header or in the hooks.h of its folder.
- Kbuild names every .c file, and no function is named with a vague verb.

  kmod.py              checks the repository
  kmod.py --self-test  plants violations into a small tree and sees that each is found
"""
import re
import sys
import tempfile
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

from lint.common import ROOT, expect, files, finish, read

FOLDER = Path("ipvs/kmod")
# The lowest first. A file outside the folders is a layer of its own.
LAYERS = (
    "uapi",
    "lib",
    "sched",
    "table",
    "conn",
    "packet",
    "fastpath",
    "late",
    "helper",
    "sync",
    "vrrp_tx",
    "ctl",
    "netdev",
    "netns",
    "main",
    "xt_ipvs",
)
# The lower layers that may use a hooks.h. Each entry allows a circle of folders, so think twice before you add one.
HOOKS_FOR = {"packet": {"table", "conn"}, "fastpath": {"table", "packet"}, "late": {"packet"}, "helper": {"packet"}}
NO_LAYERS = ("compat", "stubs")
# These headers declare for a file of another name.
DECLARES_FOR = {"helper/app.h": "helper/helper.c", "sched/sched.h": "sched/"}
VAGUE_VERBS = {"look", "tell", "hear", "keep", "touch"}

INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)
IGNORED = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"', re.S)
# A function as the kernel writes it: it begins and ends in the first column.
FUNCTION = re.compile(r"^(?=\w)([^;{}#=]*?)\b([a-z]\w*)\([^;{}]*\)[^;{}()=]*\n\{(.*?)^\}", re.M | re.S)
VARIABLE = re.compile(
    r"^(?!static|extern|typedef|(?:struct|enum|union) \w+;)\w[\w *]*[ *](lvs_\w+)(?:\[.*\])?(?: __\w+)*(?: =|;)", re.M
)
TYPE = re.compile(r"\b(?:struct|enum|union) \w+")
WORD = re.compile(r"\blvs_\w+")


def layer_name(name: str) -> str:
    return name.split("/")[0].split(".")[0]


def layer(name: str) -> int:
    return LAYERS.index(layer_name(name))


def unit(name: str) -> str:
    return name[:-2]


def hooks_of(name: str) -> str:
    return f"{layer_name(name)}/hooks.h"


def words(code: str) -> set[str]:
    return set(WORD.findall(TYPE.sub(" ", code)))


class Module:
    """The includes, definitions and uses of each file."""

    def __init__(self, texts: dict[str, str]):
        self.includes = {name: INCLUDE.findall(text) for name, text in texts.items()}
        self.code = {name: IGNORED.sub(" ", text) for name, text in texts.items()}
        self.functions: dict[str, list[str]] = {name: [] for name in texts}
        self.home: dict[str, str] = {}
        self.inline: dict[str, set[str]] = {}
        for name, code in self.code.items():
            for before, function, body in FUNCTION.findall(code):
                self.functions[name].append(function)
                if name.endswith(".h"):
                    self.inline[function] = words(body)
                elif not re.search(r"\bstatic\b", before):
                    self.home[function] = name
            if name.endswith(".c"):
                self.home |= dict.fromkeys(VARIABLE.findall(code), name)

    def declares(self, header: str, word: str) -> bool:
        return word in words(self.code.get(header, ""))

    def used(self, name: str) -> list[str]:
        """The functions and variables of other .c files that a .c file uses, also through inline functions."""
        seen, left = set(), words(self.code[name]) if name.endswith(".c") else set()
        while left:
            word = left.pop()
            seen.add(word)
            left |= self.inline.get(word, set()) - seen
        return sorted(word for word in seen if self.home.get(word, name) != name)


def check_layers(module: Module) -> list[str]:
    problems = []
    for name, includes in module.includes.items():
        for header in includes:
            if header not in module.code:
                problems.append(f"{FOLDER / name}: includes {header}, which is no path from {FOLDER}")
            elif layer(header) > layer(name) and header != hooks_of(header):
                problems.append(f"{FOLDER / name}: includes {header}, which is in a higher layer")
        for word in module.used(name):
            home = module.home[word]
            if layer(home) > layer(name) and not module.declares(hooks_of(home), word):
                problems.append(
                    f"{FOLDER / name}: uses {word} of {home}, which is in a higher layer and not in {hooks_of(home)}"
                )
            elif layer(home) > layer(name) and layer_name(name) not in HOOKS_FOR.get(layer_name(home), ()):
                problems.append(
                    f"{FOLDER / name}: uses {word} of {home}, which makes a circle of folders; see HOOKS_FOR"
                )
    return problems


def check_circles(module: Module) -> list[str]:
    graph: dict[str, set[str]] = {}
    for name, includes in module.includes.items():
        needed = {unit(other) for other in includes + [module.home[word] for word in module.used(name)]}
        graph.setdefault(unit(name), set()).update(needed - {unit(name)})
    try:
        TopologicalSorter({name: sorted(needed) for name, needed in graph.items()}).prepare()
    except CycleError as error:
        return [f"{FOLDER}: a circle of files: {' -> '.join(reversed(error.args[1]))}"]
    return []


def check_headers(module: Module) -> list[str]:
    problems = []
    for word, name in module.home.items():
        headers = [f"{unit(name)}.h", hooks_of(name)] + [
            header for header, start in DECLARES_FOR.items() if name.startswith(start)
        ]
        if not any(module.declares(header, word) for header in headers):
            problems.append(f"{FOLDER / name}: {word} is neither static nor declared in {unit(name)}.h")
    return problems


def check_names(module: Module) -> list[str]:
    return [
        f"{FOLDER / name}: the verb in {function}() is vague; see lvsd/GLOSSARY.md"
        for name, functions in module.functions.items()
        for function in functions
        if VAGUE_VERBS & set(function.split("_"))
    ]


def check_kbuild(names: list[str], kbuild: str) -> list[str]:
    expanded = re.sub(
        r"\$\(addprefix (\S+),([^)]*)\)", lambda found: " ".join(found[1] + word for word in found[2].split()), kbuild
    )
    return [
        f"{FOLDER / name}: Kbuild does not name it"
        for name in names
        if name.endswith(".c") and f"{unit(name)}.o" not in expanded.split()
    ]


def check(root: Path) -> tuple[list[str], int]:
    names = [
        path.relative_to(FOLDER).as_posix()
        for path in files(root)
        if FOLDER in path.parents and path.suffix in (".c", ".h")
    ]
    names = [name for name in names if layer_name(name) not in NO_LAYERS]
    strays = [
        f"{FOLDER / name}: it is in no layer; see LAYERS in {Path(__file__).name}"
        for name in names
        if layer_name(name) not in LAYERS
    ]
    if strays:
        return strays, len(names)
    module = Module({name: read(root, FOLDER / name) for name in names})
    return (
        check_layers(module)
        + check_circles(module)
        + check_headers(module)
        + check_names(module)
        + check_kbuild(names, read(root, FOLDER / "Kbuild"))
    ), len(names)


def function(name: str, body: str = "", static: bool = False) -> str:
    return f"\n{'static ' if static else ''}void {name}(struct ns *ns,\n\t\t     int a)\n{{\n\t{body}\n}}\n"


GOOD_TREE = {
    "Kbuild": "ip_vs-y := lib/htable.o $(addprefix table/,dest.o \\\n\tservice.o) packet/xmit.o sync/daemon.o\n",
    "lib/htable.h": "void lvs_scan(void);\n" + function("lvs_next", "lvs_scan();", static=True),
    "lib/htable.c": '#include "lib/htable.h"\n' + function("lvs_scan"),
    "table/dest.h": "extern int lvs_dests;\n",
    "table/dest.c": '#include "lib/htable.h"\n/* See lvs_start(). */\nint lvs_dests __read_mostly;\n',
    "table/service.h": "void lvs_add(void);\n" + function("lvs_add_twice", "lvs_add();", static=True),
    "table/service.c": '#include "packet/hooks.h"\n' + function("lvs_add", "lvs_next(lvs_dests); lvs_changed();"),
    "packet/hooks.h": "void lvs_changed(void);\n",
    "packet/xmit.c": '#include "packet/hooks.h"\n' + function("lvs_changed"),
    "sync/daemon.h": "void lvs_start(void);\n",
    "sync/daemon.c": function("lvs_start", "lvs_lookup();") + function("lvs_lookup", static=True),
    "compat/probes/ONE.c": "",
}

# (file, what is added to it, a part of the problem that must be found)
PLANTED = [
    ("table/dest.c", function("lvs_x", "lvs_start();", static=True), "dest.c: uses lvs_start of sync/daemon.c"),
    ("lib/htable.c", "static void (*f)(void) = lvs_start;\n", "htable.c: uses lvs_start"),
    ("lib/htable.c", function("lvs_x", "lvs_changed();", static=True), "makes a circle of folders"),
    ("lib/htable.h", '#include "sync/daemon.h"\n', "includes sync/daemon.h, which is in a higher layer"),
    ("table/dest.c", '#include "dest.h"\n', "includes dest.h, which is no path"),
    ("table/dest.c", function("lvs_x", "lvs_add_twice();", static=True), "a circle of files"),
    ("table/dest.h", '#include "table/service.h"\n', "a circle of files"),
    ("packet/xmit.c", function("lvs_x", "lvs_add();", static=True), "a circle of files"),
    ("table/dest.c", function("lvs_x"), "lvs_x is neither static nor declared in table/dest.h"),
    ("table/dest.c", function("lvs_dest_look", static=True), "lvs_dest_look() is vague"),
    ("table/new.c", "", "table/new.c: Kbuild does not name it"),
    ("other/new.h", "", "other/new.h: it is in no layer"),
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
        expect(f"{text.strip()} in {name}", run_on(GOOD_TREE | {name: GOOD_TREE.get(name, "") + text}), problem)
    print(f"{len(PLANTED) + 1} trees, judged as they should be")
    return 0


if __name__ == "__main__":
    sys.exit(self_test() if "--self-test" in sys.argv else finish(*check(ROOT)))

#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""No code opens a configured path by itself: it must use lvsd/base/io/resolved_path.hpp.

A call may name a fixed path, such as one in /proc. Any other call needs its file in the list below.

  paths.py [--self-test]
"""
import re
import sys
from fnmatch import fnmatch
from pathlib import Path

from lint.common import CPP, ROOT, expect, files, finish, read

OPENS = re.compile(
    r"""(?:(?<![\w>])::open|(?<![\w.>])(?:openat|fopen|creat|opendir|glob|chmod|execv\w*|posix_spawnp?|read_file
                       |open_without_waiting|write_file_atomically|[io]?fstream(?:\ \w+)?)|(?<![\w.>:])open(?=\([^;{]*\bO_))
                       \(\s*+(?!(?:fmt::format\()?"/(?:proc|sys|dev|etc|run|sbin)/|proc_path\(|authorities_file\()""",
    re.X,
)
COMMENT = re.compile(r"//.*")

# The origin of the paths that these files use directly.
TRUSTED = {
    "the rule itself": ["lvsd/base/io/file*", "lvsd/base/io/resolved_path.cpp", "lvsd/base/io/runtime.hpp"],
    "the rule has judged them": ["lvsd/base/runner/io/jobs.cpp"],
    "the system": [
        "ipvs/io/ftp_helper.cpp",
        "ipvs/io/modprobe.cpp",
        "ipvs/io/sysctls.cpp",
        "vrrp/io/device.cpp",
        "lvsd/base/runner/io/outside.cpp",
        "lvsd/base/io/process*.cpp",
        "lvsd/base/io/program.cpp",
        "lvsd/base/io/route.cpp",
        "lvsd/base/io/sandbox.cpp",
        "lvsd/host/preflight/io/ports.cpp",
        "lvsd/base/io/lines.hpp",
    ],
    "the programs of lvsd": [
        "lvsd/main.cpp",
        "lvsd/api/metrics/io/main.cpp",
        "lvsd/tools/ctl/lvsd_program.cpp",
        "lvsd/tools/ctl/remote.cpp",
        "lvsd/base/io/supervisor.cpp",
    ],
    "the state directory": [
        "lvsd/tools/backup/io/collect.cpp",
        "lvsd/tools/backup/io/restore.cpp",
        "lvsd/cluster/replication/io/*_files.cpp",
        "lvsd/director/reload/io/cluster_files.cpp",
        "lvsd/director/handoff/io/state_file.cpp",
        "lvsd/director/io/main_loop.cpp",
        "lvsd/cluster/timeline/io/store.cpp",
    ],
    "the command line": [
        "lvsd/config/io/files.cpp",
        "lvsd/tools/run/io/command.cpp",
        "lvsd/api/dbus/io/listener.cpp",
        "lvsd/base/io/user_folders.cpp",
        "lvsd/director/reload/io/config_file_watch.cpp",
        "lvsd/tools/import/*",
    ],
    "a process without privileges": ["lvsd/certificates/acme/io/*", "lvsd/providers/io/changing_file.cpp"],
    "none: its read_file() opens nothing": ["lvsd/base/script.cpp"],
}


def check(path: Path, text: str) -> list[str]:
    if any(fnmatch(path.as_posix(), pattern) for patterns in TRUSTED.values() for pattern in patterns):
        return []

    code = COMMENT.sub("", text)
    lines = [code.count("\n", 0, call.start()) + 1 for call in OPENS.finditer(code)]
    return [
        f"{path}:{line}: a path is used directly; use open_path(), read_path() or FileTransaction" for line in lines
    ]


def self_test() -> int:
    file = Path("checkers/io/new.cpp")
    for call in ("::open(path.c_str(), O_RDONLY)", "open(name, O_RDONLY)", "read_file(key)", "std::ifstream in(path)"):
        expect(call, check(file, f"\nauto x = {call};"), "new.cpp:2")
    for call in ('read_file("/proc/stat")', "socket.open({})", "open_path(path, O_RDONLY)", "1; // read_file(path)"):
        expect(call, check(file, f"auto x = {call};"))
    return 0


def main() -> int:
    if sys.argv[1:] == ["--self-test"]:
        return self_test()
    sources = [path for path in files(ROOT) if path.suffix in CPP and path.parts[0] != "tests"]
    return finish([problem for path in sources for problem in check(path, read(ROOT, path))], len(sources))


if __name__ == "__main__":
    sys.exit(main())

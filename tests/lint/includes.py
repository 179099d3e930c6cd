#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The dependency test: every #include must follow the arrows between the parts, and pure code stays pure.

A part is a folder of lvsd/, or one of vrrp/, checkers/ and ipvs/. Its files are pure, except those below its io/. Pure
code includes pure code only. An io/ may also include lvsd/runtime, and the io/ of the parts that its own part may
include. Tests and tools may include what they like.

  includes.py              checks the repository
  includes.py --self-test  plants violations into a small tree and sees that each is found
"""
import re
import sys
import tempfile
from fnmatch import fnmatch
from pathlib import Path

from common import CPP, ROOT, expect, files, finish, read

# part -> the parts that it may include, besides itself, base and model
MAY_INCLUDE = {
    "base": set(),
    "model": set(),
    "runtime": set(),
    "config": set(),
    "state": set(),
    "runner": set(),
    "peers": set(),
    "cluster": {"config", "peers"},
    "proxy": set(),
    "vrrp": set(),
    "ipvs": set(),
    "acme": {"proxy"},
    "witness": {"peers", "proxy", "runner"},
    "import": {"checkers", "config", "proxy"},
    "checkers": {"runner"},
    "engine": {"config", "ipvs"},
    "metrics": {"state"},
    "timeline": {"cluster", "state"},
    "dbus": {"state"},
    "ctl": {"config", "ipvs", "proxy", "state", "timeline"},
    "announce": {"engine", "ipvs", "peers", "proxy", "state"},
    "preflight": {"config", "firewall", "ipvs", "vrrp"},
    "firewall": {"ipvs"},
    "warden": {"announce", "checkers", "config", "ipvs", "runner", "vrrp"},
}
MAY_INCLUDE["director"] = set(MAY_INCLUDE) - {"ctl", "import"}
MAY_INCLUDE["run"] = {"director", "preflight", "vrrp"}
MAY_INCLUDE["main.cpp"] = set(MAY_INCLUDE) - {"ctl", "import"}
MAY_INCLUDE["backup"] = {"checkers", "cluster", "config", "director", "preflight"}
MAY_INCLUDE["snmp"] = {"ctl", "state"}
ALL_IO = {"runtime", "ctl", "main.cpp"}  # parts without pure code, and so without an io/
MODULE = "ipvs/kmod/"  # has a lint of its own; every part may include its uapi/

# Headers that pure code may not include: clocks, threads, entropy, files, sockets and the libraries that do I/O.
IMPURE = re.compile(
    r"boost/(asio|beast|process)\b|asio|netlink/|openssl/|systemd/"
    r"|(sys/(socket|epoll|timerfd|time|stat)|poll|pthread|fcntl|unistd|time)\.h$"
    r"|(ctime|fstream|filesystem|thread|random|mutex|shared_mutex|condition_variable|future|semaphore|stop_token)$"
)

# (files, includes) that are allowed all the same.
EXCEPTIONS = [
    ("checkers/http/*", re.compile(r"boost/beast/(http|core)\b|boost/asio/buffer\.hpp")),  # a parser of bytes in memory
    ("lvsd/proxy/http/response.cpp", re.compile(r"boost/beast/http/status\.hpp")),  # the table of reason phrases
    ("lvsd/proxy/http/basic_auth.cpp", re.compile(r"boost/beast/core/detail/base64\.hpp")),  # decodes text in memory
    ("lvsd/base/pem.hpp", re.compile(r"openssl/")),  # parses text in memory
    ("lvsd/peers/message.cpp", re.compile(r"openssl/")),  # HMAC over bytes in memory
    ("checkers/tls/*", re.compile(r"openssl/|ctime$")),  # TLS over memory buffers; its certificates have dates
]

# include -> the only files that may have it: costly to compile, or to be replaced in one place.
ONLY_IN = [(re.compile(r"toml"), "lvsd/config/parse*.cpp"), (re.compile(r".*\.pb\.h$|google/protobuf/"), "*.cpp")]

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')


def part_of(path: Path) -> str | None:
    """None: the file is no C++ of the product."""
    if path.as_posix().startswith(MODULE) or path.parts[0] not in ("lvsd", "vrrp", "checkers", "ipvs"):
        return None
    return path.parts[1] if path.parts[0] == "lvsd" else path.parts[0]


def is_pure(path: Path) -> bool:
    return "io" not in path.parts and part_of(path) not in ALL_IO


def check_local(root: Path, path: Path, include: Path) -> str | None:
    if not (root / include).is_file():
        return f'"{include}" is no file; name it from the top of the repository'
    if include.as_posix().startswith(MODULE + "uapi/"):
        return None
    part, target = part_of(path), part_of(include)
    if is_pure(path) and not is_pure(include):
        return f"{path.parent} is pure and may not include {include}"
    if target in MAY_INCLUDE[part] | {part, "base", "runtime"} or (target == "model" and part != "base"):
        return None
    return f"{part} may not include {target or include.parent} ({include})"


def check_system(path: Path, include: str) -> str | None:
    for pattern, owner in ONLY_IN:
        if pattern.match(include) and not fnmatch(path, owner):
            return f"only {owner} may include <{include}>"
    if not is_pure(path) or not IMPURE.match(include):
        return None
    if any(fnmatch(path, pattern) and allowed.match(include) for pattern, allowed in EXCEPTIONS):
        return None
    return f"{path.parent} is pure and may not include <{include}>"


def check(root: Path) -> tuple[list[str], int]:
    paths = [path for path in files(root) if path.suffix in CPP and part_of(path)]
    problems = []
    for path in paths:
        if part_of(path) not in MAY_INCLUDE:
            problems.append(f"{path}: add the part {part_of(path)} to MAY_INCLUDE in tests/lint/includes.py")
            continue
        for number, line in enumerate(read(root, path).splitlines(), 1):
            if match := INCLUDE.match(line):
                problem = check_local(root, path, Path(match[2])) if match[1] == '"' else check_system(path, match[2])
                if problem:
                    problems.append(f"{path}:{number}: {problem}")
    return problems, len(paths)


GOOD_TREE = {
    "lvsd/base/base.hpp": "",
    "lvsd/model/model.hpp": '#include "lvsd/base/base.hpp"\n',
    "lvsd/config/parse.cpp": '#include <toml++/toml.h>\n#include "lvsd/base/base.hpp"\n',
    "lvsd/runtime/runtime.hpp": "#include <boost/asio.hpp>\n",
    "lvsd/engine/engine.cpp": '#include "ipvs/ipvs.hpp"\n',
    "lvsd/director/io/drivers/routers.cpp": '#include "vrrp/io/io.hpp"\n',
    "lvsd/director/status/event_of.cpp": '#include "vrrp/vrrp.hpp"\n',
    "lvsd/main.cpp": '#include "vrrp/io/io.hpp"\n',
    "vrrp/vrrp.hpp": '#include "lvsd/model/model.hpp"\n',
    "vrrp/machine.cpp": '#include "vrrp/vrrp.hpp"\n',
    "vrrp/io/link.cpp": '#include <sys/socket.h>\n#include "lvsd/runtime/runtime.hpp"\n#include "vrrp/vrrp.hpp"\n',
    "vrrp/io/io.hpp": "#include <mutex>\n",
    "checkers/http/http.cpp": "#include <boost/beast/http/parser.hpp>\n",
    "checkers/tls/tls.cpp": "#include <openssl/bio.h>\n",
    "ipvs/ipvs.hpp": '#include "ipvs/kmod/uapi/lvsd_ipvs.h"\n',
    "ipvs/kmod/uapi/lvsd_ipvs.h": "",
    "ipvs/kmod/conn/conn.h": "#include <linux/types.h>\n",
    "tests/unit/x_test.cpp": "#include <thread>\n#include <toml++/toml.h>\n",
}

# (what is planted, where, the parts of the problem that must be found)
PLANTED = [
    ('#include "vrrp/vrrp.hpp"\n', "lvsd/base/base.hpp", "base may not include vrrp"),
    ('#include "lvsd/model/model.hpp"\n', "lvsd/base/base.hpp", "base may not include model"),
    ('#include "lvsd/config/config.hpp"\n', "vrrp/machine.cpp", "is no file"),
    ('#include "ipvs/ipvs.hpp"\n', "vrrp/machine.cpp", "vrrp may not include ipvs"),
    ('#include "vrrp/vrrp.hpp"\n', "checkers/http/http.cpp", "checkers may not include vrrp"),
    ('#include "vrrp/io/io.hpp"\n', "vrrp/machine.cpp", "vrrp is pure"),
    ('#include "vrrp/io/io.hpp"\n', "lvsd/director/status/event_of.cpp", "status is pure"),
    ('#include "lvsd/runtime/runtime.hpp"\n', "ipvs/ipvs.hpp", "ipvs is pure"),
    ('#include "ipvs/kmod/conn/conn.h"\n', "ipvs/ipvs.hpp", "ipvs may not include ipvs/kmod/conn"),
    ('#include "vrrp/vrrp.hpp"\n', "lvsd/config/parse.cpp", "config may not include vrrp"),
    ('#include "ipvs/ipvs.hpp"\n', "vrrp/io/link.cpp", "vrrp may not include ipvs"),
    ("#include <boost/asio/ip/tcp.hpp>\n", "checkers/http/http.cpp", "checkers/http is pure"),
    ("#include <openssl/ssl.h>\n", "checkers/http/http.cpp", "checkers/http is pure"),
    ("#include <toml++/toml.h>\n", "lvsd/engine/engine.cpp", "only lvsd/config/parse*.cpp"),
    ("#include <lvsd/peers/peers.pb.h>\n", "vrrp/vrrp.hpp", "only *.cpp"),
    ("#include <string>\n", "lvsd/new/new.hpp", "add the part new"),
] + [
    (f"#include <{header}>\n", "vrrp/machine.cpp", "vrrp is pure")
    for header in (
        "sys/socket.h",
        "ctime",
        "thread",
        "random",
        "mutex",
        "boost/asio.hpp",
        "netlink/netlink.h",
        "systemd/sd-bus.h",
        "openssl/ssl.h",
        "fstream",
        "unistd.h",
    )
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
    for text, where, problem in PLANTED:
        expect(
            f"{text.strip()} in {where}", run_on(GOOD_TREE | {where: GOOD_TREE.get(where, "") + text}), problem, where
        )
    print(f"{len(PLANTED)} planted violations, all found")
    return 0


if __name__ == "__main__":
    sys.exit(self_test() if "--self-test" in sys.argv else finish(*check(ROOT)))

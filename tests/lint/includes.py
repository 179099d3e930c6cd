#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The dependency test: every #include must follow the arrows between the parts, and pure code stays pure.

A part is one of the folders that MAY_INCLUDE names; a file belongs to the deepest one. Its files are pure, except those below its io/. Pure
code includes pure code only. An io/ may also include lvsd/base/io, and the io/ of the parts that its own part may
include. Tests and tools may include what they like.

The files of the namespace `director` count as the part `director`, in whichever room they lie. So a room's library cannot
include the room's own part or driver.

  includes.py              checks the repository
  includes.py --self-test  plants violations into a small tree and sees that each is found
"""
import re
import sys
import tempfile
from fnmatch import fnmatch
from pathlib import Path

from lint.common import CPP, ROOT, expect, files, finish, read

# part -> the parts that it may include, besides itself and EVERYWHERE. The folders are below lvsd/, except the last three.
EVERYWHERE = {"base", "config/model"}
MAY_INCLUDE = {
    "base": set(),
    "base/runner": set(),
    "config/model": set(),
    "net": set(),
    "config": {"providers"},
    "status": set(),
    "cluster/heartbeat": set(),
    "cluster/replication": {"config", "cluster/heartbeat", "net"},
    "cluster/timeline": {"cluster/replication", "status"},
    "host/firewall": {"ipvs"},
    "host/preflight": {"config", "host/firewall", "ipvs", "vrrp"},
    "balancing/engine": {"config", "ipvs"},
    "balancing/flows": set(),
    "providers": {"net"},
    "proxy": {"net"},
    "certificates/acme": {"net"},
    "failover/witness": {"base/runner", "cluster/heartbeat", "net"},
    "failover/announce": {"balancing/engine", "cluster/heartbeat", "ipvs", "proxy", "status"},
    "failover/warden": {"base/runner", "checkers", "config", "failover/announce", "ipvs", "vrrp"},
    "api/metrics": {"status"},
    "api/dbus": {"status"},
    "vrrp": set(),
    "ipvs": set(),
    "checkers": {"base/runner", "net"},
}
MAY_INCLUDE["director"] = set(MAY_INCLUDE)
MAY_INCLUDE["main.cpp"] = set(MAY_INCLUDE) | {"tools/run"}
MAY_INCLUDE["tools/run"] = {"api/metrics", "director", "host/preflight", "vrrp"}
MAY_INCLUDE["tools/backup"] = {"checkers", "cluster/replication", "config", "director", "host/preflight"}
MAY_INCLUDE["tools/ctl"] = {"cluster/timeline", "config", "ipvs", "status"}
MAY_INCLUDE["tools/import"] = {"checkers", "config", "net", "proxy"}
MAY_INCLUDE["tools/snmp"] = {"status", "tools/ctl"}
ALL_IO = {"tools/ctl", "main.cpp"}  # parts without pure code, and so without an io/
ITEMS = Path("lvsd/cluster/items.cpp")  # encodes the director's types in the namespace of the encoder
MODULE = "ipvs/kmod/"  # has a lint of its own; every part may include its uapi/

# Headers that pure code may not include: clocks, threads, entropy, files, sockets and the libraries that do I/O.
IMPURE = re.compile(
    r"boost/(asio|beast|process)\b|asio|netlink/|openssl/|systemd/"
    r"|(sys/(socket|epoll|timerfd|time|stat)|poll|pthread|fcntl|unistd|time)\.h$"
    r"|(ctime|fstream|filesystem|thread|random|mutex|shared_mutex|condition_variable|future|semaphore|stop_token)$"
)

# (files, includes) that are allowed all the same.
EXCEPTIONS = [
    ("lvsd/proxy/http/response.cpp", re.compile(r"boost/beast/http/status\.hpp")),  # the table of reason phrases
    ("lvsd/proxy/http/basic_auth.cpp", re.compile(r"boost/beast/core/detail/base64\.hpp")),  # decodes text in memory
    ("lvsd/net/tls/*", re.compile(r"openssl/")),  # parses text in memory
    ("lvsd/cluster/heartbeat/message.cpp", re.compile(r"openssl/")),  # HMAC over bytes in memory
    ("checkers/tls/*", re.compile(r"openssl/|ctime$")),  # TLS over memory buffers; its certificates have dates
]

# include -> the only files that may have it: costly to compile, or to be replaced in one place.
ONLY_IN = [(re.compile(r"toml"), "lvsd/config/parse*.cpp"), (re.compile(r".*\.pb\.h$|google/protobuf/"), "*.cpp")]

# Headers that compile on only one release of Debian, and why.
BROKEN = {"fmt/chrono.h": "clang 22 refuses that of fmt 10.1.1 in Debian 13; format times with std::format"}

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')


def is_of_director(root: Path, path: Path) -> bool:
    return path.suffix in CPP and (path == ITEMS or "namespace lvs::director" in read(root, path))


def part_of(root: Path, path: Path) -> str | None:
    """None: the file is no C++ of the product."""
    if path.as_posix().startswith(MODULE) or path.parts[0] not in ("lvsd", "vrrp", "checkers", "ipvs"):
        return None
    if is_of_director(root, path):
        return "director"
    names = path.parts[1:] if path.parts[0] == "lvsd" else path.parts
    nested = "/".join(names[:2])
    return nested if nested in MAY_INCLUDE else names[0]


def is_pure(path: Path) -> bool:
    return "io" not in path.parts and not any(path.is_relative_to(Path("lvsd", part)) for part in ALL_IO)


def check_local(root: Path, path: Path, include: Path) -> str | None:
    if not (root / include).is_file():
        return f'"{include}" is no file; name it from the top of the repository'
    if include.as_posix().startswith(MODULE + "uapi/"):
        return None
    part, target = part_of(root, path), part_of(root, include)
    if is_pure(path) and not is_pure(include):
        return f"{path.parent} is pure and may not include {include}"
    if target in MAY_INCLUDE[part] | {part, "base"} or (target in EVERYWHERE and part != "base"):
        return None
    return f"{part} may not include {target or include.parent} ({include})"


def check_system(path: Path, include: str) -> str | None:
    if include in BROKEN:
        return f"do not include <{include}>: {BROKEN[include]}"
    for pattern, owner in ONLY_IN:
        if pattern.match(include) and not fnmatch(path, owner):
            return f"only {owner} may include <{include}>"
    if not is_pure(path) or not IMPURE.match(include):
        return None
    if any(fnmatch(path, pattern) and allowed.match(include) for pattern, allowed in EXCEPTIONS):
        return None
    return f"{path.parent} is pure and may not include <{include}>"


def check(root: Path) -> tuple[list[str], int]:
    paths = [path for path in files(root) if path.suffix in CPP and part_of(root, path)]
    problems = []
    for path in paths:
        if part_of(root, path) not in MAY_INCLUDE:
            problems.append(f"{path}: add the part {part_of(root, path)} to MAY_INCLUDE in tests/lint/includes.py")
            continue
        for number, line in enumerate(read(root, path).splitlines(), 1):
            if match := INCLUDE.match(line):
                problem = check_local(root, path, Path(match[2])) if match[1] == '"' else check_system(path, match[2])
                if problem:
                    problems.append(f"{path}:{number}: {problem}")
    return problems, len(paths)


GOOD_TREE = {
    "lvsd/base/base.hpp": "",
    "lvsd/config/model/model.hpp": '#include "lvsd/base/base.hpp"\n',
    "lvsd/config/parse.cpp": '#include <toml++/toml.h>\n#include "lvsd/base/base.hpp"\n',
    "lvsd/base/io/runtime.hpp": "#include <boost/asio.hpp>\n",
    "lvsd/balancing/engine/engine.cpp": '#include "ipvs/ipvs.hpp"\n',
    "lvsd/director/io/routers.cpp": '#include "vrrp/io/io.hpp"\n',
    "lvsd/director/status/event_of.cpp": '#include "vrrp/vrrp.hpp"\n',
    "lvsd/balancing/engine/part.hpp": '#include "vrrp/vrrp.hpp"\nnamespace lvs::director {}\n',
    "lvsd/main.cpp": '#include "vrrp/io/io.hpp"\n',
    "vrrp/vrrp.hpp": '#include "lvsd/config/model/model.hpp"\n',
    "vrrp/machine.cpp": '#include "vrrp/vrrp.hpp"\n',
    "vrrp/io/link.cpp": '#include <sys/socket.h>\n#include "lvsd/base/io/runtime.hpp"\n#include "vrrp/vrrp.hpp"\n',
    "vrrp/io/io.hpp": "#include <mutex>\n",
    "checkers/http/http.cpp": "",
    "checkers/tls/tls.cpp": "#include <openssl/bio.h>\n",
    "ipvs/ipvs.hpp": '#include "ipvs/kmod/uapi/lvsd_ipvs.h"\n',
    "ipvs/kmod/uapi/lvsd_ipvs.h": "",
    "ipvs/kmod/conn/conn.h": "#include <linux/types.h>\n",
    "tests/unit/x_test.cpp": "#include <thread>\n#include <toml++/toml.h>\n",
}

# (what is planted, where, the parts of the problem that must be found)
PLANTED = [
    ('#include "vrrp/vrrp.hpp"\n', "lvsd/base/base.hpp", "base may not include vrrp"),
    ('#include "lvsd/config/model/model.hpp"\n', "lvsd/base/base.hpp", "base may not include config/model"),
    ('#include "lvsd/config/config.hpp"\n', "vrrp/machine.cpp", "is no file"),
    ('#include "ipvs/ipvs.hpp"\n', "vrrp/machine.cpp", "vrrp may not include ipvs"),
    ('#include "vrrp/vrrp.hpp"\n', "checkers/http/http.cpp", "checkers may not include vrrp"),
    ('#include "vrrp/io/io.hpp"\n', "vrrp/machine.cpp", "vrrp is pure"),
    ('#include "vrrp/io/io.hpp"\n', "lvsd/director/status/event_of.cpp", "status is pure"),
    ('#include "lvsd/base/io/runtime.hpp"\n', "ipvs/ipvs.hpp", "ipvs is pure"),
    ('#include "ipvs/kmod/conn/conn.h"\n', "ipvs/ipvs.hpp", "ipvs may not include ipvs/kmod/conn"),
    ('#include "vrrp/vrrp.hpp"\n', "lvsd/config/parse.cpp", "config may not include vrrp"),
    ('#include "ipvs/ipvs.hpp"\n', "vrrp/io/link.cpp", "vrrp may not include ipvs"),
    ("#include <boost/asio/ip/tcp.hpp>\n", "checkers/http/http.cpp", "checkers/http is pure"),
    ("#include <openssl/ssl.h>\n", "checkers/http/http.cpp", "checkers/http is pure"),
    ("#include <toml++/toml.h>\n", "lvsd/balancing/engine/engine.cpp", "only lvsd/config/parse*.cpp"),
    ("#include <lvsd/cluster/heartbeat/heartbeat.pb.h>\n", "vrrp/vrrp.hpp", "only *.cpp"),
    ('#include "lvsd/balancing/engine/part.hpp"\n', "lvsd/balancing/engine/engine.cpp", "may not include director"),
    ("#include <fmt/chrono.h>\n", "lvsd/main.cpp", "format times with std::format"),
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

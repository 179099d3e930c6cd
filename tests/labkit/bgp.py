# SPDX-License-Identifier: GPL-2.0-or-later
"""BIRD, FRR and ExaBGP in the nodes of a cluster, with the example configurations of the package.

Only addresses, numbers of autonomous systems and timers are changed. `bfd_ms` is the interval of BFD.
"""

import json
import os
import re
import shutil
import socket
import tempfile
from pathlib import Path

from .paths import ROOT
from .waiting import wait_for

FRR = Path("/usr/lib/frr")
# The director of each example: its address and its autonomous system.
EXAMPLES = {"bird": ("192.0.2.2", 65001), "frr": ("192.0.2.3", 65002), "exabgp": ("192.0.2.4", 65003)}
PATIENT_BFD = 2000  # for a machine with other work


def _example(name: str, router: str, bfd_ms: int) -> str:
    text = (ROOT / f"etc/examples/announce-{name}.conf").read_text()
    return re.sub(r"192\.0\.2\.1\b", router, text).replace("interval 100", f"interval {bfd_ms}")


def _for_director(text: str, kind: str, node) -> str:
    address, system = EXAMPLES[kind]
    return text.replace(address, node.address()).replace(
        str(system), str(64600 + int(node.address().rpartition(".")[2]))
    )


def _urgent(bfd_ms: int) -> list[str]:
    return ["chrt", "--fifo", "10"] if bfd_ms < PATIENT_BFD else []


def ask_frr(directory: Path, daemon: str, what: str):
    """`show WHAT json`; empty while the daemon does not answer. vtysh takes too long to start for a poll."""
    with socket.socket(socket.AF_UNIX) as vty:
        if vty.connect_ex(str(directory / f"{daemon}.vty")) != 0:
            return {}
        vty.settimeout(60)
        for command in ("enable", f"show {what} json"):
            vty.sendall(f"{command}\0".encode())
            answer = b""
            while answer[-4:-1] != bytes(3) and (more := vty.recv(65536)):  # three zeros and the status end it
                answer += more
    return json.loads(answer[:-4]) if answer.endswith(bytes(4)) else {}


class Frr:
    def __init__(self, node, config: str, bfd_ms: int):
        self.node = node
        # Its user must reach it. The cluster removes it with its own directory.
        self.directory = Path(tempfile.mkdtemp(prefix=f"frr-{node.name}-", dir=node.directory.parent))
        # A bgpd that is starting can close a connection. FRR would then wait 120 s for the next try, and BIRD 60 s.
        config = re.sub(r"(?m)^( neighbor \S+) bfd .*", r"\g<0>\n\1 timers connect 1", config)
        # As vtysh does it: the other daemons would take the `exit` of this block for the end of their file.
        bfd = re.search(r"^bfd\n.*?^exit\n", config, re.M | re.S)[0]
        for name in ("zebra", "bgpd", "bfdd"):
            (self.directory / f"{name}.conf").write_text(bfd if name == "bfdd" else config.replace(bfd, ""))
        for path in (self.directory, *self.directory.iterdir()):
            shutil.chown(path, "frr", "frrvty")
        self._start("zebra")
        wait_for(lambda: (self.directory / "zserv.api").exists(), 60, "zebra listens")
        # FRR 10 has no control socket for BFD, and refuses the option.
        has_socket = "--bfdctl" in node.run([FRR / "bfdd", "--help"]).stdout
        self._start("bfdd", *(("--bfdctl", self.directory / "bfdd.sock") if has_socket else ()), before=_urgent(bfd_ms))
        self._start("bgpd")

    def _start(self, name: str, *more, before=()) -> None:
        d = self.directory
        self.node.start(
            name,
            [
                *before,
                FRR / name,
                "-f",
                d / f"{name}.conf",
                "-z",
                d / "zserv.api",
                "-i",
                d / f"{name}.pid",
                "--vty_socket",
                d,
                "-P",
                "0",
                *more,
            ],
        )

    def show(self, daemon: str, what: str):
        return ask_frr(self.directory, daemon, what)

    def paths(self, address: str) -> dict:
        """BGP's routes to the address: the local preference by director."""
        found = self.show("bgpd", f"bgp ipv4 unicast {address}/32")
        return {
            path["peer"]["peerId"]: path.get("locPrf", path.get("localpref", 100)) for path in found.get("paths", [])
        }

    def watched(self) -> set:
        """The directors whose BFD sessions are up."""
        return {peer["peer"] for peer in self.show("bfdd", "bfd peers") if peer["status"] == "up"}


def start_on_director(node, kind: str, router: str, bfd_ms: int = PATIENT_BFD) -> None:
    config = _for_director(_example(kind, router, bfd_ms), kind, node)
    file = node.directory / f"{kind}.conf"
    if kind == "frr":
        Frr(node, config, bfd_ms)
    elif kind == "bird":
        file.write_text(
            config.replace("neighbor ", "connect retry time 1; connect delay time 1; error wait time 1,1; neighbor ")
        )
        node.start(kind, [*_urgent(bfd_ms), "bird", "-f", "-c", file, "-s", node.directory / "bird.ctl"])
    else:
        lvsd = shutil.copy(shutil.which("lvsd"), node.directory)  # where ExaBGP's user, nobody, reaches it
        file.write_text(config.replace("/usr/sbin/lvsd", lvsd))
        exabgp = shutil.which("python3-exabgp") or "exabgp"  # an unpacked package lacks the link with the short name
        node.start(kind, [exabgp, file], env=dict(os.environ, exabgp_api_cli="false", exabgp_daemon_user="nobody"))


def start_on_router(node, address: str, directors: dict, bfd_ms: int = PATIENT_BFD) -> Frr:
    """`directors`: the kind of routing daemon by node. Each gets the lines that the example has for its kind."""
    lines = []
    for line in _example("router", address, bfd_ms).splitlines():
        kind = next((kind for kind, (at, _) in EXAMPLES.items() if f"neighbor {at} " in line), None)
        lines += [_for_director(line, kind, each) for each in directors if directors[each] == kind] if kind else [line]
    return Frr(node, "\n".join(lines) + "\n", bfd_ms)


def next_hops(node, address: str) -> set:
    """Where a router sends packets for the address."""
    found = json.loads(node.run(["ip", "-json", "route", "show", f"{address}/32"]).stdout or "[]")
    return {hop["gateway"] for route in found for hop in route.get("nexthops", [route])}


def signals(node, family: str = "-4") -> dict:
    """The routes in table 112 of a director: metric and protocol by address. ip(8) does not print its own protocol, 3."""
    shown = node.run(["ip", family, "-N", "-json", "route", "show", "table", "112"], check=False).stdout
    return {route["dst"]: (route["metric"], int(route.get("protocol", 3))) for route in json.loads(shown or "[]")}

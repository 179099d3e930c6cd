# SPDX-License-Identifier: GPL-2.0-or-later
"""snmpd with Debian's configuration and the lines of snmp.md, a receiver of its traps, and its subagents."""

import os
import re
from pathlib import Path

from .guides.page import text_of
from .waiting import wait_for

K = ".1.3.6.1.4.1.9586.100.5"


class Snmpd:
    def __init__(self, node):
        self.node = node
        self.socket = node.directory / "agentx"
        self.env = dict(os.environ, MIBS="", MIBDIRS="", SNMP_PERSISTENT_DIR=str(node.directory / "snmp"))
        guide = re.search(r"```text\n(.*?)```", text_of("snmp"), re.S)[1].replace("192.0.2.50", "127.0.0.1")
        debian = Path("/etc/snmp/snmpd.conf").read_text().replace("includeDir", "#")
        (node.directory / "snmpd.conf").write_text(f"{debian}\n{guide}agentXTimeout 30\n")
        self.receiver = node.start(
            "snmptrapd",
            [
                "snmptrapd",
                "-f",
                "-Lo",
                "-C",
                "-X",
                "-On",
                "-n",
                "--disableAuthorization=yes",
                "-F",
                "trap\t%v\n",
                "udp:127.0.0.1:162",
            ],
            env=self.env,
        )
        wait_for(lambda: "NET-SNMP version" in self.receiver.output(), 60, "snmptrapd listens")
        self.start()

    def start(self) -> None:
        self.socket.unlink(missing_ok=True)
        self.process = self.node.start(
            "snmpd",
            ["snmpd", "-f", "-Le", "-C", "-c", self.node.directory / "snmpd.conf", "-x", self.socket],
            env=self.env,
        )
        wait_for(self.socket.exists, 60, "snmpd listens")

    def serve(self, director):
        return self.node.start(
            "lvsd-snmp",
            ["lvsd-snmp", "--socket", director.socket, "-x", self.socket, "--router-id", "lb"],
            env=self.env,
        )

    def global_defs(self) -> str:
        """For keepalived.conf."""
        return f"global_defs {{\nrouter_id lb\nsnmp_socket unix:{self.socket}\nenable_snmp_vrrp\nenable_snmp_checker\nenable_traps\n}}\n"

    def walk(self, below: str = "", program: str = "snmpbulkwalk") -> dict:
        """{"K.2.3.1.4.1": "INTEGER: 2"}"""
        done = self.node.run(
            [program, "-v2c", "-c", "public", "-On", "-t", "5", "127.0.0.1", K + below], env=self.env, check=False
        )
        return _values(done.stdout, "\n")

    def wait(self, below: str, value: str | None) -> None:
        wait_for(lambda: self.walk(below, "snmpget").get("K" + below) == value, 60, f"K{below} is {value}", 0.2)

    def traps(self, *names: str) -> list[dict]:
        """The objects of each trap that has one of these OIDs, without the uptime."""
        found = [_values(text.split("\t", 1)[1], "\t") for text in self.receiver.output().split("trap\t")[1:]]
        return [each for each in found if each[".1.3.6.1.6.3.1.1.4.1.0"].removeprefix("OID: ") in names]


def _values(text: str, separator: str) -> dict:
    pairs = (each.partition(" = ") for each in re.split(separator + r"(?=K\.|\.1\.)", text.replace(K, "K")))
    return {name: value.strip() for name, _, value in pairs if value and not value.startswith("No ")}


def differences(ours: dict, theirs: dict) -> dict:
    """Our objects that keepalived lacks or has otherwise; and its rows that we lack in a column of ours."""

    def column(name):
        return tuple(name.split(".")[:5])

    columns = set(map(column, ours))
    return {
        name: (ours.get(name), theirs.get(name))
        for name in ours | theirs
        if column(name) in columns and ours.get(name) != theirs.get(name) and name != "K.1.1.0"
    }

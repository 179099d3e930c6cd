# SPDX-License-Identifier: GPL-2.0-or-later
"""Inside a machine with systemd: lvsd installed, with a unit for each director."""

import re
import shutil
import subprocess
from pathlib import Path

from ..paths import BUILD


def shell(command: str) -> str:
    done = subprocess.run(
        command, shell=True, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120, check=False
    )
    assert done.returncode == 0, f"{command}: {done.stdout}"
    return done.stdout


class Unit:
    """A copy of lvsd.service for one node, with directories of its own. `settings` are more lines of [Service]."""

    def __init__(self, node, settings: str = ""):
        self.node, self.name = node, f"lvsd-{node.name}"
        self.file = Path(f"/etc/{self.name}/lvsd.toml")
        self.file.parent.mkdir(exist_ok=True)
        shutil.rmtree(f"/var/lib/{self.name}", ignore_errors=True)
        text = re.sub(
            r"(/etc/|/run/|Directory=)lvsd\b(?!-)",
            rf"\1{self.name}",
            Path("/usr/lib/systemd/system/lvsd.service").read_text(),
        )
        text = re.sub(
            r"(?m)^(ExecStart|ExecStopPost)=.*",
            rf"\g<0> --socket /run/{self.name}/lvsd.sock --state-dir /var/lib/{self.name}",
            text,
        )
        text = re.sub(r"(?m)^ExecStart=.*", rf"\g<0> --name {node.name}", text)
        text = text.replace(
            "[Service]",
            f"StartLimitIntervalSec=0\n[Service]\nNetworkNamespacePath=/run/netns/{node.namespace}\n"
            f"InaccessiblePaths=/run/dbus\n{settings}",
        )
        Path(f"/run/systemd/system/{self.name}.service").write_text(text)
        self.is_running, self.settings = False, self.read_settings()

    def systemctl(self, verb: str) -> str:
        return shell(f"systemctl {verb} {self.name}").strip()

    def lvsctl(self, words: str) -> str:
        return shell(f"lvsctl --socket /run/{self.name}/lvsd.sock {words}")

    def read_settings(self) -> str:
        return self.node.run(
            [
                "sh",
                "-c",
                "cd /proc/sys/net/ipv4; grep . vs/expire_* vs/sloppy_tcp vs/sync_refresh_period tcp_early_demux",
            ]
        ).stdout

    def weights(self) -> set[tuple]:
        """Service, server, method and weight of the entries that take clients."""
        rules = self.node.run(["ipvsadm", "-Sn"]).stdout
        return {
            (" ".join(rule[0].split()), *rule[1:])
            for rule in re.findall(r"(?m)^-a (.*?) -r (\S+) (-[gi]) -w ([1-9]\d*)", rules)
        }


def install() -> None:
    shell(f"cmake --install {BUILD}/release --prefix /usr && systemd-sysusers && modprobe -a ip_vs ipip ip6_tunnel")

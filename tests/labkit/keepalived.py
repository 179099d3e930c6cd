# SPDX-License-Identifier: GPL-2.0-or-later
"""Debian's keepalived on a node, and `lvsctl import` of its configuration."""

import re
import signal
import subprocess
import tomllib
from pathlib import Path


class Keepalived:
    def __init__(self, node, config: str):
        self.node = node
        self.config = node.directory / "keepalived.conf"
        self.config.write_text(config)
        self.process = None

    def start(self, part: str = "-P") -> "Keepalived":
        """-P runs VRRP, -C runs IPVS and the checks. Its output begins with a dump of the configuration."""
        pids = [self.node.directory / name for name in ("k.pid", "v.pid", "c.pid")]
        for pid in pids:
            pid.unlink(missing_ok=True)
        self.process = self.node.start(
            "keepalived",
            ["keepalived", "-n", "-l", "-d", part, "-f", self.config, "-p", pids[0], "-r", pids[1], "-c", pids[2]],
        )
        return self

    def stop(self) -> int:
        return self.process.stop(signal.SIGTERM)

    def log(self) -> str:
        """The output without the time at the beginning of each line."""
        return re.sub(r"(?m)^.*? \d\d:\d\d:\d\d \d{4}: ", "", self.process.output())


def run_import(source: Path, text: str) -> subprocess.CompletedProcess:
    """Writes the text to `source` and imports it."""
    source.write_text(text)
    return subprocess.run(["lvsd-import", source], text=True, capture_output=True, timeout=60)


def effective(path: Path, toml: str) -> dict:
    """Writes the configuration to `path`, and returns it with all defaults. It must be valid."""
    path.write_text(toml)
    done = subprocess.run(["lvsd", "--print-effective", "--config", path], text=True, capture_output=True, timeout=60)
    assert done.returncode == 0, done.stderr + toml
    return tomllib.loads(done.stdout)


def seconds(duration: str) -> float:
    """ "1m30s" is 90."""
    units = {"d": 86400, "h": 3600, "m": 60, "s": 1, "ms": 1e-3, "us": 1e-6}
    return round(sum(float(number) * units[unit] for number, unit in re.findall(r"([\d.]+)([a-z]+)", duration)), 6)

# SPDX-License-Identifier: GPL-2.0-or-later
"""tests/tools/vrrp_node in a node: the VRRP of lvsd without the rest of the daemon."""

import os
import re

from labkit.cluster import Process
from labkit.routers import STEADY, VIP
from labkit.waiting import wait_for


class Speaker(Process):
    def __init__(
        self, node, priority, *options, interface="eth0", interval="50ms", addresses=(f"{VIP}/24",), name="vrrp"
    ):
        self.pipe = node.directory / f"{name}.commands"
        if not self.pipe.exists():
            os.mkfifo(self.pipe)
        started = node.start(
            name,
            [
                "sh",
                "-c",
                'exec "$@" <> "$0"',
                self.pipe,
                "vrrp_node",
                "--interface",
                interface,
                "--vrid",
                51,
                "--priority",
                priority,
                "--interval",
                interval,
                *(f"--address={address}" for address in addresses),
                *options,
            ],
        )
        super().__init__(name, started.popen, started.log)

    def say(self, command: str) -> None:
        self.pipe.write_text(command + "\n")

    def status(self) -> str:
        before = len(self.output())
        self.say("status")
        return wait_for(
            lambda: re.search(r"(?s)status .*allocations=\d+\n", self.output()[before:]), 20, "a status", 0.005
        )[0]

    def counters(self, name: str) -> list[int]:
        """One for each family."""
        return [int(number) for number in re.findall(rf"\b{name}=(\d+)", self.status())]

    def states(self) -> list[tuple[str, str]]:
        """Each new state and its reason."""
        return re.findall(r"state r IPv[46] \S+ (\S+) (\S+)", self.output())

    def make_steady(self) -> "Speaker":
        """Waits until it is master. From then on it keeps that role through a pause of the machine."""
        wait_for(lambda: set(re.findall(r"state=(\w+)", self.status())) == {"master"}, 20, "it is master")
        self.say(f"interval {STEADY}")
        before = self.counters("sent")
        wait_for(
            lambda: all(now > then for now, then in zip(self.counters("sent"), before)),
            20,
            "it has sent the new interval",
        )
        return self


def sniff(node, expression: str) -> Process:
    tap = node.start("tap", ["tcpdump", "--immediate-mode", "-s", "256", "-lnei", "eth0", expression])
    wait_for(lambda: "listening" in tap.output(), 20, "tcpdump listens")
    return tap

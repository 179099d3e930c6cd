# SPDX-License-Identifier: GPL-2.0-or-later
"""A checker that gets no processor time checks late. It takes no server down, and lvsd does not end it for that."""

import os
import signal
from pathlib import Path

from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

LAB = {"size": "full"}

SMALL = topology.dr(directors=1, servers=1, clients=0)
PEERS = Path(__file__).parents[1] / "_peers.py"
TIMEOUT = 0.5  # a check's timeout; longer than its interval, as in many files of keepalived
SILENCE = 3  # after so many seconds lvsd ends a checker that hangs


class Site:
    """A director with checks of one healthy server."""

    def __init__(self, cluster, count):
        self.checker_file = cluster["s1"].directory / "stop-this"
        # The server itself must not be late on a busy machine.
        self.server = cluster["s1"].start(
            "server",
            [
                "chrt",
                "--fifo",
                "1",
                "/usr/bin/python3",
                "-u",
                PEERS,
                "stopper",
                "7000",
                self.checker_file,
                1.5 * TIMEOUT,
            ],
        )
        wait_for(lambda: "ready" in self.server.output(), 20, "the server listens")
        self.director = Director(
            cluster["d1"],
            "".join(
                f"""
[virtual_service.s{number}]
address = "198.51.100.1:{number}"
forward = "nat"
servers = ["{cluster["s1"].address()}:7000"]
check = {{ kind = "http", path = "/{number}", interval = "100ms", timeout = "{TIMEOUT * 1000:.0f}ms", rise = 1, fall = 2 }}
"""
                for number in range(1, count + 1)
            ),
        ).start()
        wait_for(lambda: [check["state"] for check in self.checks()] == ["up"] * count, 30, "all checks pass")
        [self.checker] = self.director.children("lvsd-checker")

    def checks(self):
        return [service["servers"][0]["checks"][0] for service in self.director.status()["services"]]

    def assert_that_nothing_happened(self):
        before = [check["last_run_us"] for check in self.checks()]
        wait_for(
            lambda: all(check["last_run_us"] > last for check, last in zip(self.checks(), before)),
            30,
            "the checks go on",
        )
        for check in self.checks():
            assert [change["state"] for change in check["history"]] == ["up"], check
        assert self.director.status()["daemon"]["checker"]["restarts"] == 0, self.director.log()


def seconds_without_processor(pid):
    """How long the process has wanted to run and could not."""
    return int(Path(f"/proc/{pid}/schedstat").read_text().split()[1]) / 1e9


def test_beside_busy_loops(make_cluster):
    cluster = make_cluster(SMALL)
    site = Site(cluster, 30)
    processor = min(os.sched_getaffinity(0))
    loops = [
        cluster["d1"].start("loop", ["taskset", "-c", processor, "sh", "-c", "while :; do :; done"]) for _ in range(3)
    ]
    os.sched_setaffinity(site.checker, {processor})
    os.sched_setscheduler(site.checker, os.SCHED_IDLE, os.sched_param(0))  # a thousandth of the processor
    enough = seconds_without_processor(site.checker) + SILENCE + 2
    wait_for(
        lambda: not Path(f"/proc/{site.checker}").exists() or seconds_without_processor(site.checker) > enough,
        60,
        "the checker has starved",
    )
    for loop in loops:
        loop.stop(signal.SIGKILL)
    assert site.director.children("lvsd-checker") == [site.checker], site.director.log()
    os.sched_setscheduler(site.checker, os.SCHED_OTHER, os.sched_param(0))
    site.assert_that_nothing_happened()


def test_stopped_in_the_middle_of_every_run(make_cluster):
    site = Site(make_cluster(SMALL), 1)
    site.checker_file.write_text(str(site.checker))
    wait_for(lambda: site.server.output().count("continued") >= 4, 60, "four runs took longer than their timeout")
    site.checker_file.unlink()
    site.assert_that_nothing_happened()

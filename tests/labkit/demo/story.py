# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps of the demo, in order, and what lvsd must achieve in them."""

import signal
import time

from ..ipvs_modules import is_ours
from ..topology import DIRECTOR, SERVER
from ..waiting import wait_for
from .directors import ADVERT_MS, CHECK_INTERVAL_S, CHECK_TIMEOUT_S, FALL, PORT, STEADY, Watcher
from .display import BOLD, GREEN, RED
from .load import Load
from .streams import DATABASE_PORT, Streams
from .summary import Check, Trial

# Killing the master may cost this long without a completed request: three adverts, and a skew of less than one.
TAKEOVER_LIMIT_MS = 4 * ADVERT_MS
# A dead server may get new requests this long: until the last check that still counts has timed out.
DEAD_SERVER_LIMIT_S = CHECK_INTERVAL_S * FALL + CHECK_TIMEOUT_S + 1.0
PRIORITIES = (150, 100)
RATE = 50  # requests a second; few, because the machine may be emulated on slow cores
SAMPLE = 15  # so many answers show that the cluster works
PATIENCE_S = 60
OF_MASTER = 6  # the first chapters; the others are about servers


class Story:
    """The same events for every kind of director. d1 is master before and after each, except after its loss of power."""

    def __init__(self, cluster, kind, forward: str, display):
        self.cluster = cluster
        self.display = display
        self.directors = [
            kind(cluster, node, priority, forward) for node, priority in zip(cluster.with_role(DIRECTOR), PRIORITIES)
        ]
        self.master, self.backup = self.directors
        self.servers = [node.name for node in cluster.with_role(SERVER)]
        self.web = {}  # the process of each server
        self.watcher = Watcher(self.directors)
        self.load: Load | None = None
        self.streams: Streams | None = None
        self.trials: list[Trial] = []

    def tell(self) -> None:
        """Raises NotInTime when the story cannot go on."""
        # The row of the summary, the heading, and the event.
        chapters = [
            ("the master loses power", "The master, d1, loses power.", self._lose_master),
            ("it returns and preempts", "d1 boots again, with empty tables.", self._reboot),
            ("its configuration is reloaded", "d1 reloads its configuration, with new weights.", self._reload),
            ("its balancer is upgraded", "The balancer on d1 is upgraded.", self._upgrade),
            ("its balancer is killed", "The balancer on d1 is killed with SIGKILL.", self._crash),
            ("it stops for maintenance", "d1 stops for maintenance.", self._maintain),
            (
                "a web server is killed",
                "The web server on s2 is killed.",
                lambda: self._lose_server("s2", is_silent=False),
            ),
            ("a web server loses power", "The server s3 loses power.", lambda: self._lose_server("s3", is_silent=True)),
        ]
        self._begin()
        begun = time.time()
        for number, (what, heading, event) in enumerate(chapters, 1):
            self.display.write(f"\n{number}/{len(chapters)}  {heading}", BOLD)
            begun = self._trial(what, event, begun)
        self.load.stop()
        self.display.end()

    def stop(self) -> None:
        self.watcher.stop()
        if self.streams:
            self.streams.stop()

    def _begin(self) -> None:
        vip = self.cluster.topology.vip
        database = self.cluster[STEADY].start(
            "redis", ["redis-server", "--protected-mode", "no", "--save", "", "--port", DATABASE_PORT]
        )
        for name in self.servers:
            self._start_web(name)
        for director in self.directors:
            director.node.sysctl({"net.ipv4.vs.expire_nodest_conn": 1})
            director.start()
        self._wait(lambda: "Ready to accept" in database.output(), "Redis listens")
        self._wait(lambda: self._all_up("d2"), "d2 sees all servers up")
        self._wait_for_master("d1")
        self.load = Load(self.cluster["c1"], f"{vip}:{PORT}", RATE)
        self._wait(lambda: all(self.load.ok_since(0, name) for name in self.servers), "every server answers requests")
        self.streams = Streams(self.cluster["c1"], [self.cluster[STEADY]], vip, DATABASE_PORT)
        self._wait_for_backup(self.streams.ports())
        self._wait_for_clients()

    def _trial(self, what: str, event, begun: float) -> float:
        """Counts from `begun`, and returns the end. New connections replace the broken ones, so each event meets the same number."""
        before, ports = self.streams.broken(), self.streams.ports()
        event()
        self._wait_for_clients()
        self.streams.replenish()
        self._wait_for_backup(self.streams.ports() - ports)
        ended = self.load.intervals[-1].at
        broken = [stream for stream in self.streams.broken() if stream not in before]
        sessions = sum(bool(stream.key) for stream in broken)
        trial = Trial(
            what,
            self.load.failed_between(begun, ended),
            len(broken) - sessions,
            sessions,
            self.load.longest_gap_ms(begun, ended),
        )
        self.trials.append(trial)
        self.display.detail(trial.in_words(), GREEN if trial.is_harmless() else RED)
        return ended

    # --- the chapters

    def _lose_master(self) -> None:
        self._cut_power("d1")
        self._wait_for_master("d2")
        self.display.detail("d2 misses three adverts, and takes over the virtual address.")

    def _reboot(self) -> None:
        """A machine that comes back from a loss of power has none of the addresses and tables it had."""
        node = self.cluster["d1"]
        self._empty_ipvs()
        node.run(["ip", "addr", "del", f"{self.cluster.topology.vip}/24", "dev", "eth0"], check=False)
        if self.cluster.topology.gateway:
            node.run(["ip", "addr", "del", f"{self.cluster.topology.gateway}/24", "dev", "eth1"], check=False)
        self.cluster.plug("d1")
        self.master.start()
        self._wait_for_master("d1")
        self.display.detail("It has the higher priority, and takes the address back.")

    def _reload(self) -> None:
        self.master.reload()
        self._wait_for_master("d1")

    def _upgrade(self) -> None:
        self.master.upgrade()
        self._wait_for_master("d1")
        self.display.detail("A new process has replaced the old one.")

    def _crash(self) -> None:
        self.master.crash()
        self._wait_for_answers(RATE)  # about a second, as RestartSec in lvsd.service
        self.display.detail(f"{RATE} requests are answered without it. Then it starts again.")
        self.master.recover()
        self._wait_for_master("d1")

    def _maintain(self) -> None:
        self.master.leave()
        self._empty_ipvs()
        self._wait_for_master("d2")
        self.display.detail("d2 is master until d1 is back.")
        self.master.start()
        self._wait_for_master("d1")

    def _lose_server(self, name: str, is_silent: bool) -> None:
        if is_silent:
            self.cluster.unplug(name)
        died = time.time()
        self.web[name].stop(signal.SIGKILL)
        self._wait(lambda: self._is_out(name), f"d1 sees that {name} is down")
        self.display.detail(f"After {time.time() - died:.1f} s the health checks have taken {name} out.")
        self._while_dead(name, died, is_silent)
        if is_silent:
            self.cluster.plug(name)
        self._start_web(name)
        self._wait(lambda since=time.time(): self.load.ok_since(since, name), f"{name} answers requests again")
        self._wait_for_master("d1")
        self.display.detail(f"{name} comes back, and gets requests again.")

    def _is_out(self, server: str) -> bool:
        return self.watcher.views["d1"].servers.get(server) == "down"

    def _while_dead(self, name: str, died: float, is_silent: bool) -> None:
        self._wait_for_answers()
        self._wait_for_open_requests()

    # --- what the chapters are made of

    def _start_web(self, name: str) -> None:
        self.web[name] = self.cluster[name].serve("web", f"0.0.0.0:{PORT}")

    def _cut_power(self, name: str) -> None:
        self.cluster.unplug(name)
        self.cluster[name].kill_all()

    def _empty_ipvs(self) -> None:
        """As a module that was just loaded. The directors share a kernel, so the module itself cannot go."""
        self.cluster["d1"].run(["sh", "-c", "ipvsadm --stop-daemon master; ipvsadm --stop-daemon backup; ipvsadm -C"])

    def _all_up(self, director: str) -> bool:
        states = self.watcher.views[director].servers
        return all(states.get(name) == "up" for name in self.servers)

    def _wait_for_master(self, name: str) -> None:
        self._wait(
            lambda since=time.time(): self.watcher.asked > since
            and self.watcher.masters() == [name]
            and self._all_up(name),
            f"{name} is master",
        )

    def _wait_for_backup(self, ports: set[int]) -> None:
        """The kernel's own IPVS tells the backup of a connection only after some packets."""
        self._wait(lambda: not ports or self.backup.is_synchronised(ports), "d2 has the new long connections")

    def _wait_for_answers(self, count: int = SAMPLE) -> None:
        self._wait(lambda since=time.time(): self.load.ok_since(since) >= count, f"{count} requests are answered")

    def _wait_for_open_requests(self) -> None:
        self._wait(
            lambda since=time.time(): self.load.ended_to > since, "each open request has its answer or has failed"
        )

    def _wait_for_clients(self) -> None:
        since = time.time()
        self._wait_for_answers()
        self._wait(lambda: self.streams.are_decided(since), "each long connection works or is broken")
        self._wait_for_open_requests()

    def _wait(self, condition, what: str) -> None:
        def poll() -> bool:
            if self.load:
                self.load.read()
                self.display.show(self.watcher.views, self.servers, self.load)
            return condition()

        wait_for(poll, PATIENCE_S, what, interval=0.05)


class CheckedStory(Story):
    """The story of lvsd, with its promises."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.checks: list[Check] = []

    def tell(self) -> None:
        super().tell()
        of_master = self.trials[:OF_MASTER]
        gap, between = of_master[0].pause_ms, 1000 / RATE  # two requests
        self._check(
            f"losing the master costs at most {TAKEOVER_LIMIT_MS} ms",
            f"{gap:.0f} ms",
            gap <= TAKEOVER_LIMIT_MS + between,
        )
        broken = self.streams.broken()
        self._check(
            "no download and no session breaks",
            "; ".join([f"{len(broken)} broke", *{one.broken for one in broken}]),
            not broken,
        )
        failed = sum(trial.requests for trial in of_master[2:5])
        self._check("no request fails when lvsd is reloaded, upgraded or killed", f"{failed} failed", failed == 0)
        # The kernel's own module tells the backup of a connection too late for a short request. With ours, a takeover can
        # still overtake the record of a handshake, and that request is reset (ipvs/kmod/sync/README.md).
        if is_ours():
            failures = self.load.failures[: sum(trial.requests for trial in of_master)]
            others = [
                failure.why for failure in failures if not (failure.accepted and failure.why in ("reset", "send"))
            ]
            self._check(
                "no request is refused or times out, whatever happens to the master",
                "; ".join([f"{len(others)} did", *sorted(set(others))]),
                not others,
            )
        self.display.write("\nThe promises of lvsd:", BOLD)
        for check in self.checks:
            self.display.detail(f"{'kept' if check.good else 'FAILED'}: {check.what}", GREEN if check.good else RED)

    def _is_out(self, server: str) -> bool:
        return self.master.weight_of(server) == 0

    def _while_dead(self, name: str, died: float, is_silent: bool) -> None:
        delay = time.time() - died
        self._wait_for_open_requests()
        settled, before = time.time(), self._connections_of(name)
        self._wait_for_answers()
        new = self._connections_of(name) - before
        self._wait_for_open_requests()
        failed = self.load.failed_between(settled, time.time())
        self._check(
            f"{name} gets no new request {DEAD_SERVER_LIMIT_S:g} s after its death",
            f"weight 0 after {delay:.1f} s, then {new} new connections and {failed} failed requests",
            delay <= DEAD_SERVER_LIMIT_S and new == failed == 0,
        )
        # With DR, a server's refusal goes straight to the client.
        if is_ours() and (is_silent or self.master.forward != "dr"):
            counted = sum(trial.requests for trial in self.trials)
            others = sum(not failure.accepted for failure in self.load.failures[counted:])
            self._check(f"no request fails but those that {name} had accepted", f"{others} others", others == 0)

    def _connections_of(self, server: str) -> int:
        """The kernel's own IPVS adds up its counters only every two seconds."""
        if not is_ours():
            self._wait(
                lambda old=self.master.connection_counts(): self.master.connection_counts() != old, "IPVS counts"
            )
        return self.master.connection_counts().get(server, 0)

    def _check(self, what: str, measured: str, good: bool) -> None:
        self.checks.append(Check(what, measured, good))

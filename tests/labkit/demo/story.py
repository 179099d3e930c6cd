# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps of the demo, in order, and what must be seen for it to count as a success."""

import os
import time
from collections import Counter
from dataclasses import dataclass

from ..topology import DIRECTOR, SERVER
from ..waiting import NotInTime
from .directors import CHECK_INTERVAL_S, CHECK_TIMEOUT_S, FALL, PORT, Watcher
from .load import Load
from .streams import DOWNLOAD_S, EACH, PATIENCE_S, Streams

# Killing the master may cost this long without a completed request.
TAKEOVER_LIMIT_MS = 600
# A dead server may get new requests this long: until the last check that still counts has timed out.
DEAD_SERVER_LIMIT_S = CHECK_INTERVAL_S * FALL + CHECK_TIMEOUT_S + 1.0
OBSERVED_AFTER_S = Load.TIMEOUT_S + 2.0  # how long a dead server is watched for requests after that
COUNTERS_LAG_S = 2.1  # the kernel's own IPVS adds up its counters every two seconds
CALM_S = 10.0
PRIORITIES = (150, 100)
SYNC_LAG_S = 6.0  # the kernel's own IPVS tells the backup of a connection up to 5 s after its third packet
RESTART_PAUSE_S = 1.0  # after a crash, as RestartSec in lvsd.service
# Requests a second. The machine is emulated, so the story first tries what it can bear.
WANTED_RATE = 500
TRIAL_S = 3.0
# Our IPVS module has this sysctl: a connection that its server refuses or does not answer goes to another server.
SECOND_CHANCE = "/proc/sys/net/ipv4/vs/conn_retry"


@dataclass(frozen=True)
class Check:
    what: str
    measured: str
    good: bool


@dataclass(frozen=True)
class Trial:
    """Something that happened to the master, and what clients noticed."""

    what: str
    broken: int  # long connections
    failed: int  # short requests
    pause_ms: float  # without a completed request


class Story:
    def __init__(self, cluster, kind, display):
        self.cluster = cluster
        self.display = display
        self.directors = {node.name: kind(cluster, node, priority)
                          for node, priority in zip(cluster.with_role(DIRECTOR), PRIORITIES)}
        self.servers = [node.name for node in cluster.with_role(SERVER)]
        self.watcher = Watcher(list(self.directors.values()))
        self.load: Load | None = None
        self.streams: Streams | None = None
        self.trials: list[Trial] = []
        self.trials_began = 0.0
        self.checks: list[Check] = []
        self.events: list[tuple[float, str]] = []

    def tell(self) -> bool:
        """Returns whether everything that must be seen was seen. Raises NotInTime when the story cannot go on."""
        self._begin()
        self._lose_server("s2", "its web server is killed", self._kill_web, self._start_web)
        self._lose_server("s3", "loses power", self._cut_power, self._restore_power)
        self._try_master()
        self._judge_trials()
        self._calm()
        self.load.stop()
        self.display.end()
        return all(check.good for check in self.checks)

    def tell_of_master(self, rate: int) -> None:
        """Only what happens to the master, for a comparison."""
        self._begin(rate)
        self._try_master()
        self.load.stop()
        self.display.end()

    def stop(self) -> None:
        if self.streams:
            self.streams.stop()
        for director in self.directors.values():
            director.stop()

    # --- the chapters

    def _begin(self, rate: int = 0) -> None:
        vip = f"{self.cluster.topology.vip}:{PORT}"
        self._event(f"two directors with {self.directors['d1'].name}, three web servers, one client asking for http://{vip}/")
        for name in self.servers:
            self._start_web(name)
        for director in self.directors.values():
            director.node.run(["ipvsadm", "-L"])  # loads the module
            director.node.sysctl({"net.ipv4.vs.expire_nodest_conn": 1})
            director.start()
        self._wait(lambda: self.watcher.masters() == ["d1"], 30, "d1 is master")
        self._wait(lambda: self._all_up("d1") and self._all_up("d2"), 30, "both directors see all servers up")
        self.load = Load(self.cluster["c1"], vip, rate or self._find_rate(vip))
        start = time.time()
        self._wait(lambda: all(self.load.ok_since(start, name) > 0 for name in self.servers), 30,
                   "every server answers requests")
        self._event("d1 is master; every server answers")
        self._go_on(3.0)

    def _find_rate(self, vip: str) -> int:
        """Half of what the machine can answer, and at most WANTED_RATE: it needs time for the failures, too."""
        trial = Load(self.cluster["c1"], vip, WANTED_RATE, under_way=8)
        self._go_on(TRIAL_S)
        trial.stop()
        answered = trial.summary["ok"] / TRIAL_S
        rate = WANTED_RATE if answered >= 0.95 * WANTED_RATE else max(10, int(answered / 20) * 10)
        self._event(f"this machine answers {answered:.0f} of {WANTED_RATE} requests a second; going on with {rate}")
        return rate

    def _lose_server(self, name: str, how: str, end, begin) -> None:
        died = self._event(f"{name}: {how}")
        end(name)
        self._wait(lambda: self.watcher.views["d1"].servers.get(name) == "down", 15, f"d1 sees that {name} is down")
        self._event(f"d1 sees that {name} is down, {time.time() - died:.1f} s later")
        settled = died + DEAD_SERVER_LIMIT_S
        self._go_on(settled - time.time())
        weight = self._column("d1", name, 3)
        self._go_on(COUNTERS_LAG_S)
        before = self._column("d1", name, 2, "--stats")
        self._go_on(OBSERVED_AFTER_S - COUNTERS_LAG_S)
        new = self._column("d1", name, 2, "--stats") - before
        failed = self.load.failed_between(settled + Load.TIMEOUT_S, time.time())
        self._check(f"a dead server gets no new request after {DEAD_SERVER_LIMIT_S:g} s",
                    f"weight {weight}, {new} new connections, {failed} failed requests", weight == new == failed == 0)
        lost = [failure for failure in self.load.failures if failure.at >= died]
        accepted = sum(failure.accepted for failure in lost)
        self._event(f"{name} had accepted {accepted} requests that it never answered; {len(lost) - accepted} others failed")
        # With DR, a server's refusal goes straight to the client.
        if self._has_second_chance() and (self.cluster.topology.gateway or end == self._cut_power):
            self._check(f"{name} {how}: no request fails but those it had accepted", f"{len(lost) - accepted} others",
                        len(lost) == accepted)
        revived = self._event(f"{name}: comes back")
        begin(name)
        self._wait(lambda: self.load.ok_since(revived, name) > 0, 15, f"{name} answers requests again")
        self._event(f"{name} answers requests again, {time.time() - revived:.1f} s later")
        self._go_on(2.0)

    def _try_master(self) -> None:
        """d1 is master before and after each trial."""
        master = self.directors["d1"]
        self._event(f"{EACH} downloads of {DOWNLOAD_S:g} s begin, and {EACH} sessions with a byte a second")
        self.streams = Streams(self.cluster["c1"], self.cluster.with_role(SERVER), self.cluster.topology.vip)
        self._go_on(SYNC_LAG_S)
        self._trial("loses power", self._lose_power)
        self._trial("comes back and preempts", self._reboot)
        self._trial("its daemon is killed", master.crash, lambda: self._go_on(RESTART_PAUSE_S), master.start)
        self._trial("its daemon is restarted", master.end_for_restart, master.start)
        self._trial("its daemon is upgraded", master.install_anew, master.end_for_restart, master.start)
        self._trial("its IPVS is exchanged", master.leave, self._empty_ipvs, master.start)
        self._wait(self.streams.have_ended, 2 * DOWNLOAD_S + PATIENCE_S, "the downloads have ended")
        self._event(f"the downloads have ended; {self.streams.broken()} of {2 * EACH} long connections broke")

    def _trial(self, what: str, *steps) -> None:
        begun, broken = self._event(f"d1, the master, {what}" if what.startswith("loses") else f"d1: {what}"), self.streams.broken()
        for step in steps:
            step()
        master = "d2" if steps == (self._lose_power,) else "d1"
        self._wait(lambda since=time.time(): self.watcher.asked > since and self.watcher.masters() == [master] and
                   self._all_up(master), 30, f"{master} is master")
        self._event(f"{master} is master")
        self._wait(lambda since=time.time(): self.load.ok_since(since) > 0, 15, "requests are answered again")
        self._go_on(2.0 if master == "d1" else SYNC_LAG_S)
        self.trials.append(Trial(what, self.streams.broken() - broken, self.load.failed_between(begun, time.time()),
                                 self.load.longest_gap_ms(begun, time.time())))
        self.trials_began = self.trials_began or begun

    def _judge_trials(self) -> None:
        gap, between = self.trials[0].pause_ms, 1000 / self.load.rate  # two requests
        self._check(f"losing the master costs at most {TAKEOVER_LIMIT_MS} ms", f"{gap:.0f} ms", gap <= TAKEOVER_LIMIT_MS + between)
        if self.directors["d1"].name != "lvsd":
            return
        reasons = sorted({stream.broken for stream in self.streams.streams} - {""})
        self._check("no download and no session breaks", "; ".join([f"{self.streams.broken()} broke", *reasons]), not reasons)
        failed = sum(trial.failed for trial in self.trials if "daemon" in trial.what)
        self._check("no request fails when lvsd is killed, restarted or upgraded", f"{failed} failed", failed == 0)
        # The kernel's own module tells the backup of a connection too late for a short request.
        if self._has_second_chance():
            self._go_on(Load.TIMEOUT_S)
            failed = self.load.failed_between(self.trials_began, time.time())
            self._check("no request fails in any of these trials", f"{failed} failed", failed == 0)

    def noticed(self) -> str:
        """The sum of all trials."""
        return (f"{self.streams.broken()} of {2 * EACH} long connections broke, their longest pause was "
                f"{1000 * self.streams.longest_pause_s:.0f} ms; {self.load.failed_between(self.trials_began, time.time())} requests failed")

    def _calm(self) -> None:
        self._go_on(Load.TIMEOUT_S)  # all requests from before the last change have ended
        start = self._event(f"everything is back; {CALM_S:g} s of calm")
        self._go_on(CALM_S)
        end = time.time()
        failed, answered = self.load.failed_between(start, end), self.load.ok_since(start)
        enough = CALM_S * self.load.rate / 2
        self._check(f"no failed request for {CALM_S:g} s once everything is back",
                    f"{answered} answered, {failed} failed", failed == 0 and answered >= enough)

    # --- what the chapters are made of

    def _start_web(self, name: str) -> None:
        self.cluster[name].serve("web", f"0.0.0.0:{PORT}")

    def _kill_web(self, name: str) -> None:
        self.cluster[name].kill_all()

    def _cut_power(self, name: str) -> None:
        self.cluster.unplug(name)
        self.cluster[name].kill_all()

    def _restore_power(self, name: str) -> None:
        self.cluster.plug(name)
        self._start_web(name)

    def _has_second_chance(self) -> bool:
        return self.cluster["d1"].in_namespace(lambda: os.path.exists(SECOND_CHANCE))

    def _lose_power(self) -> None:
        self._cut_power("d1")

    def _empty_ipvs(self) -> None:
        """As a module that was just loaded. The directors share a kernel, so the module itself cannot go."""
        self.cluster["d1"].run(["sh", "-c", "ipvsadm --stop-daemon master; ipvsadm --stop-daemon backup; ipvsadm -C"])

    def _reboot(self) -> None:
        """A machine that comes back from a loss of power has none of the addresses and tables it had."""
        node = self.cluster["d1"]
        self._empty_ipvs()
        node.run(["ip", "addr", "del", f"{self.cluster.topology.vip}/24", "dev", "eth0"], check=False)
        if self.cluster.topology.gateway:
            node.run(["ip", "addr", "del", f"{self.cluster.topology.gateway}/24", "dev", "eth1"], check=False)
        self.cluster.plug("d1")
        self.directors["d1"].start()

    def _all_up(self, director: str) -> bool:
        states = self.watcher.views[director].servers
        return all(states.get(name) == "up" for name in self.servers)

    def _column(self, director: str, server: str, number: int, *options: str) -> int:
        """A number in the server's line of ipvsadm; 0 without such a line."""
        table = self.cluster[director].run(["ipvsadm", "-Ln", "--exact", *options]).stdout
        address = f"{self.cluster[server].address()}:{PORT}"
        return sum(int(line.split()[number]) for line in table.splitlines() if f"-> {address} " in line)

    def _event(self, text: str) -> float:
        at = time.time()
        self.events.append((at, text))
        self.display.event(text)
        return at

    def _check(self, what: str, measured: str, good: bool) -> None:
        self.checks.append(Check(what, measured, good))

    def _step(self) -> None:
        if self.load:
            self.load.read()
        self.display.show(self.watcher.views, self.servers, self.load)
        time.sleep(0.1)

    def _wait(self, condition, timeout: float, what: str) -> None:
        deadline = time.monotonic() + timeout
        while not condition():
            if time.monotonic() > deadline:
                raise NotInTime(f"not within {timeout:g} s: {what}")
            self._step()

    def _go_on(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            self._step()

    def sum_up(self, peer: "Story | None") -> None:
        start = self.display.started
        summary = self.load.summary
        print("\nWhat happened")
        for at, text in self.events:
            print(f"  {at - start:7.1f} s  {text}")
        print(f"\nRequests: {summary['sent']} sent, {summary['ok']} answered, {summary['failed']} failed; the longest "
              f"time between two answers was {summary['gap_ms']:.0f} ms (at {summary['gap_at'] - start:.1f} s)")
        reasons = Counter((failure.accepted, failure.why) for failure in self.load.failures)
        for (accepted, why), count in sorted(reasons.items()):
            print(f"  failed, {'accepted by a server that then died' if accepted else 'never accepted'}, {why}: {count}")
        stories = [story for story in (self, peer) if story]
        print("\nWhat clients noticed: broken connections / failed requests / longest time without an answer")
        print(f"  {'the master':26}" + "".join(f"{story.directors['d1'].name:>22}" for story in stories))
        for row in zip(*(story.trials for story in stories)):
            print(f"  {row[0].what:26}" + "".join(f"{f'{one.broken} / {one.failed} / {one.pause_ms:.0f} ms':>22}" for one in row))
        for story in stories:
            print(f"  {story.directors['d1'].name}: {story.noticed()}")
        print("\nWhat must be seen")
        for check in self.checks:
            print(f"  {'ok    ' if check.good else 'FAILED'}  {check.what}: {check.measured}")
        print(flush=True)

# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps of the demo, in order, and what lvsd must achieve in them."""

import os
import time

from ..topology import DIRECTOR, SERVER
from ..waiting import NotInTime
from .directors import CHECK_INTERVAL_S, CHECK_TIMEOUT_S, FALL, PORT, STEADY, Watcher
from .load import Load
from .streams import DATABASE_PORT, EACH, PATIENCE_S, Streams
from .summary import Check, Trial

# Killing the master may cost this long without a completed request.
TAKEOVER_LIMIT_MS = 600
# A dead server may get new requests this long: until the last check that still counts has timed out.
DEAD_SERVER_LIMIT_S = CHECK_INTERVAL_S * FALL + CHECK_TIMEOUT_S + 1.0
COUNTERS_LAG_S = 2.1  # the kernel's own IPVS adds up its counters every two seconds
PRIORITIES = (150, 100)
# After each event. All requests of that time end, and the kernel's own IPVS tells the backup of new connections.
SETTLE_S = Load.TIMEOUT_S + 1.0
RESTART_PAUSE_S = 1.0  # after a crash, as RestartSec in lvsd.service; the peers get the same
# Requests a second. The machine is emulated, so the story first tries what it can bear.
WANTED_RATE = 500
TRIAL_S = 3.0
# Our IPVS module has this sysctl: a connection that its server refuses or does not answer goes to another server.
SECOND_CHANCE = "/proc/sys/net/ipv4/vs/conn_retry"


class Story:
    """The same events for every kind of director. d1 is master before and after each, except after its loss of power."""

    def __init__(self, cluster, kind, forward: str, display):
        self.cluster = cluster
        self.display = display
        self.directors = {node.name: kind(cluster, node, priority, forward)
                          for node, priority in zip(cluster.with_role(DIRECTOR), PRIORITIES)}
        self.master = self.directors["d1"]
        self.servers = [node.name for node in cluster.with_role(SERVER)]
        self.watcher = Watcher(list(self.directors.values()))
        self.load: Load | None = None
        self.streams: Streams | None = None
        self.trials: list[Trial] = []

    def tell(self, rate: int = 0) -> None:
        """`rate`: requests a second; 0 finds one. Raises NotInTime when the story cannot go on."""
        master = self.master
        self._begin(rate)
        self._trial("a web server is killed", lambda: self._lose_server("s2", self._kill_web, self._start_web))
        self._trial("a web server loses power", lambda: self._lose_server("s3", self._cut_power, self._restore_power))
        self._trial("the master loses power", lambda: self._cut_power("d1"), master="d2")
        self._trial("it returns and preempts", self._reboot)
        self._trial("its configuration is reloaded", master.reload)
        self._trial("its balancer is upgraded", master.upgrade)
        self._trial("its balancer is killed", master.crash, lambda: self._go_on(RESTART_PAUSE_S), master.recover)
        self._trial("it stops for maintenance", master.leave, self._empty_ipvs, master.start)
        self.load.stop()
        self.display.end()

    def stop(self) -> None:
        self.watcher.stop()
        if self.streams:
            self.streams.stop()
        for director in self.directors.values():
            director.stop()

    # --- the chapters

    def _begin(self, rate: int) -> None:
        vip = self.cluster.topology.vip
        self._event(f"two directors with {self.master.name}, three web servers, one client asking for http://{vip}/")
        for name in self.servers:
            self._start_web(name)
        database = self.cluster[STEADY].start("redis", ["redis-server", "--protected-mode", "no", "--save", "",
                                                        "--port", DATABASE_PORT])
        self._wait(lambda: "Ready to accept" in database.output(), 30, "Redis listens")
        for director in self.directors.values():
            director.node.run(["ipvsadm", "-L"])  # loads the module
            director.node.sysctl({"net.ipv4.vs.expire_nodest_conn": 1})
            director.start()
        self._wait(lambda: self.watcher.masters() == ["d1"], 30, "d1 is master")
        self._wait(lambda: self._all_up("d1") and self._all_up("d2"), 30, "both directors see all servers up")
        self.load = Load(self.cluster["c1"], f"{vip}:{PORT}", rate or self._find_rate(f"{vip}:{PORT}"))
        start = time.time()
        self._wait(lambda: all(self.load.ok_since(start, name) > 0 for name in self.servers), 30,
                   "every server answers requests")
        self._event(f"d1 is master; {EACH} downloads and {EACH} Redis sessions begin, on {STEADY}")
        self.streams = Streams(self.cluster["c1"], [self.cluster[STEADY]], vip, DATABASE_PORT)
        self._go_on(SETTLE_S)

    def _find_rate(self, address: str) -> int:
        """A third of what the machine can answer, and at most WANTED_RATE: a proxy and the failures need time, too."""
        trial = Load(self.cluster["c1"], address, WANTED_RATE, under_way=8)
        self._go_on(TRIAL_S)
        trial.stop()
        answered = trial.summary["ok"] / TRIAL_S
        rate = WANTED_RATE if answered >= 0.95 * WANTED_RATE else max(10, int(answered / 30) * 10)
        self._event(f"this machine answers {answered:.0f} of {WANTED_RATE} requests a second; going on with {rate}")
        return rate

    def _trial(self, what: str, *steps, master: str = "d1") -> None:
        """New connections replace the broken ones, so each event meets the same number."""
        begun, before = self._event(what), self.streams.broken()
        for step in steps:
            step()
        self._wait(lambda since=time.time(): self.watcher.asked > since and self.watcher.masters() == [master] and
                   self._all_up(master), 30, f"{master} is master")
        self._wait(lambda since=time.time(): self.load.ok_since(since) > 0 and self.streams.are_decided(since), PATIENCE_S + 10,
                   "requests are answered again, and each long connection works or is broken")
        self.streams.replenish()
        self._go_on(SETTLE_S)
        broken = [stream for stream in self.streams.broken() if stream not in before]
        sessions = sum(bool(stream.key) for stream in broken)
        self.trials.append(Trial(what, self.load.failed_between(begun, time.time()), len(broken) - sessions, sessions,
                                 self.load.longest_gap_ms(begun, time.time())))
        self._event(f"  {master} is master; {self.trials[-1].requests} requests failed, {len(broken)} long connections broke")

    def _lose_server(self, name: str, end, begin) -> None:
        died = time.time()
        end(name)
        self._wait(lambda: self.watcher.views["d1"].servers.get(name) == "down", 15, f"d1 sees that {name} is down")
        self._event(f"  d1 sees that {name} is down, {time.time() - died:.1f} s later")
        self._while_dead(name, died, end == self._cut_power)
        revived = time.time()
        begin(name)
        self._wait(lambda: self.load.ok_since(revived, name) > 0, 15, f"{name} answers requests again")
        self._event(f"  {name} is back and answers requests again")

    def _while_dead(self, name: str, died: float, is_silent: bool) -> None:
        self._go_on(died + DEAD_SERVER_LIMIT_S + SETTLE_S - time.time())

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
        self.master.start()

    def _all_up(self, director: str) -> bool:
        states = self.watcher.views[director].servers
        return all(states.get(name) == "up" for name in self.servers)

    def _event(self, text: str) -> float:
        at = time.time()
        self.display.event(text)
        return at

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


class CheckedStory(Story):
    """The story of lvsd, with its promises."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.checks: list[Check] = []

    def tell(self, rate: int = 0) -> None:
        super().tell(rate)
        of_master = self.trials[2:]
        gap, between = of_master[0].pause_ms, 1000 / self.load.rate  # two requests
        self._check(f"losing the master costs at most {TAKEOVER_LIMIT_MS} ms", f"{gap:.0f} ms", gap <= TAKEOVER_LIMIT_MS + between)
        broken = self.streams.broken()
        self._check("no download and no session breaks", "; ".join([f"{len(broken)} broke", *{one.broken for one in broken}]),
                    not broken)
        failed = sum(trial.requests for trial in of_master[2:5])
        self._check("no request fails when lvsd is reloaded, upgraded or killed", f"{failed} failed", failed == 0)
        # The kernel's own module tells the backup of a connection too late for a short request.
        if self._has_our_module():
            failed = sum(trial.requests for trial in of_master)
            self._check("no request fails whatever happens to the master", f"{failed} failed", failed == 0)

    def _while_dead(self, name: str, died: float, is_silent: bool) -> None:
        settled = died + DEAD_SERVER_LIMIT_S
        self._go_on(settled - time.time())
        weight = self._column(name, 3)
        self._go_on(COUNTERS_LAG_S)
        before = self._column(name, 2, "--stats")
        super()._while_dead(name, died, is_silent)
        new = self._column(name, 2, "--stats") - before
        failed = self.load.failed_between(settled + Load.TIMEOUT_S, time.time())
        self._check(f"{name} gets no new request {DEAD_SERVER_LIMIT_S:g} s after its death",
                    f"weight {weight}, {new} new connections, {failed} failed requests", weight == new == failed == 0)
        # With DR, a server's refusal goes straight to the client.
        if self._has_our_module() and (is_silent or self.master.forward != "dr"):
            others = sum(failure.at >= died and not failure.accepted for failure in self.load.failures)
            self._check(f"no request fails but those that {name} had accepted", f"{others} others", others == 0)

    def _has_our_module(self) -> bool:
        return self.cluster["d1"].in_namespace(lambda: os.path.exists(SECOND_CHANCE))

    def _column(self, server: str, number: int, *options: str) -> int:
        """A number in the server's line of ipvsadm on d1; 0 without such a line."""
        table = self.cluster["d1"].run(["ipvsadm", "-Ln", "--exact", *options]).stdout
        address = f"{self.cluster[server].address()}:{PORT}"
        return sum(int(line.split()[number]) for line in table.splitlines() if f"-> {address} " in line)

    def _check(self, what: str, measured: str, good: bool) -> None:
        self.checks.append(Check(what, measured, good))
        self._event(f"  {'ok' if good else 'FAILED'}: {what}: {measured}")

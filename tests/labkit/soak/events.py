# SPDX-License-Identifier: GPL-2.0-or-later
"""The changes and the faults. A dead server, a drain and packet loss last through other events. After any other, the directors recover first."""

import collections
import os
import random
import signal
import time

from ..machine.units import shell
from ..say import say
from ..waiting import wait_for
from ..split_brain import both_ways, cut
from .site import PATIENCE_S, TTL_S, Director, Site
from .traffic import Traffic
from .verdict import DATABASE, Loss

PAUSE_S = 2  # after each event, so that clients meet its result
OUTAGE_S = (1, 1.5 * TTL_S)  # a cable or the power is away for so long
BURST = 40  # clients; the slow server takes a quarter of them before their time in the queue is over


class Events:
    """An event is a method that gets a random director. `counts` has the events by name, and `losses` what they destroyed."""

    def __init__(self, site: Site, traffic: Traffic, seed: int):
        self.site, self.cluster, self.traffic, self.random = site, site.cluster, traffic, random.Random(seed)
        self.counts, self.losses, self.is_lossy = collections.Counter(), [], False
        self.gentle = [
            self.apply,
            self.rollback,
            self.drain,
            self.dead_server,
            self.renewed_certificate,
            self.packet_loss,
            self.pulled_cable,
            self.cut_between_directors,
            self.cut_from_etcd,
            self.cut_from_everybody,
            self.overload,
            self.new_primary,
            self.two_primaries,
        ]
        self.all = [
            *self.gentle,
            self.restart,
            self.upgrade,
            self.kill,
            self.power_cut,
            self.restored_snapshot,
        ]  # these replace processes
        self.may_move = (self.pulled_cable, self.cut_from_everybody, self.power_cut, self.restored_snapshot, self.kill)
        self.failovers = 0

    def happen(self, event, director: Director | None = None) -> None:
        master = self.site.master()
        self.counts[event.__name__.replace("_", " ")] += 1
        event(director or self.random.choice([master, *self.site.directors]))
        time.sleep(PAUSE_S)
        self.site.wait_until_well()
        for loss in self.losses:
            loss.noticed = min(loss.noticed, time.monotonic())
        if self.site.master() is not master:
            self.failovers += 1
            self._say(f"  {self.site.master().node.name} is master now")
            assert event in self.may_move, "the address has moved without a reason"

    def shuffled(self, events: list):
        """Yields them without end. Each comes once before any comes again, so a short run has them all."""
        while True:
            yield from self.random.sample(events, len(events))

    def end_faults(self) -> None:
        for event, lasts in (
            (self.dead_server, self.site.dead),
            (self.drain, self.site.drained),
            (self.packet_loss, self.is_lossy),
        ):
            if lasts:
                self.happen(event)

    def _say(self, text: str) -> None:
        say(f"{time.monotonic():7.1f} {text}")

    def _destroy(self, server: str, act) -> None:
        self.losses.append(Loss(server, time.monotonic()))
        act()
        self.losses[-1].complete = time.monotonic()

    def _hit(self, director: Director, act) -> None:
        """Only the master's proxy has connections."""
        self._destroy("", act) if director is self.site.master() else act()

    # ---- changes ----

    def apply(self, director: Director) -> None:
        scheduler, weights = self.random.choice(["rr", "wrr", "wlc"]), self.random.sample(range(1, 5), 3)
        self._say(f"apply on {director.node.name}: {scheduler} with weights {weights}")
        director.file.write_text(self.site.configuration(scheduler, weights))
        director.lvsctl("apply")

    def rollback(self, director: Director) -> None:
        self._say(f"rollback on {director.node.name}")
        director.lvsctl("rollback")

    def drain(self, director: Director) -> None:
        verb, server = (
            ("undrain", self.site.drained)
            if self.site.drained
            else ("drain", self.random.choice(self.site.servers).name)
        )
        self._say(f"{verb} {server} on {director.node.name}")
        may_fail = verb == "undrain" and server == self.site.dead  # the drain ends all the same
        for link in (0, 1):
            director.lvsctl(
                f"{verb} {self.cluster[server].address(link=link)}" + (" --timeout 1s || true" if may_fail else "")
            )
        self.site.drained = "" if self.site.drained else server

    def renewed_certificate(self, director: Director) -> None:
        self._say(f"a new certificate on {director.node.name}")
        self.site.renew_certificate(director)
        wait_for(
            lambda: self.traffic.served_certificate() == self.site.serial,
            PATIENCE_S,
            "clients get the new certificate",
            1,
        )

    def restart(self, director: Director) -> None:
        self._say(f"restart of {director.node.name}")
        director.systemctl("restart")

    def upgrade(self, _director: Director) -> None:
        """New files of the same version. The directors share them, so both restart, the backup first."""
        self._say("upgrade")
        shell(
            "for file in /usr/sbin/lvsd /usr/libexec/lvsd/lvsd-*; do cp -p $file $file.new && mv $file.new $file; done"
        )
        for director in sorted(self.site.directors, key=lambda each, master=self.site.master(): each is master):
            self.restart(director)
            self.site.wait_until_well()

    def new_primary(self, _director: Director) -> None:
        self._say("Redis swaps its roles")
        self._destroy(DATABASE, self.site.database.swap_roles)

    # ---- faults ----

    def kill(self, director: Director) -> None:
        processes = director.processes()
        pid = self.random.choice([next(iter(processes)), self.random.choice(list(processes))])
        self._say(f"SIGKILL for {processes[pid]} of {director.node.name}")

        def act() -> None:
            os.kill(pid, signal.SIGKILL)
            wait_for(lambda: not os.path.exists(f"/proc/{pid}/fd/0"), PATIENCE_S, "the process has ended")

        self._hit(director, act) if processes[pid] == "lvsd-proxy" else act()
        wait_for(
            lambda: any(
                name == processes[pid] and other not in processes for other, name in director.processes().items()
            ),
            PATIENCE_S,
            "the process is replaced",
            0.5,
        )

    def power_cut(self, director: Director, meanwhile=lambda: None) -> None:
        self._say(f"{director.node.name} loses power")
        self._hit(director, lambda: self.cluster.isolate(director.node.name))
        director.lose_power()
        meanwhile()
        time.sleep(self.random.uniform(*OUTAGE_S))
        self.cluster.rebuild(director.node.name)
        self.site.trace.add(director.node)
        self._set_loss()
        director.systemctl("start")

    def restored_snapshot(self, director: Director) -> None:
        self._say(f"{director.node.name} returns to its snapshot")
        newest = director.file.read_text()
        self.power_cut(director, director.restore_snapshot)
        wait_for(
            lambda: all(each.file.read_text() == newest for each in self.site.directors),
            PATIENCE_S,
            "both have the newest file",
            1,
        )
        serial = wait_for(self.traffic.served_certificate, PATIENCE_S, "a director serves", 1)
        assert serial == self.site.serial, "clients get an old certificate"
        self.site.install_certificate(director)  # its file may have been the only one, and then an alert asks for it

    def cut_between_directors(self, _director: Director) -> None:
        """On both networks, in one direction or in both."""
        ways = self.random.sample(both_ways("d1", "d2"), self.random.randint(1, 2))
        self._say("cut: " + ", ".join(f"{source} to {target}" for source, target in ways))
        for link in (0, 1):
            cut(self.cluster, *ways, link=link)
        time.sleep(self.random.uniform(*OUTAGE_S))
        for link in (0, 1):
            cut(self.cluster, link=link)

    def cut_from_etcd(self, director: Director) -> None:
        self._say(f"{director.node.name} is cut from etcd")
        rule = f"ip saddr {director.node.address()} tcp dport 2379 drop"
        self.site.third.run(["nft", f"table ip cut {{ chain in {{ type filter hook input priority 0; {rule}; }}; }}"])
        time.sleep(self.random.uniform(*OUTAGE_S))
        self.site.third.run(["nft", "delete table ip cut"])

    def cut_from_everybody(self, director: Director) -> None:
        """For longer than the lease, so the cut director must give its addresses up by itself."""
        self._say(f"{director.node.name} is cut from everybody")
        self._hit(director, lambda: self.cluster.isolate(director.node.name))
        time.sleep(max(OUTAGE_S))
        self.cluster.plug(director.node.name)

    def two_primaries(self, _director: Director) -> None:
        self._say("the replica of Redis takes writes, too")
        self.site.database.promote_replica()
        time.sleep(self.random.uniform(*OUTAGE_S))
        self.site.database.replicate()

    def overload(self, _director: Director) -> None:
        statuses = self.traffic.burst(BURST)
        self._say(f"overload: {dict(statuses)}")
        assert set(statuses) == {"200", "503"}, "in an overload some are served, and all others are told"
        assert self.traffic.burst(1) == {"200": 1}, "the overload outlasts its cause"

    def pulled_cable(self, director: Director) -> None:
        link = self.random.randrange(2)
        self._say(f"the cable of eth{link} of {director.node.name} is pulled")
        is_master = director is self.site.master()
        self._hit(director, lambda: self.cluster.unplug(director.node.name, link))
        if is_master:  # it accepts connections until it has given the address up
            wait_for(lambda: not director.has(self.site.vip), PATIENCE_S, "the master gives the address up", 0.1)
            self.losses[-1].complete = time.monotonic()
        time.sleep(self.random.uniform(*OUTAGE_S))
        self.cluster.plug(director.node.name)

    def dead_server(self, _director: Director) -> None:
        """s1 never dies, so its sessions last through the whole run."""
        if name := self.site.dead:
            self._say(f"{name} returns")
            self.cluster.plug(name)
            self.site.start_server(self.cluster[name])
            self.site.dead = ""
            return
        server, is_silent = self.random.choice(self.site.servers[1:]), self.random.random() < 0.5
        self._say(f"{server.name} {'loses power' if is_silent else 'is killed'}")
        self._destroy(server.name, (lambda: self.cluster.isolate(server.name)) if is_silent else server.kill_all)
        server.kill_all()
        self.site.dead = server.name

    def packet_loss(self, _director: Director) -> None:
        self.is_lossy = not self.is_lossy
        self._say(f"1 % packet loss {'begins' if self.is_lossy else 'ends'}")
        self._set_loss()

    def _set_loss(self) -> None:
        self.cluster.set_loss(1 if self.is_lossy else 0)

# SPDX-License-Identifier: GPL-2.0-or-later
"""python3 -m labkit.soak SECONDS SEED FOLDER, in a machine with systemd and our module. The journal goes to FOLDER."""

import collections
import contextlib
import json
import re
import sys
import time
from pathlib import Path

from ..cluster import Cluster
from ..director import memory_by_program
from ..machine.units import install, shell
from ..say import say
from ..waiting import NotInTime, wait_for
from .events import Events
from .site import PATIENCE_S, Site, network
from .traffic import Traffic
from .verdict import REFUSED_BY_DR, UNEXCUSED, excuse, lost_and_doubled

GENTLE_SHARE = 0.25  # In this last part no process is replaced, because a new one would hide the leaks of the old one.
GROWTH = 1.2  # memory may grow so much: lvsd fills its ring of events, and allocators keep what they once needed
ALLOWED = {UNEXCUSED: 0, REFUSED_BY_DR: 2}  # a SYN can come between the death of a server and its ejection
MEMORY_OF = "KB of "  # these rows only explain the sum
LINK_DESCRIPTORS = "descriptors of lvsd-link"
MORE_LINKS = 3  # both directors may dial on both networks at once, so they have one to four connections


def row(what: str, found, met="-") -> dict:
    return {"what": what, "found": found, "met": met}


def resources(site: Site) -> dict[str, int]:
    """The sums of both directors."""
    pids = [Path(f"/proc/{pid}") for director in site.directors for pid in director.node.pids()]
    memory = memory_by_program(director.node for director in site.directors)
    descriptors = collections.Counter()
    for pid in pids:
        descriptors[f"descriptors of {(pid / 'comm').read_text().strip()}"] += len(list((pid / "fd").iterdir()))
    return {
        "processes": len(pids),
        **dict(sorted(descriptors.items())),
        "memory in KB": memory.total(),
        **{MEMORY_OF + name: size for name, size in sorted(memory.items())},
    }


def resources_at_rest(site: Site) -> dict[str, int]:
    """The least values of a time in which the proxies have closed their connections. Checks come and go.

    A former master hears no more of its clients, so it keeps their connections until they time out.
    """
    wait_for(
        lambda: not any("lvsd-proxy" in director.node.run(["ss", "-Htnp"]).stdout for director in site.directors),
        PATIENCE_S,
        "the proxies have no connection",
        1,
    )
    samples = [time.sleep(0.3) or resources(site) for _ in range(10)]
    return {name: min(sample[name] for sample in samples) for name in samples[0]}


def is_as_before(name: str, before: int, after: int) -> bool | str:
    if name.startswith(MEMORY_OF):
        return "-"
    if name == LINK_DESCRIPTORS:
        return after <= before + 2 * MORE_LINKS
    return after <= before * (GROWTH if "memory" in name else 1)


def soak(site: Site, traffic: Traffic, events: Events, seconds: float) -> list[dict]:
    for director in site.directors:
        director.take_snapshot()
    site.wait_until_well()
    traffic.start()
    for event in (
        events.apply,
        events.apply,
        events.rollback,
        events.renewed_certificate,
    ):  # a rollback needs a history
        events.happen(event)
    events.happen(events.pulled_cable, site.master())  # a director opens some sockets when it first becomes master
    traffic.stop()
    before = resources_at_rest(site)
    traffic.start()
    begun, reported = time.monotonic(), 0
    any_event, gentle_event = events.shuffled(events.all), events.shuffled(events.gentle)
    while (share := (time.monotonic() - begun) / seconds) < 1:
        events.happen(next(any_event if share < 1 - GENTLE_SHARE else gentle_event))
        for failure in traffic.failures[reported:]:
            say(f"{failure.failed:7.1f}   {excuse(failure, events.losses)}: {failure}")
            reported += 1
            if excuse(failure, events.losses) == UNEXCUSED:
                site.log_connections()
        say(f"        {share:.0%}, {traffic.answered.total():,} responses")
    events.end_faults()
    traffic.stop()
    return [
        row(f"{name}, before and after", f"{before[name]:,} and {after:,}", is_as_before(name, before[name], after))
        for name, after in resources_at_rest(site).items()
    ]


def traffic_rows(traffic: Traffic, events: Events) -> list[dict]:
    rows = [row(f"responses: {kind}", count, count > 0) for kind, count in sorted(traffic.answered.items())]
    rows += [
        row("slowest response in s", round(traffic.slowest_s, 1)),
        row("IPVS sessions", traffic.sessions),
        row("oldest session in s", round(traffic.oldest_session_s)),
    ]
    for title, is_session in (("sessions broken", True), ("requests failed", False)):
        excuses = collections.Counter({UNEXCUSED: 0})
        excuses.update(
            excuse(failure, events.losses) for failure in traffic.failures if bool(failure.server) == is_session
        )
        rows += [
            row(f"{title} {why}", count, count <= ALLOWED[why] if why in ALLOWED else "-")
            for why, count in sorted(excuses.items())
        ]
    return rows


def promise_rows(site: Site, traffic: Traffic) -> list[dict]:
    rows = []
    for kind, stored in site.stored_writes().items():
        lost, doubled = lost_and_doubled(traffic.acknowledged[kind], stored)
        rows += [row(f"writes lost: {kind}", lost, not lost), row(f"writes doubled: {kind}", doubled, not doubled)]
    periods = [
        period for address in (site.vip, site.cluster.topology.gateway) for period in site.trace.periods(address)
    ]
    overlaps = sum(len(period.holders) > 1 for period in periods)
    saw_both = {name for period in periods for name in period.holders} == {"d1", "d2"}
    return [*rows, row("times with two masters", overlaps, saw_both and not overlaps)]


def complaints() -> list[dict]:
    """The module checks at its removal that it has freed everything. The emulator causes the kernel's remark on slow timers."""
    with contextlib.suppress(NotInTime):  # a namespace uses the module until its last socket has timed out
        wait_for(
            lambda: shell("modprobe -r $(ls /sys/module | grep ^ip_vs_) ip_vs") == "",
            PATIENCE_S,
            "the module is unloaded",
            2,
        )
    is_unloaded = not Path("/sys/module/ip_vs").exists()
    kernel = [
        line
        for line in shell("dmesg --level emerg,alert,crit,err,warn").splitlines()
        if "hrtimer: interrupt took" not in line
    ]
    crashes = re.findall(
        r"(?m)^.*(?:code=dumped|status=\d+/(?:ABRT|SEGV|BUS|SYS)|Watchdog timeout|signal (?!9\b)\d+).*$",
        shell("journalctl --no-pager -u 'lvsd-d*'"),
    )
    for line in kernel + crashes:
        say(line)
    return [
        row("the module unloads", "yes" if is_unloaded else "no", is_unloaded),
        row("complaints of the kernel", len(kernel), not kernel),
        row("crashes", len(crashes), not crashes),
    ]


def main(seconds: float, seed: int, folder: Path) -> None:
    install()
    shell("dmesg --clear")
    with Cluster(network()) as cluster:
        site = Site(cluster)
        site.start()
        traffic = Traffic(cluster["c1"], site.vip, site.authority)
        events = Events(site, traffic, seed)
        try:
            rows = soak(site, traffic, events, seconds)
        except AssertionError as error:
            say(str(error))
            rows = [row("ended early", "timeout" if isinstance(error, NotInTime) else "error", False)]
        finally:
            traffic.stop()
            shell(f"systemctl stop 'lvsd-d*'; journalctl --no-pager -o short-monotonic > {folder}/soak-journal.log")
        rows = promise_rows(site, traffic) + rows
        site.trace.close()
    rows = [
        row("seconds", round(seconds)),
        row("seed", seed),
        *(row(f"events: {name}", count) for name, count in sorted(events.counts.items())),
        row("failovers", events.failovers),
        *traffic_rows(traffic, events),
        *rows,
        *complaints(),
    ]
    print(json.dumps(rows))


main(float(sys.argv[1]), int(sys.argv[2]), Path(sys.argv[3]))

# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench availability`: the seconds without service under 264 lasting faults and maintenance jobs.

lvsd, lvsd with a witness, and keepalived with HAProxy get the same faults with default adverts, in many sites at once. Each of
33 kinds comes 8 times, at a random moment, and lasts 15 to 25 s. The count goes on until the preferred director serves again.
The first mix has 25 kinds, mostly of directors and networks. The second has 8, of web servers and Redis. Each mix has its own sum
and its own goal for that sum. All other targets hold for both.

A client makes a new connection with one request every 0.1 s. Each that has no answer within 1 s counts as 0.1 s without service.
Another client has one busy session, from before the fault to the end. Holders are counted as in the benchmark `split-brain`.
Beside that, the disk of etcd's leader stalls 100 times for 7.5 to 12.5 s. That needs loop devices.

LVSD_BENCH_ROUNDS is the number of faults of each kind, and LVSD_BENCH_STALLS that of the stalls. LVSD_BENCH_ONLY=REGEX chooses
kinds, and LVSD_BENCH_SEED other times. LVSD_BENCH_SITES is the number of sites of each program: with fewer than 10 the run takes
longer, and loads the processors less. build/test-logs/availability has the holders and the logs of each fault.
"""

import contextlib
import json
import math
import os
import queue
import random
import re
import shutil
import statistics
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path

from bench._availability_faults import ISOLATED, KINDS, LONE_MASTER, PAUSE, SERVER_KINDS, stalled_leader
from bench._availability_services import WEB
from bench._availability_site import PEER, PLAIN, PROGRAMS, WITNESS, Site
from labkit import packages, priority
from labkit.paths import BUILD
from labkit.routers import VIP
from labkit.say import LabError
from labkit.waiting import NotInTime, wait_for

HELP = "seconds without service under lasting faults: lvsd with and without a witness, and keepalived with HAProxy"
RATE = 10  # new connections a second
STALL = "the disk of etcd's leader stalls"
LOGS = BUILD / "test-logs/availability"

# For each kind, the service and the function that causes the fault.
RECIPES = {kind: (WEB, cause) for kind, cause in KINDS.items()} | SERVER_KINDS | {STALL: (WEB, stalled_leader)}


@dataclass(frozen=True)
class Mix:
    name: str
    kinds: list[str]
    goal: float  # the most seconds without service, as a share of the peer's


@dataclass(frozen=True)
class Fault:
    number: int
    kind: str
    delay: float  # from the first service until the fault
    seconds: float


@dataclass(frozen=True)
class Outcome:
    program: str
    kind: str
    unserved: float  # seconds
    is_session_lost: bool
    two_holders: float  # seconds


@dataclass(frozen=True)
class Series:
    """The faults of one program, which its sites share among them."""

    program: str
    members: int  # the size of etcd
    faults: list[Fault]
    sites: int


def draw(kinds: list[str], chance: random.Random) -> list[Fault]:
    shuffled = chance.sample(kinds, len(kinds))
    return [Fault(n, kind, chance.uniform(4, 6), chance.uniform(15, 25)) for n, kind in enumerate(shuffled)]


@contextlib.contextmanager
def busy(session):
    """Meanwhile the session sends two bytes a second, so it meets every reset."""
    is_over = threading.Event()

    def send() -> None:
        with contextlib.suppress(OSError):
            while not is_over.wait(0.5):
                session.sendall(b"x")

    sender = threading.Thread(target=send, daemon=True)
    sender.start()
    yield
    is_over.set()
    sender.join()


def wait_until_settled(site: Site) -> None:
    """Waits until d1 has been the only holder for 6 s, and serves. If that never comes, the clients count what it costs."""
    repaired = time.monotonic()
    with contextlib.suppress(NotInTime):
        wait_for(lambda: site.trace.periods(VIP, repaired)[-1].seconds > 6 and site.serves("d1"), 40, "d1 serves", 0.5)


def measure(site: Site, program: str, fault: Fault) -> Outcome:
    service, cause = RECIPES[fault.kind]
    site.reset(service)
    time.sleep(fault.delay)

    session = site.connect(timeout=5)
    clients = site.start_clients(RATE)
    begun = time.monotonic()
    with busy(session):
        time.sleep(0.5)
        cause(site, fault.seconds)
        wait_until_settled(site)
    clients.stop()

    periods = site.trace.periods(VIP, begun)
    outcome = Outcome(
        program,
        fault.kind,
        unserved=json.loads(clients.output().splitlines()[-1])["failed"] / RATE,
        is_session_lost=not site.is_answered(session),
        two_holders=sum(each.seconds for each in periods if len(each.holders) == 2),
    )

    holders = [f"{each.start - begun:6.2f} s: {sorted(each.holders)}" for each in periods]
    logs = [f"--- {log}\n{log.read_text(errors='replace')}" for log in sorted(site.cluster.directory.glob("d?/*.log"))]
    name = re.sub(r"\W+", "-", f"{fault.kind} {fault.number} {program}")
    (LOGS / f"{name}.log").write_text("\n".join([str(fault), str(outcome), *holders, *logs, clients.output()]))
    clients.log.unlink()
    return outcome


def measure_at_free_site(free: queue.SimpleQueue, program: str, fault: Fault) -> Outcome:
    site = free.get()
    try:
        return measure(site, program, fault)
    except AssertionError as error:
        raise LabError(f"{program}, {fault.kind}: {error}\n{site.cluster.logs()}") from None
    finally:
        free.put(site)


class Load:
    """The share of this machine's processor time that was used since the object was made."""

    def __init__(self):
        self._idle, self._all = self._read()

    @staticmethod
    def _read() -> tuple[int, int]:
        ticks = list(map(int, Path("/proc/stat").read_text().split()[1:9]))
        return ticks[3] + ticks[4], sum(ticks)

    def percent(self) -> int:
        idle, total = self._read()
        return round(100 - 100 * (idle - self._idle) / (total - self._all))


def measure_all(ctx, all_series: list[Series], load: Load) -> list[Outcome]:
    with priority.preferred_session(), contextlib.ExitStack() as stack:
        # A new namespace holds the kernel's lock for the network, so all are made before the first fault.
        ctx.say("making the sites")
        free = [queue.SimpleQueue() for _ in all_series]
        for series, sites in zip(all_series, free):
            for _ in range(min(series.sites, math.ceil(len(series.faults) / 2))):
                sites.put(Site(series.program, series.members, stack))

        jobs = []
        for series, sites in zip(all_series, free):
            # The sites begin at different times, because starting all programs at once would starve them.
            pool = ThreadPoolExecutor(max(1, sites.qsize()), initializer=lambda: time.sleep(random.uniform(0, 15)))
            stack.callback(pool.shutdown, cancel_futures=True)
            jobs += [pool.submit(measure_at_free_site, sites, series.program, fault) for fault in series.faults]

        outcomes = []
        for job in as_completed(jobs):
            outcomes.append(job.result())
            if len(outcomes) % 25 == 0 or len(outcomes) == len(jobs):
                ctx.say(f"{len(outcomes)} of {len(jobs)} faults are done; the load is {load.percent()} %")
        return outcomes


def of(outcomes: list[Outcome], program: str, *kinds: str) -> list[Outcome]:
    return [each for each in outcomes if each.program == program and each.kind in kinds]


def kind_row(outcomes: list[Outcome], title: str, *kinds: str) -> dict:
    """The seconds and the sessions are sums over the faults."""
    found = {key: of(outcomes, program, *kinds) for key, program in zip(("lvsd", "witness", "peer"), PROGRAMS)}
    return {
        "kind": title,
        "faults": len(found["peer"]),
        **{f"{key}_unserved_s": round(sum(each.unserved for each in found[key]), 1) for key in found},
        **{f"{key}_sessions": sum(each.is_session_lost for each in found[key]) for key in found},
        **{f"{key}_two_s": round(sum(each.two_holders for each in found[key]), 3) for key in found},
    }


def target_rows(outcomes: list[Outcome], mixes: list[Mix], load: int) -> list[dict]:
    def row(target: str, found, goal: str, is_met: bool) -> dict:
        return {"target": target, "found": found, "goal": goal, "met": is_met}

    def mean(program: str, *kinds: str) -> float:
        return statistics.mean(each.unserved for each in of(outcomes, program, *kinds))

    rows = []
    for program in (PLAIN, WITNESS):
        for mix in mixes:
            ours, theirs = mean(program, *mix.kinds), mean(PEER, *mix.kinds)
            ratio = round(ours / theirs, 2) if theirs else "-"
            title = f"{program}: seconds without service in {mix.name}, to the peer's"
            rows.append(row(title, ratio, f"at most {mix.goal}", ours <= theirs * mix.goal))

        worse = [kind for mix in mixes for kind in mix.kinds if mean(program, kind) > mean(PEER, kind) + 2]
        goal = "none, but for a master that reaches neither backup nor witness"
        title = f"{program}: kinds with a mean over 2 s worse"
        rows.append(row(title, "; ".join(worse) or "none", goal, set(worse) <= {ISOLATED}))

    stalls = of(outcomes, WITNESS, STALL)
    counts = {f"{WITNESS}: stalls of etcd's disk with two holders": [each.two_holders for each in stalls]}
    for program, kind in ((PLAIN, PAUSE), (WITNESS, PAUSE), (WITNESS, LONE_MASTER)):
        counts[f"{program}: sessions lost if {kind}"] = [each.is_session_lost for each in of(outcomes, program, kind)]
    for title, values in counts.items():
        if values:
            rows.append(row(title, f"{sum(map(bool, values))} of {len(values)}", "0", not any(values)))

    rows.append(row("the load of the processors; a starved run is void", f"{load} %", "at most 80 %", load <= 80))
    return rows


def version_rows() -> list[dict]:
    def version(program: str) -> str:
        done = subprocess.run([program, "--version" if program == "etcd" else "-v"], text=True, capture_output=True)
        return re.search(r"\d+\.\d+\.\d+", done.stdout + done.stderr)[0]

    return [{"program": name, "version": version(name)} for name in ("keepalived", "haproxy", "etcd", "redis-server")]


def chosen(kinds) -> list[str]:
    return [kind for kind in kinds if re.search(os.environ.get("LVSD_BENCH_ONLY", ""), kind)]


def run(ctx) -> list[dict]:
    packages.ensure("demo")  # Redis

    # No balancer can serve while the servers are away, so the second mix only asks for no more than the peer's seconds.
    first, second = Mix("the first mix", chosen(KINDS), goal=0.5), Mix("the second mix", chosen(SERVER_KINDS), goal=1)
    mixes = [mix for mix in (first, second) if mix.kinds]
    if not mixes:
        raise LabError("LVSD_BENCH_ONLY matches no kind of fault")

    # The second mix is drawn last, so that it changes no time of another fault.
    chance = random.Random(os.environ.get("LVSD_BENCH_SEED", "1"))
    rounds = int(os.environ.get("LVSD_BENCH_ROUNDS", "8"))
    faults = draw(first.kinds * rounds, chance)
    stalls = draw([STALL] * int(os.environ.get("LVSD_BENCH_STALLS", "100")), chance)
    faults += draw(second.kinds * rounds, chance)

    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    sites = int(os.environ.get("LVSD_BENCH_SITES", "10"))
    all_series = [
        Series(PLAIN, members=0, faults=faults, sites=sites),
        Series(WITNESS, members=1, faults=faults, sites=sites),
        Series(PEER, members=0, faults=faults, sites=sites),
        Series(WITNESS, members=3, faults=stalls, sites=max(1, sites // 2)),
    ]
    load = Load()
    outcomes = measure_all(ctx, all_series, load)

    rows = []
    for mix in mixes:
        rows += [kind_row(outcomes, kind, kind) for kind in mix.kinds]
        rows.append(kind_row(outcomes, f"all of {mix.name}", *mix.kinds))
    return [*rows, *target_rows(outcomes, mixes, load.percent()), *version_rows()]

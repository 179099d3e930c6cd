# SPDX-License-Identifier: GPL-2.0-or-later
"""Many routes, tiers and drains within a route, the number of workers, and a log that blocks."""

import os
import pty
import re
import select
import tty

import pytest
from labkit.director import Director
from labkit.waiting import wait_for
from netns.proxy.test_proxy import S1, S2, VIP, cluster, curl, get, service  # noqa: F401
from netns.proxy.test_proxy_settings import lvsctl, start

FIXTURES = [cluster]

ONE, TWO = f'"{S1}:80"', f'"{S2}:80"'


def test_a_route_uses_its_backup_while_another_route_has_a_server(cluster):
    backup = f"{{ address = {TWO}, tier = 1 }}"
    director = start(
        cluster, service([f'{{ host = "a", servers = ["{S1}:82", {backup}] }}', f"{{ servers = [{ONE}, {backup}] }}"])
    )
    lvsctl(director, "drain", "--now", f"site/{S1}:82")
    wait_for(lambda: get(cluster, "a").startswith("s2 "), 30, "the backup serves its route")
    assert {get(cluster, "b")[:2] for _ in range(4)} == {"s1"}
    assert director.servers("site")[f"{S2}:80"] == "up"
    assert f"It goes to {S2}:80." in lvsctl(director, "trace", "http://a/")
    assert lvsctl(director, "trace", "http://b/").splitlines()[2:] == [
        f"It goes to {S1}:80.",
        f"  {S2}:80: standby in this pool",
        f"  {S1}:80: gets 1 of 1",
    ]


def test_a_drain_keeps_sticky_sessions_until_it_ends(cluster):
    director = start(
        cluster, service([f'{{ servers = [{ONE}, {TWO}], sticky_cookie = "to" }}'], more='drain_timeout = "4s"')
    )
    jar = cluster.folder / "jar"

    def names(*options):
        return {line[:2] for line in curl(cluster, *options, f"http://{VIP}/[1-4]").stdout.splitlines()}

    (own,) = names("-b", jar, "-c", jar)
    server, other = (f"{S1}:80", "s2") if own == "s1" else (f"{S2}:80", "s1")
    lvsctl(director, "drain", f"site/{server}", "--timeout", "10m")
    wait_for(
        lambda: "0 connections left" in lvsctl(director, "trace", "http://a/"), 30, "the drain has counted the requests"
    )
    assert (names(), names("-b", jar), director.servers("site")[server]) == ({other}, {own}, "draining")
    assert "unless the cookie to names one that is up or drains" in lvsctl(director, "trace", "http://a/")
    lvsctl(director, "drain", f"site/{server}", "--wait")
    wait_for(lambda: names("-b", jar) == {other}, 30, "the session has moved")


@pytest.mark.parametrize("count", [1000, pytest.param(20000, marks=pytest.mark.full)])
def test_many_routes(cluster, count):
    def routes(server):
        return service(
            [
                f'{{ path = "/app{i}/", servers = [{server if i == count - 1 else (ONE, TWO)[i % 2]}] }}'
                for i in range(count)
            ]
        )

    director = start(cluster, routes(ONE))
    wait_for(lambda: get(cluster, "a", f"/app{count - 1}/x").startswith("s1 "), 30, "the last route works")
    director.accept(routes(TWO))
    wait_for(lambda: get(cluster, "a", f"/app{count - 1}/x").startswith("s2 "), 30, "the last route has changed")
    assert len(director.status()["services"][0]["routes"]) == count
    assert f"It goes to {S1}:80." in lvsctl(director, "trace", f"http://a/app{count - 2}/")


def test_the_number_of_workers_follows_the_affinity_or_the_key(cluster):
    site, allowed = service([f"{{ servers = [{ONE}] }}"]), os.sched_getaffinity(0)
    os.sched_setaffinity(0, {min(allowed)})
    try:
        director = start(cluster, site)
    finally:
        os.sched_setaffinity(0, allowed)
    wait_for(lambda: get(cluster, "a").startswith("s1 "), 20, "the service works")
    (worker,) = director.children("lvsd-proxy")
    director.accept("[global]\nworkers = 3\n" + site)
    assert director.children("lvsd-proxy") == [worker]
    wait_for(lambda: "only after a restart" in director.log(), 20, "lvsd says so")
    director.restart()
    wait_for(lambda: len(director.children("lvsd-proxy")) == 3, 20, "the next lvsd has three workers")


def test_a_log_that_blocks_delays_no_client_and_counts_its_losses(cluster):
    """A terminal that nobody reads blocks each write, as a slow disk does."""
    reader, terminal = pty.openpty()
    tty.setraw(terminal)
    director = Director(cluster["d1"], service(['{ redirect = "https" }'], more='access_log = "text"'))
    cluster["d1"].start(
        "lvsd",
        [
            "sh",
            "-c",
            f"exec taskset -c {min(os.sched_getaffinity(0))} lvsd --config {director.config} "
            f"--socket {director.socket} --state-dir {director.state} 2>{os.ttyname(terminal)}",
        ],
    )
    wait_for(lambda: get(cluster, "a").startswith("301 "), 30, "the service answers")
    seen, count = bytearray(), 3000  # long lines, twice the buffer; on a busy host each request waits for the scheduler
    assert curl(cluster, f"http://{VIP}/{'long' * 1500}[1-{count}]").stdout.count("301 ") == count
    wait_for(lambda: "lines were dropped" in director.screen(), 20, "an alert counts the lines")

    def lines():
        while select.select([reader], [], [], 0.1)[0]:
            seen.extend(os.read(reader, 65536))
        return seen.count(b"/long") + sum(map(int, re.findall(rb"(\d+) lines of the access log were dropped", seen)))

    wait_for(lambda: lines() == count, 30, "each request has a line or is counted")

# SPDX-License-Identifier: GPL-2.0-or-later
"""It does not matter on which director the operator logs in."""

import json
from contextlib import closing

import pytest

from labkit.dbus_peer import DESCRIBE, Peer
from labkit.waiting import wait_for
from netns._sites import HOST, NETWORK, Site, response


@pytest.fixture
def site(make_cluster):
    made = Site(make_cluster(NETWORK))
    made.start()
    yield made
    made.stop()


def service_on(member) -> dict:
    return member.status()["services"][0]


def trend_on(member) -> list[dict]:
    member.status()  # a reader makes lvsd take a snapshot
    with closing(Peer(member.socket, timeout=25)) as lvsd:
        return json.loads(lvsd.call(*DESCRIBE[:-1], "Trend", "site"))


def test_the_backup_shows_the_outage_and_the_clients_of_the_master(site):
    for server in site.web:
        server.answer = response(500)
    wait_for(lambda: service_on(site.d2)["state"] == "failing", 90, "the backup knows of the outage", 0.5)

    lines = [each.lvsctl("doctor", check=False).stdout.splitlines()[0] for each in site.members]
    assert lines == ["Urgent: route web of site fails many requests: the servers respond with status 5xx (on d1)"] * 2
    assert lines[0].removeprefix("Urgent: ") in " ".join(site.d2.screen().split())
    assert site.d2.lvsctl("health").returncode == 0, "the backup itself works"

    shown = service_on(site.d2)
    assert shown["served_by"] == ["d1"]
    assert sum(server["responses"]["errors"] for server in shown["servers"]) >= 5

    clients = site.d2.json("clients")
    assert clients["directors"] == ["d1", "d2"]
    assert [(each["client"], each["service"]) for each in clients["heaviest"]] == [(HOST, "site")]


def test_no_service_is_up_while_every_director_is_drained(site):
    for member in (site.d2, site.d1):
        member.lvsctl("drain", "--director", "--force")

    for member in site.members:
        wait_for(lambda: service_on(member)["state"] == "failing", 30, f"{member.node.name} calls it failing", 0.2)
        assert service_on(member)["reason"].endswith("but no director has its address")


@pytest.mark.parametrize("end", ["stop", "die"])
def test_no_service_is_up_beside_a_drained_director_when_the_master_ends(site, end):
    site.d2.lvsctl("drain", "--director")
    getattr(site.d1, end)()

    wait_for(lambda: service_on(site.d2)["state"] == "failing", 30, "the drained director calls it failing", 0.2)
    assert "has no master" in site.d2.lvsctl("doctor", check=False).stdout.splitlines()[0]


def test_a_dead_backup_stays_urgent_through_a_restart_of_the_master(site):
    site.d2.die()
    site.d1.restart()

    def first_line() -> str:
        return site.d1.lvsctl("doctor", check=False).stdout.splitlines()[0]

    expected = "Urgent: director d2 is gone, so it would not take over: it is silent"
    wait_for(lambda: first_line() == expected, 30, "d1 misses its member", 0.2)


def test_the_graph_goes_on_through_a_failover_and_the_dead_director_is_old(site):
    [before, *_] = wait_for(lambda: [each for each in trend_on(site.d2) if each["requests"]], 60, "a first point", 0.5)
    assert before["p50_us"] > 0

    site.d1.die()
    wait_for(lambda: service_on(site.d2)["served_by"] == ["d2"], 60, "the failover", 0.2)
    failover = site.d2.status()["taken_us"]

    def has_later_requests() -> bool:
        return any(each["requests"] and each["from_us"] > failover for each in trend_on(site.d2))

    wait_for(has_later_requests, 60, "the graph has the requests of the new master", 0.5)
    assert next(each for each in trend_on(site.d2) if each["from_us"] == before["from_us"])["requests"]

    reports = site.d2.status()["cluster"]["reports"]
    assert [(each["director"], each["old"]) for each in reports] == [("d1", True), ("d2", False)]
    assert "ago: 1 of 1 services and 3 of 3 servers are up; no alert" in site.d2.screen()

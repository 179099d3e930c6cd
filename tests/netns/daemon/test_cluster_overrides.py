# SPDX-License-Identifier: GPL-2.0-or-later
"""Overrides and added servers hold on all members of a cluster."""

import signal
import time

from _members import S1, S2, S3, VIP, assert_calm, config, cut, overrides, rig, server, weights
from labkit.director import Member, wait_connected
from labkit.routers import holds, wait_master
from labkit.waiting import wait_for

FIXTURES = [rig]


def test_a_drain_holds_after_a_failover_and_wait_returns_when_it_is_done(rig):
    first, second = rig.members()
    address, client, end = rig.session()
    waiting = second.node.start("wait", ["lvsctl", "--socket", second.socket, "drain", f"web/{address}", "--wait"])
    wait_for(lambda: "1 connections on d1" in waiting.output(), 20, "it shows the master's connection")
    assert "drained:" not in waiting.output()
    client.close()
    end.close()
    wait_for(lambda: f"drained: web/{address}" in waiting.output(), 20, "it returns")
    assert [server(each, address)["state"] for each in (first, second)] == ["drained", "drained"]
    assert_calm(first, second)
    first.die()
    wait_for(lambda: holds(second.node, VIP), 20, "the failover")
    assert rig.servers_in_use() == {S1, S2} - {address}


def test_wait_claims_nothing_about_a_silent_director(rig):
    first, second = rig.members()
    address, client, end = rig.session()
    waiting = second.node.start("wait", ["lvsctl", "--socket", second.socket, "drain", f"web/{address}", "--wait"])
    wait_for(lambda: "waiting: 1 connections on d1\n" in waiting.output(), 20, "only the master's connection is left")
    assert first.process.stop(signal.SIGUSR2) == 0
    wait_for(
        lambda: "no answer from d1" in waiting.output() and "was stopped" in second.screen(),
        20,
        "d2 knows that d1 is away",
    )
    first.start()
    wait_for(lambda: waiting.output().endswith("waiting: 1 connections on d1\n"), 20, "d1 counts again")
    assert "drained:" not in waiting.output() and "0 connections" not in waiting.output()
    client.close()
    end.close()
    wait_for(lambda: "drained:" in waiting.output(), 20, "it returns")
    cut(second)
    assert "no answer from d1, so" in second.refusal("drain", f"web/{address}", "--wait", "--timeout", "1s")
    assert first.stop() == 0
    assert "drained:" in second.lvsctl("drain", f"web/{address}", "--wait").stdout


def test_a_director_that_was_away_has_the_drain_before_it_is_master(rig):
    first, second = rig.members()
    assert first.stop() == 0
    assert "NOT YET on d1" in second.lvsctl("drain", f"web/{S1}").stdout
    first.start()
    wait_master(first.node, second.node, VIP)
    log = first.log().rpartition("start: started")[2]
    assert 0 <= log.find(": drain") < log.find("vrrp-state")


def test_a_command_waits_for_a_member_that_pauses(rig):
    first, second = rig.members()
    second.process.send(signal.SIGSTOP)
    began = time.monotonic()
    assert "NOT YET on d2" in first.lvsctl("drain", f"web/{S1}").stdout
    assert time.monotonic() - began >= 3
    second.process.send(signal.SIGCONT)
    wait_for(lambda: overrides(second) == ["draining"], 20, "the drain arrives")


def test_a_local_override_stays_here_until_the_next_order(rig):
    first, second = rig.members()
    first.lvsctl("drain", f"web/{S1}")
    second.lvsctl("enable", f"web/{S1}", "--local")
    second.lvsctl("drain", "--now", f"web/{S2}", "--local")
    second.restart()
    wait_connected([first, second])
    assert [overrides(first, S1), overrides(first, S2)] == [["draining"], []]
    assert [overrides(second, S1), overrides(second, S2)] == [[], ["draining"]]
    assert "only on this director" in second.lvsctl("servers").stdout
    first.lvsctl("enable", f"web/{S2}")
    first.lvsctl("drain", f"web/{S1}")
    assert [overrides(second, S1), overrides(second, S2)] == [["draining"], []]


def test_after_a_partition_all_agree_and_no_drain_is_lost(rig):
    first, second = rig.members()
    first.lvsctl("drain", "--now", f"web/{S2}")
    cut(second)
    first.lvsctl("drain", "--force", f"web/{S1}")
    for action in (["drain", "--force"], ["undrain"]):  # later, and without knowing of the first drain
        second.lvsctl(*action, f"web/{S1}")
    second.lvsctl("enable", f"web/{S2}")
    cut(second, "-D")
    for member in (first, second):
        wait_for(lambda: [overrides(member, S1), overrides(member, S2)] == [["draining"], []], 20, "they agree")


def test_an_added_server_is_checked_and_outlives_reloads_and_restarts(rig):
    first, second = rig.members()
    assert "is in the configuration file" in second.refusal("server", "remove", f"web/{S1}")
    assert "there is no service mail" in second.refusal("server", "add", f"mail/{S3}")
    second.lvsctl("server", "add", f"web/{S3}", "--weight", "5")
    first.wait_servers("web", {S1: "up", S2: "up", S3: "down"})
    rig.listen("s3", 9)
    first.config.write_text(config().replace("virtual_service.web", "virtual_service.www"))
    first.lvsctl("apply")
    for member in (first, second):
        assert member.stop() == 0
    first.start().wait_servers("www", {S1: "up", S2: "up", S3: "up"})
    first.wait_routers("master")
    assert S3 in rig.servers_in_use() and (server(first, S3)["added"], server(first, S3)["weight"]) == (True, 5)
    assert "added at run time" in first.lvsctl("servers").stdout
    first.lvsctl("drain", f"www/{S3}")
    first.lvsctl("server", "remove", f"www/{S3}")
    second.start().wait_servers("www", {S1: "up", S2: "up"})
    assert second.status()["daemon"]["absent_overrides"] == first.status()["daemon"]["absent_overrides"] == []


def test_a_server_can_be_added_to_several_routes(rig):
    routes = f'{{ host = "a.test", servers = [{{ address = "{S1}", weight = 3 }}] }}, {{ host = "b.test", servers = ["{S2}"] }}'
    alone = Member(
        rig.cluster["d1"], f'[virtual_service.web]\naddress = "{rig.cluster["d1"].address()}:80"\nroutes = [{routes}]\n'
    ).start()

    def in_routes():
        return [set(route["servers"]) for route in alone.status()["services"][0]["routes"]]

    for address, route in ((S3, "a.test"), (S3, "b.test"), (S3, "b.test"), (S1, "b.test")):
        alone.lvsctl("server", "add", f"web/{address}", "--route", route)
    assert in_routes() == [{S1, S3}, {S1, S2, S3}]
    assert [server(alone, each)["added"] for each in (S1, S3)] == [False, True] and weights(alone) == [3]
    assert "is in the configuration file" in alone.refusal("server", "add", f"web/{S2}", "--route", "b.test")
    assert "with another weight" in alone.refusal("server", "add", f"web/{S2}", "--route", "a.test", "--weight", "9")
    for address in (S1, S3):
        alone.lvsctl("server", "remove", f"web/{address}")
    assert in_routes() == [{S1}, {S2}]

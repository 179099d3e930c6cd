# SPDX-License-Identifier: GPL-2.0-or-later
"""Directors with a key have one master while they can talk on any network.

VRRP and the client are on eth0. The server is on eth1, so its checks do not show who is cut off. No setting names eth1.
With -s, the tests print how long each move took.
"""

import json
import re
import select
import signal
import socket
import time

import pytest

from labkit import arp
from labkit.routers import holds, instance, router, wait_follows, wait_resumed
from labkit.waiting import wait_for
from netns.vrrp._site import NETWORK, SERVER, SERVICE, VIP, VIP6, ranking, site, wait_alert, web

FIXTURES = [site]

OTHER_VIP = "10.77.0.101"
full = pytest.mark.full


@pytest.mark.parametrize("how", ["dead", *(pytest.param(how, marks=full) for how in ("deaf", "mute", "unplugged"))])
def test_a_backup_that_is_cut_off_stays_backup(site, how):
    d1, d2 = site.start()
    site.break_port("d2", how)
    site.stays(d1)
    for member in (d1, d2):
        wait_alert(member, "the cluster link has lost the network on eth0")
    site.repair()
    site.wait_calm()
    assert instance(d2)["transitions"] == 0


def test_a_master_that_is_cut_off_yields(site):
    d1, d2 = site.start()
    site.break_port("d1")
    site.wait_master(d2)
    assert (instance(d1)["reason"], instance(d2)["reason"]) == ("yielded", "handed-over")
    wait_for(site.answers, 10, "the client reaches the new master")


def learned_mac(node):
    return json.loads(node.run(["ip", "-j", "neighbor", "show", VIP]).stdout)[0].get("lladdr")


def mac_of(member):
    return json.loads(member.node.run(["ip", "-j", "link", "show", "eth0"]).stdout)[0]["address"]


def isolate_the_master(site):
    """d1 still sends on eth0, but receives nothing on any network."""
    for name in ("d1", "d2"):
        site.cluster[name].run(["ip", "route", "replace", "default", "via", site.cluster["c1"].address()])
    d1, d2 = site.start()
    site.break_port("d1", "dead", network=1)
    site.break_port("d1", "deaf")
    wait_for(lambda: "d2" in site.holders() and site.answers(), 20, "d2 serves the client")
    return d1, d2


@full
def test_a_restart_of_a_director_that_hears_nobody_interrupts_no_client(site):
    d1, d2 = isolate_the_master(site)
    d1.restart()
    end = time.monotonic() + 8
    wait_for(lambda: not site.answers() or time.monotonic() > end, 30, "time passes")
    assert time.monotonic() > end and instance(d2)["transitions"] == 1
    wait_alert(d2, "TWO MASTERS")


@full
def test_a_backup_that_starts_beside_an_isolated_master_without_servers_moves_nothing(site):
    d1, d2 = site.start(web() + SERVICE)
    d2.stop()
    site.cluster["s1"].run(
        ["nft", "table ip s { chain c { type filter hook input priority 0; reject with tcp reset; }; }"]
    )
    wait_for(lambda: "has a priority penalty" in d1.screen(), 30, "d1 is isolated", interval=0.2)

    d2.start()
    site.stays(d1)
    assert instance(d1)["transitions"] == 1


def test_a_master_that_hears_nobody_is_replaced_and_does_not_win_at_the_repair(site):
    d1, d2 = isolate_the_master(site)
    assert "has a priority penalty" in d1.screen()

    site.repair()
    site.wait_master(d2)
    wait_for(lambda: "waits out its hold-down time" in d1.screen(), 8, "d1 does not preempt")
    assert instance(d2)["transitions"] == 1


def test_a_drained_director_takes_no_address(site):
    d1, d2 = site.start()
    assert ranking(d1) == ranking(d2) == [("d1", ""), ("d2", "preference")]
    assert re.search(r"2 +d2 +backup +100 +preference +has a lower priority", d1.lvsctl("status", "web").stdout)

    assert "web would go to d2" in d1.lvsctl("drain", "--director", "--dry-run").stdout
    assert site.holders() == ["d1"]
    d1.lvsctl("drain", "--director")
    assert site.holders() == ["d2"]
    wait_for(lambda: ranking(d2) == [("d2", ""), ("d1", "may-hold")], 10, "d2 knows of the drain")
    assert "d1 is drained" in d2.refusal("switchover") and "d1 is drained" in d2.refusal("switchover", "--force")

    d1.lvsctl("enable", "--director")
    site.wait_master(d1)
    site.wait_calm()


def test_a_drained_director_takes_no_router_that_is_added_later(site):
    d1, d2 = site.start()
    d1.lvsctl("drain", "--director")
    added = router("mail", 52, [f"{OTHER_VIP}/24"], interval="1s", extra='preferred = "d1"')
    for member in (d1, d2):
        member.accept(added + member.config.read_text())
    site.wait_master(d2, OTHER_VIP)
    site.stays(d2, OTHER_VIP)

    for member in (d1, d2):
        member.accept(member.config.read_text().replace(added, ""))
    d1.lvsctl("enable", "--director")
    site.wait_master(d1)
    site.wait_calm()


def test_a_forced_drain_needs_no_other_director(site):
    d1, d2 = site.start()
    d2.stop()
    assert "lvsd on d2 was stopped" in d1.refusal("drain", "--director")
    d1.lvsctl("drain", "--director", "--force")
    wait_for(lambda: site.holders() == [], 10, "d1 lets go")
    assert instance(d1)["held"]


def test_a_master_that_loses_only_its_gateway_yields(site):
    for name in ("d1", "d2"):
        site.cluster[name].run(["ip", "route", "add", "default", "via", site.cluster["d3"].address()])
    d1, d2 = site.start()
    site.separate("d1.0", "d3.0")
    site.wait_master(d2)
    assert ranking(d2) == [("d2", ""), ("d1", "clients")]


def test_a_director_that_has_lost_its_default_route_yields_and_does_not_preempt(site):
    route = ["default", "via", site.cluster["d3"].address()]
    for name in ("d1", "d2"):
        site.cluster[name].run(["ip", "route", "add", *route])
    d1, d2 = site.start()
    d1.node.run(["ip", "route", "del", *route])
    site.wait_master(d2)
    wait_alert(d2, "director d1 is not ready to take over")

    d1.stop()
    d1.start()
    wait_for(lambda: ranking(d2) == [("d2", ""), ("d1", "clients")], 20, "d1 is ranked again")
    site.stays(d2)

    d1.node.run(["ip", "route", "add", *route])
    site.wait_master(d1)
    site.wait_calm()


@full
def test_a_director_without_its_default_route_replaces_a_master_without_any_server(site):
    route = ["default", "via", site.cluster["d3"].address()]
    for name in ("d1", "d2"):
        site.cluster[name].run(["ip", "route", "add", *route])
    d1, d2 = site.start(web() + SERVICE)
    d1.node.run(["ip", "route", "del", *route])
    site.wait_master(d2)

    site.separate("d2.1", "s1.0", network=1)
    site.wait_master(d1)
    site.stays(d1)
    assert ranking(d1) == [("d1", ""), ("d2", "servers")]

    site.repair()
    site.wait_master(d2)


@full
def test_a_master_announces_its_address_to_a_gateway_that_has_missed_the_takeover(site):
    gateway = site.cluster["d3"]
    for name in ("d1", "d2"):
        site.cluster[name].run(["ip", "route", "add", "default", "via", gateway.address()])
    d1, d2 = site.start(web() + SERVICE)
    gateway.run(["ip", "neighbor", "replace", VIP, "dev", "eth0", "lladdr", mac_of(d1), "nud", "stale"])
    site.separate("d2.0", "d3.0")
    site.separate("d1.1", "s1.0", network=1)
    site.wait_master(d2)
    site.stays(d2, seconds=10)
    assert learned_mac(gateway) == mac_of(d1)

    site.switch(0, "flush ruleset")
    wait_for(lambda: learned_mac(gateway) == mac_of(d2), 6, "the gateway learns the new master")


@full
def test_a_director_asks_its_new_gateway_in_place_of_the_former_one(site):
    route = ["default", "via", site.cluster["d3"].address()]
    for name in ("d1", "d2"):
        site.cluster[name].run(["ip", "route", "add", *route])
    d1, d2 = site.start()
    d1.node.run(["ip", "route", "replace", "default", "via", OTHER_VIP])
    site.wait_master(d2)

    d2.node.run(["ip", "route", "del", *route])
    site.stays(d2)
    d1.node.run(["ip", "route", "replace", *route])
    wait_for(lambda: ranking(d1) == [("d1", ""), ("d2", "clients")], 20, "d1 reaches its gateway")
    site.wait_master(d1)


@full
def test_a_default_route_that_only_the_master_has_is_no_fault(site):
    d1, d2 = site.start()
    d1.node.run(["ip", "route", "add", "default", "via", site.cluster["d3"].address()])
    site.stays(d1)
    d1.restart()
    site.stays(d1)
    site.wait_calm()


@full
def test_a_third_director_passes_the_election_states_on(site):
    d1, d2, d3 = site.start(count=3)
    for network in (0, 1):
        site.separate(f"d1.{network}", f"d2.{network}", network=network)
    site.stays(d1, seconds=8)
    assert instance(d2)["transitions"] == 0
    assert ranking(d2)[0] == ("d1", "")

    d3.lvsctl("drain", "--director")
    wait_for(lambda: ranking(d1)[-1] == ("d3", "may-hold"), 10, "d1 knows of the drain")
    d1.lvsctl("switchover", "--force", "--timeout", "10s")
    assert site.holders() == ["d2"]


@full
@pytest.mark.parametrize("how", ["dead", "deaf", "mute", "unplugged"])
def test_the_address_moves_once_and_returns_after_the_repair(site, how):
    d1, d2 = site.start()
    site.break_port("d1", how)
    site.wait_master(d2)
    site.stays(d2, seconds=15)
    assert site.answers()
    site.repair()
    site.wait_master(d1)
    site.wait_calm()
    assert (instance(d1)["transitions"], instance(d2)["transitions"]) == (2, 1)


@full
def test_a_director_that_is_cut_off_asks_five_neighbors_a_second(site):
    d1, d2 = site.start()
    gone = [f"10.77.0.{n}" for n in range(120, 150)]
    d1.node.run(
        ["ip", "-batch", "-"],
        input="".join(f"neigh add {each} lladdr 02:00:00:00:00:01 dev eth0 nud stale\n" for each in gone),
    )
    with arp.Requests(d1.node, "eth0") as requests:
        site.break_port("d1")
        site.wait_master(d2)
        wait_for(lambda: {each.target for each in requests.all()} >= set(gone), 60, "each neighbor is asked")
        assert arp.peak([each for each in requests.all() if each.target in gone]) <= 5


@full
def test_ipv6_neighbors_count(site):
    d1, d2 = site.start(web(address=f"{VIP6}/64"), vip=VIP6)
    site.separate("d1.0", "d2.0")
    site.stays(d1, VIP6)
    site.break_port("d1")
    site.wait_master(d2, VIP6)


@full
def test_between_two_switches_the_gateway_decides(site):
    for name in ("d1", "d2"):
        site.cluster[name].run(["ip", "route", "add", "default", "via", site.cluster["d3"].address()])
    d1, d2 = site.start()
    site.separate("d1.0", "d2.0")
    site.stays(d1, seconds=8)
    wait_alert(d2, "the adverts of web from d1 do not arrive")
    site.separate("d1.0", "d3.0")
    site.wait_master(d2)
    site.stays(d2)


@full
def test_a_firewall_drops_only_adverts(site):
    d1, d2 = site.start()
    site.drop("ip protocol 112 ip daddr 224.0.0.18")
    site.stays(d1)
    wait_for(lambda: "go by unicast" in d2.screen(), 20, "copies arrive")
    site.wait_calm()
    site.drop("ip protocol 112")
    site.stays(d1)
    wait_alert(d1, "the adverts of web do not reach d2")
    d1.lvsctl("switchover")
    site.wait_master(d2)
    site.stays(d2)
    d2.stop()
    site.wait_master(d1)


@full
def test_the_loss_of_the_second_network_is_an_alert_until_it_is_removed(site):
    d1, d2 = site.start()
    site.break_port("d2", network=1)
    site.stays(d1, seconds=65)  # other paths are forgotten after a minute
    for member in (d1, d2):
        wait_alert(member, "the cluster link has lost the network on eth1")
    d2.node.run(["ip", "address", "flush", "dev", "eth1"])
    site.wait_calm()


@full
@pytest.mark.parametrize("victim", ["d1", "d2"])
def test_restarts_and_reloads_during_a_cut(site, victim):
    d1, d2 = site.start()
    master, backup = (d2, d1) if victim == "d1" else (d1, d2)
    site.break_port(victim)
    site.wait_master(master)
    site.stays(master)
    before = [instance(member)["transitions"] for member in (d1, d2)]
    for member in (master, backup):
        assert member.process.stop(signal.SIGUSR2) == 0
        site.stays(master)
        wait_resumed(member.start())
        site.stays(master)
        member.kill()
        member.start()
        site.stays(master)
        member.accept(member.config.read_text().replace(f'"{VIP}/24"', f'"10.77.0.99/24", "{VIP}/24"'))
        site.stays(master)
    assert [instance(member)["transitions"] for member in (d1, d2)] == before
    backup.die()
    backup.start()
    site.stays(master, seconds=8)


@full
def test_both_start_during_a_cut(site):
    d1, d2 = site.start()
    d2.stop()
    d1.stop()
    site.break_port("d1")
    d1.start()
    d2.start()
    wait_for(site.answers, 60, "the client reaches a master")
    site.wait_master(d2)
    site.stays(d2)


@full
def test_one_of_two_masters_yields_when_they_can_talk_again(site):
    d1, d2 = site.start()
    site.break_port("d2", network=1)
    site.break_port("d2")
    wait_for(lambda: site.holders() == ["d1", "d2"], 20, "two masters")
    site.switch(1, "flush ruleset")
    site.wait_master(d1)
    site.stays(d1)


@full
def test_the_commands_of_the_guide_end_two_masters_that_cannot_talk(site):
    d1, d2 = site.start()
    for network in (0, 1):
        site.separate(f"d1.{network}", f"d2.{network}", network=network)
    wait_for(lambda: site.holders() == ["d1", "d2"], 20, "two masters")
    wait_for(lambda: learned_mac(site.cluster["c1"]) == mac_of(d2), 6, "the client learns the second master")

    d2.lvsctl("drain", "--director", "--force")
    site.wait_master(d1)
    d1.restart()
    wait_for(lambda: learned_mac(site.cluster["c1"]) == mac_of(d1), 6, "the client learns the first one again")


@full
def test_three_directors(site):
    d1, d2, d3 = site.start(count=3)
    site.break_port("d3")
    site.stays(d1)
    site.break_port("d1")
    site.wait_master(d2)
    site.stays(d2)
    site.repair()
    site.wait_master(d1)
    site.break_port("d3")
    site.stays(d1)
    d1.stop()
    site.wait_master(d2)
    site.stays(d2)
    assert instance(d3)["transitions"] == 0


@full
def test_a_sync_group_moves_as_one(site):
    inside = router("inside", 52, [f"{NETWORK.gateway}/24"], interface="eth1", interval="1s", extra='preferred = "d1"')
    d1, d2 = site.start(web() + inside + '[sync_group.both]\nrouters = ["web", "inside"]\n')
    site.break_port("d1")
    for vip in (VIP, NETWORK.gateway):
        site.wait_master(d2, vip)
    site.stays(d2, NETWORK.gateway, seconds=15)
    site.repair()
    for vip in (VIP, NETWORK.gateway):
        site.wait_master(d1, vip)


@full
def test_routers_with_different_masters(site):
    d1, d2 = site.start(web() + router("other", 52, [f"{OTHER_VIP}/24"], interval="1s", extra='preferred = "d2"'))
    site.wait_master(d2, OTHER_VIP)
    assert site.answers(OTHER_VIP)
    site.break_port("d2")
    site.wait_master(d1, OTHER_VIP)
    site.stays(d1)
    site.repair()
    site.wait_master(d2, OTHER_VIP)
    assert instance(d2)["transitions"] == 0


@full
def test_no_switchover_to_a_director_without_servers(site):
    d1, d2 = site.start(web() + SERVICE)
    site.separate("d2.1", "s1.0", network=1)
    wait_for(lambda: "sees 0 of 1 servers" in d1.screen(), 30, "d1 knows it", interval=0.2)
    site.stays(d1, seconds=1)
    for command in (["switchover"], ["switchover", "--dry-run"], ["drain", "--director"]):
        assert "d2 reaches no server of db" in d1.refusal(*command)
    wait_alert(d1, "director d2 is not ready to take over")
    d1.lvsctl("drain", "--director", "--force")
    site.wait_master(d2)


@full
@pytest.mark.parametrize("fault", ["no servers", "old key"])
def test_a_sick_director_lets_a_healthy_backup_go_first(site, fault):
    d1, *healthy = site.start(web() + SERVICE, count=3)
    d1.stop()
    if fault == "no servers":
        site.separate("d1.1", "s1.0", network=1)
    else:
        (key := site.cluster.directory / "old").touch(0o600)
        key.write_text("o" * 64)
        d1.config.write_text(web() + SERVICE + f'[cluster]\nkey_file = "{key}"\n')
    wait_follows(d1.start())
    wait_alert(d1, "has no server" if fault == "no servers" else "another key")
    backup, master = sorted(healthy, key=lambda each: holds(each.node, VIP))
    site.stays(master, seconds=2)
    master.lvsctl("switchover")
    assert site.holders() == [backup.node.name]
    master.lvsctl("release")
    site.stays(backup, seconds=2)
    backup.die()
    site.members.remove(backup)
    site.wait_master(master)
    assert instance(d1)["transitions"] == 0
    master.stop()
    site.wait_master(d1)


@full
def test_the_director_that_reaches_a_server_serves(site):
    d1, d2 = site.start(web() + SERVICE)
    site.separate("d1.1", "s1.0", network=1)
    site.wait_master(d2)
    assert "web yields to d2: this director reaches no server of db" in d1.log()
    for member in (d1, d2):
        member.restart()
        site.stays(d2, seconds=12)
    assert "web does not preempt, because this director reaches no server of db" in d1.screen()
    assert ranking(d2) == [("d2", ""), ("d1", "servers")]
    site.repair()
    site.wait_master(d1)
    site.drop('iifname "s1.0"', network=1)
    site.stays(d1, seconds=20)


@full
def test_a_server_that_returns_for_the_backup_first_ends_no_session(site):
    small = f"""[virtual_service.small]
address = "{VIP}:81"
forward = "proxy"
servers = ["{SERVER}:81"]
check = {{ kind = "tcp", interval = "1s", timeout = "900ms" }}
"""
    server = site.cluster["s1"]

    def is_up(member):
        """The state of a server is the member's own, while that of a service is the master's."""
        return list(member.servers("small").values()) == ["up"]

    def refuse(match):
        rule = f"{match} tcp dport 81 reject with tcp reset"
        server.run(
            ["nft", f"flush ruleset; table ip s {{ chain c {{ type filter hook input priority 0; {rule}; }}; }}"]
        )

    with server.in_namespace(lambda: socket.create_server(("", 81), backlog=4096)):
        d1, d2 = site.start(web() + SERVICE + small)
        session = site.cluster["c1"].in_namespace(lambda: socket.create_connection((VIP, 80), 5))
        refuse("")
        wait_for(lambda: not is_up(d1) and not is_up(d2), 20, "both have lost the server")

        refuse(f"ip saddr {d1.node.address(link=1)}")
        wait_for(lambda: is_up(d2), 20, "d2 has the server again")
        server.run(["nft", "flush ruleset"])
        site.stays(d1)
        assert is_up(d1) and not select.select([session], [], [], 0)[0]


@full
def test_a_restarted_master_keeps_its_role_while_the_replication_link_is_down(site):
    _, d2 = site.start(web() + SERVICE)
    site.separate("d1.1", "s1.0", network=1)
    site.wait_master(d2)
    for network in (0, 1):
        site.drop("tcp dport 8849", network=network)
    d2.restart()
    site.stays(d2, seconds=25)  # longer than the hold-down time of d1


@full
@pytest.mark.parametrize("interval, limit", [("1s", 3.7), ("10ms", 0.1)])
def test_a_dead_master_is_replaced_as_fast_as_without_a_key(site, interval, limit):
    d1, d2 = site.start(web(interval))
    wait_follows(d2)
    d1.process.send(signal.SIGSTOP)
    begun = time.monotonic()
    wait_for(lambda: holds(d2.node), 20, "d2 takes over", interval=0.002)
    took = time.monotonic() - begun
    print(f"d2 after {took:.3f} s")
    assert took < limit


@full
def test_cuts_with_fast_adverts(site):
    d1, d2 = site.start(web("10ms"))
    site.break_port("d2")
    wait_alert(d2, "the adverts of web from d1 do not arrive")
    site.stays(d1)
    print("d2 has taken over", instance(d2)["transitions"], "times")
    site.repair()
    site.wait_calm()
    site.break_port("d1")
    site.wait_master(d2)
    site.stays(d2)

# SPDX-License-Identifier: GPL-2.0-or-later
"""The tests of lvsd's full NAT on our own module, and those that need it: a failover, and late binding."""

import json
import socket
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from labkit import ipsec
from labkit.director import Director
from labkit.health import lvsctl_of
from labkit.late import hello
from labkit.loading import load
from labkit.paths import ROOT
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

shared = load(Path(__file__).with_name("test_full_nat.py"))
globals().update({name: value for name, value in vars(shared).items() if name.startswith("test_") or name == "serve"})
del test_a_director_waits_for_a_slow_nft_and_recovers_without_one  # noqa: F821 (our module needs no nft)
pytest.mark.short(shared.test_the_file_of_the_readme_works_and_nat_says_why_it_does_not)
VIP = shared.VIP


def test_an_alert_says_that_ipsec_drops_the_packets(make_cluster, serve):
    """The policies cover only the source address, so no check would notice them."""
    cluster = make_cluster(shared.site())
    serve(cluster["s3"])
    director = shared.master(
        cluster["d1"], shared.router() + shared.service("dns", f"{VIP}:53", "192.0.2.13:7", 'protocol = "udp"')
    )
    leg = ipsec.Leg(cluster["d1"], VIP, cluster["s3"], "192.0.2.13")

    with shared.connect(cluster["c1"], VIP, 53, socket.SOCK_DGRAM) as session:

        def alert_after_a_query() -> str:
            session.send(b"?")
            return director.evidence("no-answers")

        for direction, each in (("out", leg), ("in", leg.reversed())):
            with ipsec.policies(
                cluster["d1"], f"policy add {each.selector()} dir {direction} tmpl {ipsec.association(each, 'tunnel')}"
            ):
                wait_for(lambda: "IPsec" in alert_after_a_query(), 60, "the alert")
                assert director.status()["services"][0]["state"] == "failing"
            wait_for(lambda: not alert_after_a_query(), 60, "its end")


@contextmanager
def interface_without_a_key(leg: ipsec.Leg):
    """The route to the server leads into an xfrm interface, as in a route-based VPN."""
    leg.director.run(
        ["ip", "-batch", "-"],
        input="link add vpn up type xfrm dev eth0 if_id 7\n"
        f"route add {leg.peer_address} dev vpn src {leg.director.address(4)}\n",
    )
    with ipsec.policies(
        leg.director, f"policy add src 0.0.0.0/0 dst 0.0.0.0/0 dir out if_id 7 tmpl {ipsec.association(leg, 'tunnel')}"
    ):
        yield
    leg.director.run(["ip", "link", "del", "vpn"])


@contextmanager
def no_key_for_responses(leg: ipsec.Leg):
    with ipsec.protected(leg):
        ipsec.xfrm(leg.director, f"state deleteall src {leg.peer_address}")
        yield


@pytest.mark.parametrize("fault", [interface_without_a_key, no_key_for_responses])
def test_an_alert_says_that_a_key_is_missing_outside_the_module(make_cluster, serve, fault):
    cluster = make_cluster(shared.site())
    serve(cluster["s3"])
    service = shared.service("dns", f"{VIP}:53", "192.0.2.13:7", f'protocol = "udp"\nsource_addresses = ["{VIP}"]')
    director = shared.master(cluster["d1"], 'global.reconcile_interval = "1s"\n' + shared.router() + service)

    with shared.connect(cluster["c1"], VIP, 53, socket.SOCK_DGRAM) as session:

        def alert_after_a_query() -> str:
            with suppress(OSError):  # an xfrm interface answers with an ICMP error
                session.send(b"?")
            return director.evidence("no-answers")

        with fault(ipsec.Leg(cluster["d1"], VIP, cluster["s3"], "192.0.2.13")):
            wait_for(lambda: "IPsec" in alert_after_a_query(), 40, "the alert")
        wait_for(lambda: not alert_after_a_query(), 40, "its end")


def test_the_source_is_an_address_that_ipsec_protects(make_cluster, serve):
    cluster = make_cluster(shared.site())
    serve(cluster["s3"])
    from_vip = ipsec.Leg(cluster["d1"], VIP, cluster["s3"], "192.0.2.13")
    from_fixed = from_vip._replace(address=cluster["d1"].address(4))

    with ipsec.protected(from_fixed), ipsec.no_plain_packets(from_vip):
        director = shared.master(
            cluster["d1"], shared.router() + shared.service("dns", f"{VIP}:53", "192.0.2.13:7", 'protocol = "udp"')
        )
        with shared.connect(cluster["c1"], VIP, 53, socket.SOCK_DGRAM) as session:
            session.send(b"?")
            assert session.recv(100)

    wait_for(
        lambda: director.status()["services"][0]["full_nat"]["sources"] == [VIP],
        30,
        "without the policy, the VIP is the source",
    )


def test_sessions_outlive_a_director_and_its_return(make_cluster, serve):
    cluster = make_cluster(shared.site(directors=2))
    for name in ("d1", "d2"):
        cluster[name].sysctl({"net.ipv4.ip_forward": 1})  # for late binding
    for name in ("s1", "s3", "s4"):
        serve(cluster[name])
    services = (
        shared.service("inside", f"{VIP}:1", "10.0.0.11:7", 'proxy_protocol = "v2"\nproxy_protocol_in_kernel = true')
        + shared.service("far", f"{VIP}:2", "198.51.100.14:7")
        + f'[virtual_service.tls]\naddress = "{VIP}:443"\nlate_binding = "on"\nroutes = [{{ sni = "www.example.org", servers = ["192.0.2.13:7"] }}]\n'
    )
    inside = ', "10.0.0.1/24 dev eth1"'
    first = shared.master(cluster["d1"], shared.router(inside, 150) + services)
    second = Director(cluster["d2"], shared.router(inside) + services).start()
    second.wait_routers("backup")
    wait_for(lambda: "late binding: used" in first.screen("tls"), 20, "late binding without a gateway")
    sessions = {}

    def open_sessions():
        for port, source in ((1, "10.0.0.1"), (2, VIP), (443, VIP)):
            session = shared.connect(cluster["c1"], VIP, port)
            assert shared.source_of(session, hello("www")) == source
            sessions[session] = source

    def assert_alive():
        assert {session: shared.source_of(session) for session in sessions} == sessions

    open_sessions()
    wait_for(lambda: cluster["d2"].run(["ipvsadm", "-Lnc"]).stdout.count("ESTABLISHED") == 3, 20, "the backup has them")
    assert "full NAT of" not in first.screen()
    cluster.unplug("d1")
    first.die()
    second.wait_routers("master")
    assert_alive()
    open_sessions()
    cluster["d1"].run(["lvsd", "--clean-up"])
    cluster.plug("d1")
    first.start().wait_routers("master")
    second.wait_routers("backup")
    assert_alive()
    for session in sessions:
        session.close()


def test_doctor_names_the_rule_for_the_responses_and_the_fast_path_stays(make_cluster, serve):
    cluster = make_cluster(shared.site())
    serve(cluster["s1"])
    rules = (ROOT / "docs/nat.md").read_text().partition("/etc/lvsd/firewall.nft on d1 and d2\n")[2].partition("```")[0]
    cluster["d1"].run(["nft", rules])
    director = shared.master(cluster["d1"], shared.router() + shared.service("web", f"{VIP}:80", "10.0.0.11:7"))

    def commands() -> list[str]:
        return [
            each["command"]
            for each in json.loads(lvsctl_of(director)[1]("doctor", "--json").stdout)
            if "nft" in each["command"]
        ]

    (command,) = commands()
    cluster["d1"].run(["sh", "-c", command])
    assert commands() == []
    with shared.connect(cluster["c1"], VIP, 80) as session:
        wait_for(
            lambda: all(shared.source_of(session) for _ in range(100))
            and director.status()["services"][0]["fast_path"]["percent"] > 50,
            30,
            "the fast path has most packets",
        )


def test_a_switchover_does_not_wait_for_sessions_that_only_the_master_has(make_cluster, serve):
    """The kernel does not show the mark of a connection, so lvsd could count it for a service with the same server."""
    cluster = make_cluster(shared.site(directors=2))
    serve(cluster["s3"])
    services = (
        shared.service("own", f"{VIP}:1", "192.0.2.13:7", 'router = "web"\nactive = "master"')
        + '[virtual_service.marked]\nfwmark = 7\nforward = "fullnat"\nservers = ["192.0.2.13"]\n'
    )
    first = shared.master(cluster["d1"], shared.router(priority=150) + services)
    Director(cluster["d2"], shared.router() + services).start()
    wait_for(lambda: "backup, ready" in first.screen() and "by unicast" in first.log(), 20, "the directors have met")
    with shared.connect(cluster["c1"], VIP, 1) as session:
        wait_for(
            lambda: shared.source_of(session) and first.status()["services"][0]["active_connections"],
            20,
            "lvsd counts it",
        )
        done = lvsctl_of(first)[1]("switchover")
        assert done.returncode == 0 and "connections of own can break" in done.stderr, done

# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster link: what each of two directors says about the other one, within two seconds."""

import os
import time

import pytest

from labkit import topology
from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, config, holds, wait_master
from labkit.waiting import wait_for

LAB = {"size": "full"}
PROMISED = 2.0  # seconds until a director knows what has happened to the other one


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


def named(name, priority, *, cluster_keys="", **more):
    """The configuration of a director with a name of its own: all nodes have the host name of this machine."""
    return config(priority, **more) + f'[cluster]\nname = "{name}"\n{cluster_keys}\n'


def says(director, *expected, deadline=PROMISED):
    def status():
        shown = director.screen()
        assert all(each in shown for each in expected), shown
        return shown

    return wait_for(status, deadline, f"status says {expected}")


def start_pair(cluster, **more):
    first = Director(cluster["d1"], named("lb-a", 150, **more)).start()
    second = Director(cluster["d2"], named("lb-b", 100, **more)).start()
    wait_master(cluster["d1"], cluster["d2"])
    return first, second


def test_a_healthy_pair_knows_each_other(cluster):
    first, second = start_pair(cluster)
    says(first, "\nlb-b backup, ready, same configuration\n", "the cluster link is not authenticated")
    says(second, "\nlb-a master, ready, same configuration\n")
    peer = second.status()["cluster"]["directors"][0]
    assert peer["paths"][0]["address"] == cluster["d1"].address() and peer["paths"][0]["interface"] == "eth0"
    assert second.stop() == 0
    says(first, "lvsd on lb-b was stopped")
    assert "lb-b is gone" not in first.log()


def test_a_director_that_dies_is_gone(cluster):
    first, second = start_pair(cluster)
    says(first, "lb-b backup, ready")
    second.kill()
    says(first, "lb-b is gone, silent for")
    wait_for(lambda: "lb-b is gone" in first.log(), PROMISED, "the event")
    second.start()
    says(first, "lb-b backup, ready")


def test_two_masters_are_named_on_both(cluster):
    """A firewall drops VRRP alone."""
    first, second = start_pair(cluster)
    says(first, "lb-b backup, ready")
    for node in (cluster["d1"], cluster["d2"]):
        node.run(["iptables", "-A", "INPUT", "-p", "112", "-j", "DROP"])
    wait_for(lambda: holds(cluster["d1"]) and holds(cluster["d2"]), 20, "both hold the address")
    says(first, "TWO MASTERS: lb-a and lb-b reach each other on eth0 but get no adverts of web")
    says(second, "TWO MASTERS: lb-b and lb-a reach each other on eth0 but get no adverts of web")
    assert first.status()["cluster"]["directors"][0]["contested"] == ["web"]
    for node in (cluster["d1"], cluster["d2"]):
        node.run(["iptables", "-F", "INPUT"])
    wait_master(cluster["d1"], cluster["d2"])
    wait_for(lambda: "TWO MASTERS" not in first.screen() + second.screen(), PROMISED, "it is over")


def test_two_masters_on_a_network_that_is_broken(make_cluster):
    """They still reach each other on the other network."""
    cluster = make_cluster(topology.nat(directors=2, servers=0))
    d1, d2 = cluster["d1"], cluster["d2"]
    addresses = (f"{cluster.topology.vip}/24", f"{cluster.topology.gateway}/24 dev eth1")
    first = Director(d1, named("lb-a", 150, addresses=addresses)).start()
    second = Director(d2, named("lb-b", 100, addresses=addresses)).start()
    wait_master(d1, d2, cluster.topology.vip)
    says(first, "lb-b backup, ready")
    for node in (d1, d2):
        node.run(["iptables", "-A", "INPUT", "-i", "eth0", "-j", "DROP"])
    wait_for(lambda: holds(d1, cluster.topology.vip) and holds(d2, cluster.topology.vip), 20, "both hold the address")
    says(first, "TWO MASTERS: lb-a and lb-b reach each other on eth1 but not on eth0")
    says(second, "TWO MASTERS: lb-b and lb-a reach each other on eth1 but not on eth0")


def test_another_configuration_is_named_on_both(cluster):
    first, second = start_pair(cluster)
    says(first, "lb-b backup, ready, same configuration")
    other = named("lb-b", 100, interval="60ms")
    second.config.write_text(other)
    os.utime(second.config, (time.time() + 720, time.time() + 720))
    second.accept(other)
    says(first, "lb-b has another configuration", ": advert_interval of router web differs")
    says(second, "lb-a has another configuration", ": advert_interval of router web differs")
    second.accept(named("lb-b", 120))  # a priority is each director's own
    says(first, "lb-b backup, ready, same configuration")
    assert "peer-config: lb-b has another configuration" in first.log()


def test_a_user_that_one_director_has_removed_is_a_difference(cluster):
    ann, bo = (f"{name}:$2y$05${'x' * 53}\n" for name in ("ann", "bo"))
    users = cluster["d1"].directory / "users"
    users.write_text(ann + bo)
    service = f'[virtual_service.s]\naddress = "{VIP}:80"\nroutes = [{{ respond = 204, basic_auth = "{users}" }}]\n'
    first, second = start_pair(cluster, more=service)
    users.write_text(ann)
    first.accept(first.config.read_text())
    says(first, "lb-b has another configuration", "basic_auth", deadline=20)
    users.write_text("# staff\n" + ann)
    second.accept(second.config.read_text())
    says(first, "same configuration", deadline=20)


@pytest.mark.full
@pytest.mark.parametrize(
    "key, rules",
    [
        ("deny", 'deny = ["FILE"]\nroutes = [{ respond = 204 }]'),
        ("allow", 'routes = [{ respond = 204, allow = ["FILE"] }]'),
    ],
    ids=["service", "route"],
)
def test_other_networks_in_a_file_are_a_difference(cluster, key, rules):
    file = cluster["d1"].directory / "networks"
    file.write_text("192.0.2.0/24\n")
    first, second = start_pair(
        cluster, more=f'[virtual_service.s]\naddress = "{VIP}:80"\n{rules.replace("FILE", str(file))}\n'
    )
    file.write_text("192.0.2.0/24\n2001:db8::/32\n")
    first.accept(first.config.read_text())
    says(first, "lb-b has another configuration", key, deadline=20)
    file.write_text("2001:db8::/32  # new\n192.0.2.0/24\n")
    second.accept(second.config.read_text())
    says(first, "same configuration", deadline=20)


def test_a_reload_with_host_names_keeps_the_same_configuration(cluster):
    service = (
        f'[virtual_service.s]\naddress = "{VIP}:80"\nforward = "nat"\nresolve = "start"\nservers = ["localhost:80"]\n'
    )
    first, second = start_pair(cluster, more=service)
    second.wait_servers("s", {"127.0.0.1:80": "up"})
    second.accept(named("lb-c", 100, more=service))
    says(first, "lb-c ", "same configuration", deadline=20)


def test_only_the_right_key_is_heard(cluster, tmp_path):
    keys = {}
    for name in ("a", "b"):
        keys[name] = tmp_path / name
        keys[name].write_text(name * 32 + "\n")
    with_key = 'key_file = "{}"'
    first = Director(cluster["d1"], named("lb-a", 150, cluster_keys=with_key.format(keys["a"]))).start()
    second = Director(cluster["d2"], named("lb-b", 100, cluster_keys=with_key.format(keys["b"]))).start()
    wait_master(cluster["d1"], cluster["d2"])
    says(first, f"{cluster['d2'].address()} has another key for the cluster link", "no other director is reachable")
    keys["b"].write_text("a" * 32)
    second.accept(named("lb-b", 100, cluster_keys=with_key.format(keys["b"])))
    says(first, "lb-b backup, ready, same configuration")
    assert "not authenticated" not in first.screen()
    keys["b"].write_text("short")
    second.reload(named("lb-b", 100, cluster_keys=with_key.format(keys["b"])))
    assert "has 5 characters, expected at least 16" in second.status()["daemon"]["config"]["last_error"]
    second.accept(named("lb-b", 100))
    for director in (first, second):
        says(director, "has another key for the cluster link, so a failover may break connections")
        wait_for(
            lambda one=director: all(each["state"] == "unknown" for each in one.status()["cluster"]["directors"]),
            20,
            "the other director is not called gone",
        )


def test_two_clusters_on_one_network_ignore_each_other(cluster):
    """Until a reload gives them the same virtual router, and again after the next one."""
    apart = named("lb-b", 100, addresses=("10.77.0.101/24",)).replace("vrid = 51", "vrid = 52")
    first = Director(cluster["d1"], named("lb-a", 150)).start()
    second = Director(cluster["d2"], apart).start()
    for director in (first, second):
        wait_for(
            lambda one=director: one.status().get("cluster", {}).get("ignored", {}).get("cluster"),
            20,
            "it hears the other",
        )
        assert director.status()["cluster"]["directors"] == []
    second.accept(named("lb-b", 100))
    says(first, "lb-b backup, ready, same configuration", deadline=20)
    second.accept(apart)
    wait_for(
        lambda: first.status()["cluster"]["directors"] == second.status()["cluster"]["directors"] == [],
        20,
        "they forget each other",
    )


def test_peers_without_multicast(cluster):
    """Unicast finds the other director, and one that does not answer is told."""
    for node in (cluster["d1"], cluster["d2"]):
        node.run(["iptables", "-A", "INPUT", "-p", "udp", "-d", "224.0.0.18", "-j", "DROP"])
    other = {"d1": cluster["d2"].address(), "d2": cluster["d1"].address()}
    first = Director(cluster["d1"], named("lb-a", 150, cluster_keys=f'peers = ["{other["d1"]}", "10.77.0.99"]')).start()
    Director(cluster["d2"], named("lb-b", 100, cluster_keys=f'peers = ["{other["d2"]}"]')).start()
    says(first, "lb-b backup, ready", "10.77.0.99 is not reachable on the cluster link (UDP port 8849)", deadline=20)


def test_the_channel_can_be_off(cluster):
    first = Director(cluster["d1"], named("lb-a", 150, cluster_keys="channel = false")).start()
    second = Director(cluster["d2"], named("lb-b", 100)).start()
    wait_master(cluster["d1"], cluster["d2"])
    says(second, "no other director is reachable")
    assert not first.status()["cluster"]["channel"] and VIP in first.screen()
    assert "8849" not in cluster["d1"].run(["ss", "-lun"]).stdout

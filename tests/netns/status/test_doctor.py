# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsctl doctor: faults are planted on a healthy pair, and each is named with its evidence and the command that fixes it."""

import json

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, config, holds, instance, side, wait_master
from labkit.waiting import wait_for

SERVICE = f"""
[virtual_service.web]
address = "{VIP}:80"
forward = "nat"
servers = ["10.77.0.99:80"]
check = {{ kind = "http", path = "/healthz", interval = "200ms", timeout = "100ms", fall = 1 }}
"""


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


def named(name, priority, more="", **options):
    return config(priority, **options) + f'[cluster]\nname = "{name}"\n{more}\n'


@pytest.fixture
def pair(cluster):
    first = Director(cluster["d1"], named("lb-a", 150)).start()
    second = Director(cluster["d2"], named("lb-b", 100)).start()
    wait_master(cluster["d1"], cluster["d2"])
    for director in (first, second):
        wait_for(
            lambda: (status := director.status())["cluster"]["directors"] and not status["daemon"]["alerts"],
            30,
            "the pair is healthy",
        )
    return first, second


def ctl(director, *words):
    return director.node.run(["lvsctl", "--socket", director.socket, *words], check=False)


def findings(director, *options):
    done = ctl(director, "doctor", "--json", *options)
    found = json.loads(done.stdout)
    assert done.returncode == (2 if found else 0), done.stderr
    assert all(each["summary"] and each["command"] for each in found)
    return found


def find(director, what, evidence="", timeout=30):
    """The finding with these words, as soon as there is one."""
    return wait_for(
        lambda: next(
            (each for each in findings(director) if what in each["summary"] and evidence in each["detail"]), None
        ),
        timeout,
        f"it finds: {what}",
    )


def mend(director, finding):
    """Does as the finding says, and waits until this director is healthy."""
    command = finding["command"].replace("lvsctl ", f"lvsctl --socket {director.socket} ")
    director.node.run(["sh", "-c", command])
    wait_for(lambda: not findings(director), 30, f"mended by: {command}")


def test_a_healthy_pair_gives_no_finding(pair):
    for director in pair:
        done = wait_for(lambda: (run := ctl(director, "doctor")).returncode == 0 and run, 30, "there is no finding")
        assert (done.returncode, done.stdout, done.stderr) == (0, "No finding: this director is healthy.\n", "")


def test_orders_that_were_forgotten(pair):
    first, second = pair
    ctl(first, "hold")
    find(second, "director lb-a is not ready to take over", "an operator holds web")
    mend(first, find(first, "virtual router web (IPv4) is held"))
    wait_for(lambda: holds(first.node), 20, "master again")
    wait_for(lambda: json.loads(ctl(first, "failover", "--json").stdout)["changed"], 30, "the master gives way")
    mend(first, find(first, "leaves its addresses to the other director"))


def test_files(pair):
    first, _ = pair
    good = first.config.read_text()
    first.config.write_text(good.replace("eth0", "eht0"))
    find(first, 'this machine has no interface eht0 now, did you mean "eth0"?', "lvsd.toml:")
    find(first, "the configuration on disk is not loaded")
    first.config.write_text(good.replace("vrid", "vird"))
    find(first, "has 2 errors, so lvsd would not start", "has no `vrid`")
    first.config.write_text(good.replace(f"{VIP}/24", "10.77.0.255/24"))
    find(first, "10.77.0.255/24 is the broadcast address")
    first.config.write_text(good + '[notify]\ncommand = ["/not/there"]\n')
    find(first, "[notify]: /not/there does not exist")
    first.config.write_text(good)
    wait_for(lambda: not findings(first), 30, "all is well again")


def test_what_a_router_waits_for(pair):
    first, _ = pair
    flag = first.node.directory / "ready"
    flag.touch()
    first.accept(named("lb-a", 150, extra='track = ["ready"]', more=f'[tracker.ready]\nfile = "{flag}"'))
    wait_for(lambda: holds(first.node), 20, "master")
    flag.unlink()
    find(first, "virtual router web (IPv4) cannot be master", "tracker ready is down")
    flag.touch()
    wait_for(lambda: instance(first)["state"] == "master", 20, "master again")
    first.node.run(["ip", "link", "set", "eth0", "down"])
    down = find(first, "virtual router web (IPv4) cannot be master", "interface eth0 is down")
    first.node.run(["sh", "-c", down["command"]])
    wait_for(lambda: instance(first)["state"] == "master", 20, "the command has mended it")


def test_services(cluster, pair):
    """The kernel has no IPVS here, which is a fault, too."""
    first, _ = pair
    first.accept(named("lb-a", 150, more=SERVICE))
    assert "modprobe ip_vs" in find(first, "this director cannot balance traffic", "IPVS")["command"]
    find(first, "service web has no server for its clients")
    down = find(first, "server 10.77.0.99:80 of web is down")
    assert down["command"].startswith("lvsctl run-check ") and "/10.77.0.99:80 " in down["command"]
    first.node.sysctl({"net.ipv4.ip_forward": 0})
    off = find(first, "net.ipv4.ip_forward is 0, but this service uses NAT")
    assert off["command"] == "sysctl -w net.ipv4.ip_forward=1"
    first.node.run(["nft", "table inet t { chain input { type filter hook input priority 0; tcp dport 80 drop; }; }"])
    assert "tcp dport 80 accept" in find(first, "the firewall drops connections of clients")["command"]
    first.config.write_text(named("lb-a", 150, more=SERVICE.replace(f"{VIP}:80", "10.77.0.98:80")))
    find(first, "no virtual router and no interface has 10.77.0.98")


def test_a_tunnel_that_is_narrower_than_the_way_of_the_clients(pair):
    first, _ = pair
    side(first.node)
    first.node.run(["sh", "-c", "ip link set side0 mtu 1400; ip address add 198.51.100.1/24 dev side0"])
    first.config.write_text(
        named("lb-a", 150, more=SERVICE.replace("10.77.0.99", "198.51.100.9").replace('"nat"', '"tun"'))
    )
    first.node.run(find(first, "the tunnel on side0 has an MTU of 1380")["command"].split())
    assert not any("MTU" in each["summary"] for each in findings(first))

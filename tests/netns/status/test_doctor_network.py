# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsctl doctor on faults of the network and of the other director."""

from labkit.director import Director
from labkit.routers import VIP, config
from labkit.waiting import wait_for
from netns.status.test_doctor import cluster, find, findings, mend, named, pair  # noqa: F401 (fixtures)

FIXTURES = [cluster, pair]


def test_firewalls(pair):
    first, _ = pair
    for rule, what in (
        ("meta l4proto 112 drop", "the firewall drops adverts of other directors on eth0"),
        ("udp dport 8849 drop", "the firewall drops messages of other directors on eth0"),
    ):
        first.node.run(["nft", f"table inet t {{ chain input {{ type filter hook input priority 0; {rule}; }}; }}"])
        mend(first, find(first, what))
        first.node.run(["nft", "flush", "ruleset"])


def test_the_other_director(pair):
    first, second = pair
    second.accept(named("lb-b", 100, interval="60ms"))
    find(first, "lb-b has another configuration")
    second.accept(named("lb-b", 100))
    second.kill()
    find(first, "director lb-b is gone", "it is silent")
    second.start()
    wait_for(lambda: not findings(first), 30, "it is back")
    second.stop()
    find(first, "lvsd on lb-b was stopped")
    gone = find(second, "lvsd does not answer on this machine")
    assert "start lvsd" in gone["command"]


def test_two_versions_of_vrrp(pair):
    first, second = pair
    second.accept(named("lb-b", 100, interval="1s", extra="version = 2"))
    find(first, "discards adverts of another director", "speaks VRRP version 2")
    find(first, "TWO MASTERS")


def test_another_host_with_the_address(cluster, pair):
    first, _ = pair
    cluster["c1"].run(["ip", "address", "add", f"{VIP}/32", "dev", "eth0"])
    find(first, f"also has the virtual address {VIP}", "its ARP packet arrived")


def test_a_network_that_drops_adverts(cluster, pair):
    first, second = pair
    nft = ["ip", "netns", "exec", cluster.namespaces[0], "nft"]
    first.node.run(
        [*nft, "table bridge loss { chain c { type filter hook forward priority 0; ip protocol 112 drop; }; }"]
    )
    find(first, "gets no adverts from lb-b", f"UDP from {second.node.address()} arrives on eth0")
    first.node.run([*nft, "delete table bridge loss"])
    wait_for(lambda: not findings(first), 30, "it is mended")


def test_carp_with_the_same_id_is_not_called_a_director(cluster):
    director = Director(cluster["d1"], config(150, more="[cluster]\nchannel = false")).start()
    director.wait_routers("master")
    sender = cluster["c1"].address()
    cluster["c1"].start(
        "carp",
        [
            "python3",
            "-c",
            f"""
import socket, time
out = socket.socket(socket.AF_INET, socket.SOCK_RAW, 112)
out.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, 255)
out.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton("{sender}"))
while True:
    out.sendto(bytes([0x21, 51, 0, 7, 0, 1, 0xDE, 0xC4]) + bytes(28), ("224.0.0.18", 0))
    time.sleep(0.2)
""",
        ],
    )
    (found,) = wait_for(
        lambda: len(each := findings(director)) == 1 and "CARP" in each[0]["summary"] and each,
        30,
        "CARP is the only finding",
    )
    assert f"{sender} speaks CARP with the same id; choose another vrid" in found["detail"]

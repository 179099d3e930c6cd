# SPDX-License-Identifier: GPL-2.0-or-later
"""Our VRRP and Debian's keepalived take turns as master."""

import signal

import pytest

from _speaker import Speaker
from labkit.routers import DIRECTORS, VIP, VIP6, holds, wait_master
from labkit.waiting import wait_for


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


def keepalived(node, priority, version=3, interval=1, extra="", addresses=(f"{VIP}/24",)):
    config = node.directory / "keepalived.conf"
    listed = "\n".join(addresses)
    config.write_text(
        f"global_defs {{\n vrrp_version {version}\n}}\nvrrp_instance r {{\n state BACKUP\n interface eth0\n"
        f" virtual_router_id 51\n priority {priority}\n advert_int {interval}\n {extra}\n"
        f" virtual_ipaddress {{\n {listed}\n }}\n}}\n"
    )
    return node.start(
        "keepalived",
        ["keepalived", "-n", "-l", "-P", "-f", config, "-p", node.directory / "k.pid", "-r", node.directory / "v.pid"],
    )


VARIANTS = {
    "v3-ipv4": ((), dict(interval=0.1), "100ms", VIP, f"{VIP}/24"),
    "v3-ipv4-plain-checksum": ((), dict(interval=0.1, extra="v3_checksum_as_v2"), "100ms", VIP, f"{VIP}/24"),
    "v3-ipv6": ((), dict(interval=0.1), "100ms", VIP6, f"{VIP6}/64"),
    "v2": (("--version", "2"), dict(version=2), "1s", VIP, f"{VIP}/24"),
    "v2-password": (
        ("--version", "2", "--password", "secret"),
        dict(version=2, extra="authentication {\n auth_type PASS\n auth_pass secret\n }"),
        "1s",
        VIP,
        f"{VIP}/24",
    ),
}


@pytest.mark.parametrize(
    "ours_first,variant",
    [(first, variant) for first in (True, False) for variant in VARIANTS if first or "password" not in variant],
)
def test_keepalived_and_we_take_turns(cluster, variant, ours_first):
    options, theirs, interval, address, prefix = VARIANTS[variant]
    d1, d2 = cluster["d1"], cluster["d2"]
    ours, other = (d1, d2) if ours_first else (d2, d1)  # d2 has the higher address
    addresses = (prefix,)
    process = keepalived(other, 100, addresses=addresses, **theirs)
    wait_for(lambda: holds(other, address), 20, "keepalived is master")
    mine = Speaker(ours, 150, *options, interval=interval, addresses=addresses)
    wait_master(ours, other, address)
    mine.stop()
    wait_master(other, ours, address)
    mine = Speaker(ours, 100, *options, interval=interval, addresses=addresses, name="equal")
    wait_for(lambda: ("backup", "started") in mine.states(), 10, "we listen")
    assert holds(other, address) and not holds(ours, address)
    process.stop(signal.SIGTERM)
    wait_master(ours, other, address)


def test_keepalived_by_unicast(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    keepalived(d2, 100, interval=0.1, extra=f"unicast_src_ip {d2.address()}\n unicast_peer {{\n {d1.address()}\n }}")
    wait_for(lambda: holds(d2), 20, "keepalived is master")
    mine = Speaker(d1, 150, "--peer", d2.address(), interval="100ms")
    wait_master(d1, d2)
    mine.stop()
    wait_master(d2, d1)

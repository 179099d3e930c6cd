# SPDX-License-Identifier: GPL-2.0-or-later
"""A kernel that ignores IFA_PROTO, as that of RHEL 9. A preloaded library leaves the attribute out of lvsd's requests."""

import subprocess

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, VIP6, Changes, config, start_steady, wait_holds, wait_resumed
from labkit.waiting import wait_for

LIBRARY = """
#include <linux/rtnetlink.h>
struct nlmsghdr* nlmsg_hdr(void*);
int nla_put(void*, int, int, const void*);
int nla_put_u8(void* message, int type, unsigned char value) {
    return nlmsg_hdr(message)->nlmsg_type == RTM_NEWADDR && type == IFA_PROTO ? 0 : nla_put(message, type, 1, &value);
}
"""
FOREIGN = "10.77.0.222"
MARKED = "metric 1819702116"


@pytest.fixture
def node(make_cluster, tmp_path, monkeypatch):
    subprocess.run(
        ["gcc", "-shared", "-fPIC", "-o", tmp_path / "old.so", "-xc", "-", "-lnl-3"],
        input=LIBRARY,
        text=True,
        check=True,
    )
    made = make_cluster(DIRECTORS)["d1"]
    made.run(["ip", "address", "add", f"{FOREIGN}/24", "dev", "eth0"])
    monkeypatch.setenv("LD_PRELOAD", str(tmp_path / "old.so"))
    return made


def network(node) -> tuple:
    return node.addresses(), node.run(["ip", "route"]).stdout, node.run(["ip", "-6", "route"]).stdout


def started(node, lease: str) -> Director:
    addresses = [f"{FOREIGN}/24", f"{VIP}/24", "198.51.100.1/24", f"{VIP6}/64", "2001:db8:99::1/64"]
    director = start_steady(
        Director(node, config(150, addresses=addresses, more=f'[global]\nrestart_lease = "{lease}"'))
    )
    wait_for(lambda: node.run(["ip", "address"]).stdout.count(MARKED) == 4, 20, "its own addresses have the mark")
    return director


def test_the_warden_removes_the_addresses(node):
    before = network(node)
    started(node, "2s").kill()
    wait_for(lambda: network(node) == before, 20, "only the host's addresses and routes are left")


def test_a_restart_moves_nothing_and_the_clean_up_finds_them(node):
    before = network(node)
    director = started(node, "30s")
    changes = Changes(node)
    wait_resumed(director.restart())
    assert changes.removed() == []
    director.die()
    node.run(["lvsd", "--clean-up", "--config", director.config, "--socket", director.socket])
    assert network(node) == before


def test_a_new_kernel_gets_no_metric(make_cluster):
    node = make_cluster(DIRECTORS)["d1"]
    Director(node, config(150, interval="50ms")).start().wait_routers("master")
    wait_holds(node)
    assert MARKED not in node.run(["ip", "address"]).stdout

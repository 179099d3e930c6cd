# SPDX-License-Identifier: GPL-2.0-or-later
"""A new virtual address that another host has needs --force, unless that host is the master of its router."""

import pytest

from labkit import arp, topology
from labkit.director import Member
from labkit.routers import holds
from labkit.waiting import wait_for

NETWORK = topology.dr(directors=2, servers=1, clients=1)
FREE, FREE6, TAKEN6, SILENT_SERVER, SILENT_GATEWAY = "10.77.0.151", "fd99::1", "fd99::2", "10.77.0.152", "10.77.0.153"
FOREIGN = {
    "client": (NETWORK.named("c1").address(), "the host "),
    "ipv6": (TAKEN6, "another host"),
    "own": (NETWORK.named("d1").address(), "this director"),
    "server": (SILENT_SERVER, "a server of web"),
    "gateway": (SILENT_GATEWAY, "the gateway"),
}


def config(*added, priority=100, more=""):
    addresses = [f"{each}/{64 if ':' in each else 24}" for each in (NETWORK.vip, *added)]
    return f"""[virtual_router.web]
interface = "eth0"
vrid = 51
priority = {priority}
advert_interval = "200ms"
addresses = {addresses}
{more}
[virtual_service.web]
address = "{NETWORK.vip}:80"
forward = "proxy"
servers = ["{SILENT_SERVER}:80"]
"""


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(NETWORK)


def test_the_address_of_another_host_needs_force(cluster):
    director = Member(cluster["d1"], config()).start()
    taken = cluster["c1"].address()
    director.config.write_text(config(FREE, taken))
    assert f"{taken} belongs to the host" in director.refusal("reload")
    assert not holds(director.node, taken)

    director.lvsctl("apply", "--force")
    wait_for(lambda: holds(director.node, taken), 20, "the director has the address")


def test_an_address_on_lo_and_a_service_as_a_server_are_no_other_hosts(cluster):
    cluster["d1"].run(["ip", "address", "add", f"{FREE}/32", "dev", "lo", "label", "lo:0"])
    director = Member(cluster["d1"], config()).start()
    services = "".join(
        f'[virtual_service.s{port}]\naddress = "{FREE}:{port}"\nforward = "proxy"\nservers = ["{server}:81"]\n'
        for port, server in ((80, FREE), (81, SILENT_SERVER))
    )
    director.config.write_text(config(FREE) + services)
    director.lvsctl("apply", "--dry-run")


@pytest.mark.full
@pytest.mark.parametrize("holder", FOREIGN)
def test_a_dry_run_names_the_holder(cluster, holder):
    address, name = FOREIGN[holder]
    cluster["c1"].run(["ip", "address", "add", f"{TAKEN6}/64", "dev", "eth0", "nodad"])
    cluster["d1"].run(["ip", "route", "replace", "default", "via", SILENT_GATEWAY])
    director = Member(cluster["d1"], config()).start()

    director.config.write_text(config(FREE, FREE6))
    director.lvsctl("apply", "--dry-run")
    director.config.write_text(config(address))
    assert f"{address} belongs to {name}" in director.refusal("apply", "--dry-run")


@pytest.mark.full
@pytest.mark.parametrize(
    "added, more",
    [([FREE, FREE6], ""), ([FREE, FREE6], "virtual_mac = true"), ([], f'excluded_addresses = ["{FREE}/24"]')],
    ids=["listed", "virtual-mac", "excluded"],
)
def test_the_master_may_have_its_virtual_addresses_only(cluster, added, more):
    master = Member(cluster["d1"], config(*added, priority=200, more=more)).start()
    wait_for(lambda: all(holds(master.node, each) for each in (FREE, *added)), 20, "d1 is master")
    backup = Member(cluster["d2"], config(more=more if added else "")).start()

    backup.config.write_text(config(master.node.address()))
    assert "belongs to" in backup.refusal("reload")
    backup.config.write_text(config(*added, more=more))
    backup.lvsctl("reload")


@pytest.mark.full
def test_many_new_addresses_get_few_probes(cluster):
    added = [f"10.77.0.{number}" for number in range(210, 250)]
    director = Member(cluster["d1"], config()).start()
    director.config.write_text(config(*added))

    with arp.Requests(director.node, "eth0") as requests:
        assert "no time to probe 20 of" in director.lvsctl("apply", "--dry-run").stdout
        assert 0 < arp.peak([each for each in requests.all() if each.target in added]) <= 4

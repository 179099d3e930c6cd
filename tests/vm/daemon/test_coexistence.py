# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd on a machine with settings of others: interfaces in a VRF, and IPVS services that another program made."""

import json

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, config, holds
from labkit.waiting import wait_for


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


def test_a_virtual_mac_stays_in_the_vrf_of_its_interface(cluster):
    d1, client = cluster["d1"], cluster["c1"]
    for command in ("link add red type vrf table 77", "link set red up", "link set eth0 master red"):
        d1.run(["ip", *command.split()])
    director = Director(d1, config(150, extra="virtual_mac = true")).start()
    wait_for(lambda: holds(d1), 20, "master")
    members = {link["ifname"] for link in json.loads(d1.run(["ip", "-j", "link", "show", "master", "red"]).stdout)}
    assert "eth0" in members and any(name.startswith("vrrp4.51.") for name in members), members
    wait_for(
        lambda: client.run(["ping", "-q", "-c", "1", "-W", "1", VIP], check=False).returncode == 0, 20, "it answers"
    )
    assert director.stop() == 0


def test_a_service_of_others_is_taken_over_and_that_is_told(cluster):
    d1 = cluster["d1"]
    for command in (f"-A -t {VIP}:80 -s rr", f"-a -t {VIP}:80 -r 10.77.0.99:80", "-A -t 10.77.0.98:80 -s rr"):
        d1.run(["ipvsadm", *command.split()])
    service = f'[virtual_service.web]\naddress = "{VIP}:80"\nforward = "nat"\nservers = ["10.77.0.3:80"]\n'
    director = Director(d1, config(150, more=service)).start()
    wait_for(lambda: "10.77.0.3:80" in d1.run(["ipvsadm", "-Sn"]).stdout, 20, "the table is as desired")
    told = [line for line in director.log().splitlines() if "ipvs-taken-over" in line]
    assert len(told) == 1 and f"TCP {VIP}:80" in told[0], told
    assert director.stop() == 0
    left = d1.run(["ipvsadm", "-Sn"]).stdout
    assert "10.77.0.98:80" in left and VIP not in left
    d1.run(["ipvsadm", "-C"])

# SPDX-License-Identifier: GPL-2.0-or-later
"""SELinux has netfilter hooks, also if its policy labels no packets. The fast path treats them like a firewall."""

from pathlib import Path

import pytest

import firewalls
from labkit.loading import load

LAB = {"kernels": ["6.1", "new"], "ipvs": "bundled", "memory": 2048, "selinux": True}
firewall = load(Path(__file__).with_name("test_fast_path_firewall.py"))
director = firewall.director


@pytest.mark.parametrize("rules", ["none", "firewalld"])
def test_a_permit_lets_flows_skip_its_hooks(director, tmp_path, rules):
    assert "selinux" in Path("/proc/cmdline").read_text()
    flow = firewall.plain.Flow(director) if rules == "none" else firewall.behind(director, rules)
    assert (flow.requests(20), flow.fast()) == (20, 0)
    assert rules != "none" or flow.blocker().startswith("selinux_ip")

    with firewalls.Lvsd(tmp_path, flow.vip, flow.server).running(director.inside):
        firewall.both_ways_fast(flow)

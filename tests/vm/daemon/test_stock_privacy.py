# SPDX-License-Identifier: GPL-2.0-or-later
"""The random test of privacy from vm/module/test_fullnat_sync.py, on lvsd's full NAT with the kernel's module.

Full NAT may be the default with that module only while this passes.
"""

import os
import random
from contextlib import ExitStack

import pytest

from labkit.director import Director
from labkit.fullnat import TCP, UDP, rules
from vm.daemon import test_full_nat as full_nat
from vm.module._marked_flows import MarkedFlows

LAB = {"memory": 2048, "timeout": 1200}

PORT, FLOWS = 9000, 2000
# The first source NAT of a flow is the one that counts. So this chain narrows the ports, and lvsd's other rules still apply.
FEW_PORTS = f"""table ip few {{ chain ports {{ type nat hook postrouting priority 80;
    meta l4proto {{ tcp, udp }} ip daddr 10.0.0.11 th dport {PORT} masquerade to :2000-2127 fully-random; }}; }}"""


def config(priority: int) -> str:
    ends = f"{full_nat.VIP}:{PORT}", f"10.0.0.11:{PORT}"
    return (
        '[sync]\ninterface = "eth1"\n'
        + full_nat.router(', "10.0.0.1/24 dev eth1"', priority)
        + full_nat.service("tcp", *ends)
        + full_nat.service("udp", *ends, 'protocol = "udp"\nidle_timeout = "2s"')
    )


@pytest.mark.timeout(900)
def test_nobody_gets_a_byte_of_another_client(make_cluster):
    """With few ports, short timeouts, loss and failovers. LVSD_SEED repeats the choices, but not the timing."""
    seed = int(os.environ.get("LVSD_SEED", random.randrange(10**6)))
    cluster = make_cluster(full_nat.site(directors=2))
    first = full_nat.master(cluster["d1"], config(150))
    second = Director(cluster["d2"], config(100)).start()
    second.wait_routers("backup", 60)
    assert {service["full_nat"]["method"] for service in first.status()["services"]} == {"nftables"}

    with ExitStack() as stack:
        for node in (first.node, second.node):
            node.run(["nft", FEW_PORTS])
            node.run(["ipvsadm", "--set", "2", "2", "0"])
            stack.enter_context(rules(node, "prerouting", "meta l4proto { tcp, udp } numgen random mod 50 == 0 drop"))
        clients = [cluster[name] for name in ("c1", "s3", "s4")]
        services = dict.fromkeys((TCP, UDP), (full_nat.VIP, PORT))
        flows = stack.enter_context(MarkedFlows(clients, cluster["s1"], PORT, services, seed))

        while flows.served.total() < FLOWS or min(flows.served[TCP], flows.served[UDP]) < FLOWS / 10:
            for command, master in (("hold", second), ("release", first)):
                flows.run(seconds=6)
                first.node.run(["lvsctl", "--socket", first.socket, command, "web"])
                while full_nat.VIP not in master.node.addresses():
                    flows.run(seconds=1)
            print(
                f"seed {seed}: {flows.served[TCP]} TCP and {flows.served[UDP]} UDP flows were served, of {flows.begun}"
            )
            assert not flows.leaks(), f"seed {seed}"

# SPDX-License-Identifier: GPL-2.0-or-later
"""Phone calls through lvsd with our module, and through keepalived with the kernel's module and a firewall mark.

Each runs in a machine that counts instructions. The phones and the servers are imitations, which send the flows of SIP and
RTP but not their contents. vm/docs/test_workloads.py has the real programs. A packet counts from the director's ingress to its
egress, without a driver.
"""

import json
from pathlib import Path

from labkit import packages

HELP = "200 calls in a drain, a switchover and a power cut, and the cost of an RTP packet; beside keepalived"

WANTED = {
    "calls lost in a drain": "0",
    "calls lost in a switchover": "0",
    "calls lost in a power cut": "0",
    "registered phones that ring after it, %": "100",
    "share of the busier server, %": "at most 55",
    "instructions for an RTP packet": "at most 0.4 of keepalived's",
    "an apply of 10,001 ports, to one of one port": "at most 1.5",
}


def run(ctx) -> list[dict]:
    packages.ensure("compare", "ipvs")
    lvsd = measure(ctx, "lvsd", "bundled")
    keepalived = measure(ctx, "keepalived", "stock")
    return [
        {"what": name, "lvsd": lvsd[name], "keepalived": keepalived.get(name, "-"), "wanted": wanted}
        for name, wanted in WANTED.items()
    ]


def measure(ctx, balancer: str, module: str) -> dict:
    command = ["/usr/bin/python3", Path(__file__).resolve().with_name("_calls_guest.py"), balancer]
    return json.loads(ctx.vm(command, "--icount", "--memory", "2048", "--timeout", "1800", "--ipvs", module))

# SPDX-License-Identifier: GPL-2.0-or-later
"""A pair with the README's file prints what the README shows."""

from dataclasses import replace

import pytest

from labkit.guides.networks import behind_a_router, inside
from labkit.guides.page import steps
from labkit.guides.reader import CONFIG, Reader, take
from labkit.paths import ROOT
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "ipvs": "bundled"}

VIP = "192.0.2.10"


@pytest.mark.timeout(400)
def test_a_pair_prints_what_the_readme_shows(make_cluster):
    cluster = make_cluster(behind_a_router(inside))
    reader = Reader(cluster)
    _run_line, file, status, plan = (step for step in steps((ROOT / "README.md").read_text()) if step.node == "d1")
    reader.write("d1", CONFIG, file.text)
    reader.type("d1", "systemctl enable --now lvsd; lvsctl cluster init")
    wait_for(lambda: VIP in cluster["d1"].addresses(), 60, "d1 is master", interval=0.5)
    reader.type("d2", "systemctl enable --now lvsd; lvsctl cluster join 192.0.2.2")
    take(replace(status, waits=True), lambda: reader.type("d1", status.text))
    table = reader.type("d1", "ipvsadm -Ln").stdout
    assert f"{VIP}:80" in table and "10.0.0.11:80" in table

    cluster["s2"].run(["ip", "address", "add", "10.0.0.13/24", "dev", "eth0"])
    reader.write("d1", CONFIG, file.text.replace("10.0.0.12", "10.0.0.13"))
    take(plan, lambda: reader.type("d1", plan.text, check=False))
    reader.type("d1", "lvsctl apply")
    assert reader.type("c1", f"curl -sS http://{VIP}/healthz").stdout == "ok\n"
    reader.type("d1", "systemctl stop lvsd")
    assert VIP not in cluster["d1"].addresses()

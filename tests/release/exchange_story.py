# SPDX-License-Identifier: GPL-2.0-or-later
"""The two machines of test_exchange.py: `master` is one director under systemd, and `rest` has the other director, the servers
and the client. They tell each other of their progress by files in a shared folder."""

import subprocess
import sys
import time
from pathlib import Path

from labkit import topology
from labkit.cluster import Cluster
from labkit.demo import streams
from labkit.director import Director
from labkit.paths import BUILD, ROOT
from labkit.routers import config, holds, instance
from labkit.waiting import wait_for

NETWORK = topology.dr(directors=2, servers=2)
SERVICE = f"""[virtual_service.streams]
address = "{NETWORK.vip}:{streams.PORT}"
forward = "dr"
scheduler = "rr"
servers = [{", ".join(f'"{server.address()}:{streams.PORT}"' for server in NETWORK.with_role(topology.SERVER))}]
"""
PATIENCE_S = 900
INSTALL = f"dpkg --no-triggers -i {BUILD}/release/packages/lvsd_*.deb"


def sh(script: str) -> str:
    return subprocess.run(["sh", "-ec", script], check=True, stdout=subprocess.PIPE, text=True).stdout


def master(folder: Path) -> None:
    sh(
        f"""rm -f /usr/sbin/policy-rc.d; {INSTALL}; install {ROOT}/ipvs/lvsd-ipvs /usr/sbin; mkdir -p /etc/lvsd
           modprobe virtio_net; ip link set eth0 address 02:00:00:00:00:01 up
           ip address add {NETWORK.named("d1").address()}/24 dev eth0"""
    )
    Path("/etc/lvsd/lvsd.toml").write_text(config(150, interval="1s", more=SERVICE))
    sh("systemctl start lvsd")
    wait_for((folder / "streams").exists, PATIENCE_S, "the streams run", 1)
    process = sh("systemctl show -p MainPID lvsd")
    sh(INSTALL)
    assert (
        sh("systemctl is-active lvsd; systemctl show -p MainPID lvsd") != f"active\n{process}"
    ), "the package has restarted lvsd"

    def loads():
        return sh("dmesg").count("IPVS lvsd")

    before = loads()
    print(sh("lvsd-ipvs reload"))
    assert loads() == before + 1, "the module was loaded anew"
    wait_for(lambda: NETWORK.vip in sh("ip address"), 120, "this director has preempted", 1)
    (folder / "exchanged").touch()
    wait_for((folder / "over").exists, PATIENCE_S, "the streams have ended", 1)


def rest(folder: Path) -> None:
    with Cluster(NETWORK) as cluster:
        cluster.unplug("d1")
        bridge = cluster.namespaces[0]
        sh(f"modprobe virtio_net; ip link set eth0 netns {bridge}; ip -n {bridge} link set eth0 master br0 up")
        second = Director(cluster["d2"], config(100, interval="1s", more=SERVICE)).start()
        wait_for(
            lambda: instance(second)["master"] == NETWORK.named("d1").address(), PATIENCE_S, "the master is heard", 2
        )
        wait_for(lambda: "master, ready" in second.screen(), 120, "the directors hear each other", 1)
        took_over = instance(second)["transitions"]
        running = streams.Streams(cluster["c1"], cluster.with_role(topology.SERVER), NETWORK.vip)
        try:
            (folder / "streams").touch()
            wait_for((folder / "exchanged").exists, 600, "the module was exchanged", 1)
            exchanged = time.time()
            wait_for(lambda: running.are_decided(exchanged + 3), 300, "each long connection works or is broken", 1)
            assert instance(second)["transitions"] == took_over + 1 and not holds(second.node)
            print(
                f"{len(running.broken())} of {len(running.streams)} long connections broke; the longest pause was "
                f"{running.longest_pause_s:.1f} s"
            )
        finally:
            (folder / "over").touch()
            running.stop()


if __name__ == "__main__":
    {"master": master, "rest": rest}[sys.argv[1]](Path(sys.argv[2]))

# SPDX-License-Identifier: GPL-2.0-or-later
"""A client opens 100 TLS sessions with the master. The master stops, and the client offers them to the other director."""

import ssl
from pathlib import Path

from labkit import routers
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.keepalived import Keepalived
from labkit.loading import load
from labkit.paths import TESTS
from labkit.waiting import wait_for

HELP = "TLS sessions that resume after a failover, compared with HAProxy and keepalived as installed"
HOST, COUNT = "www.example.org", 100
tls = load(TESTS / "netns/_tls.py")


def lvsd(node, priority, certificate):
    key = certificate.with_name("cluster.key")
    key.write_text("k" * 32)
    return Director(
        node,
        routers.config(
            priority,
            more=f"""
[cluster]
name = "{node.name}"
key_file = "{key}"
[virtual_service.site]
address = "{routers.VIP}:443"
certificates = ["{certificate}"]
routes = [{{ redirect = "https" }}]
""",
        ),
    ).start()


def haproxy(node, priority, certificate):
    settings = node.directory / "haproxy.cfg"
    settings.write_text(
        f"frontend site\n  mode http\n  timeout client 1m\n  bind :443 ssl crt {certificate}\n  http-request return\n"
    )
    node.start("haproxy", ["haproxy", "-f", settings])
    return Keepalived(
        node,
        f"vrrp_instance web {{\n  interface eth0\n  virtual_router_id 51\n  priority {priority}\n"
        f"  virtual_ipaddress {{\n    {routers.VIP}/24\n  }}\n}}\n",
    ).start()


def measure(start, certificate) -> list[dict]:
    with Cluster(routers.DIRECTORS) as cluster:
        master = start(cluster["d1"], 150, certificate)
        start(cluster["d2"], 100, certificate)
        routers.wait_master(cluster["d1"], cluster["d2"])
        clients = {
            version.name: tls.Client(cluster["c1"], routers.VIP, version)
            for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
        }
        wait_for(lambda: clients["TLSv1_3"].certificate(HOST), 20, "the master answers")
        rows = [
            {
                "balancer": start.__name__,
                "version": name,
                "sessions": COUNT,
                "resumed_before": client.resumed(HOST, client.sessions(HOST, COUNT)),
            }
            for name, client in clients.items()
        ]
        sessions = {name: client.sessions(HOST, COUNT) for name, client in clients.items()}
        master.stop()
        routers.wait_master(cluster["d2"], cluster["d1"])
        cluster.unplug("d1")
        wait_for(lambda: clients["TLSv1_3"].certificate(HOST), 20, "the other director answers")
        return [
            row | {"resumed_after_failover": clients[row["version"]].resumed(HOST, sessions[row["version"]])}
            for row in rows
        ]


def run(ctx) -> list[dict]:
    with ctx.temporary() as folder:
        certificate = tls.self_signed(Path(folder) / "site.pem", f"DNS:{HOST}")
        return measure(lvsd, certificate) + measure(haproxy, certificate)

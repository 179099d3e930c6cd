# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out docs/kubernetes.md. Debian has no kube-apiserver, so nginx stands in for it: it speaks TLS on port 6443,
answers /readyz, and names its node. kubeadm does not run."""

import socket
import ssl
from pathlib import Path

import pytest

from labkit.guides.networks import CLIENTS, lan
from labkit.guides.page import text_of
from labkit.guides.reader import Reader
from labkit.loading import load
from labkit.topology import DIRECTOR, Node, Topology
from labkit.waiting import wait_for

LAB = {"size": "full"}

make_certificates = load(Path(__file__).with_name("test_checks.py")).make_certificates

VIP = "192.0.2.10"
NODES = Topology(("lan",), tuple(Node(f"d{n}", DIRECTOR, (lan(1 + n),)) for n in (1, 2, 3)) + CLIENTS)
NGINX = """daemon off; master_process off; pid {dir}/nginx.pid; error_log stderr;
events {{}}
http {{
    access_log off;
    server {{
        listen 6443 ssl;
        ssl_certificate {pki}/server.pem;
        ssl_certificate_key {pki}/server.key;
        location = /readyz {{ if (-f {dir}/not-ready) {{ return 500; }} return 200 ok; }}
        location = /node {{ return 200 {name}; }}
    }}
}}
"""


def start_api_server(node, pki):
    (config := node.directory / "nginx.conf").write_text(NGINX.format(dir=node.directory, pki=pki, name=node.name))
    node.start("nginx", ["nginx", "-p", node.directory, "-c", config])


def ask(client, pki):
    """A new connection through the VIP, which stays open, and the node that serves it."""
    plain = client.in_namespace(lambda: socket.create_connection((VIP, 8443), timeout=10))
    session = ssl.create_default_context(cafile=pki / "ca.pem").wrap_socket(plain, server_hostname=VIP)
    session.sendall(b"GET /node HTTP/1.1\r\nHost: kubernetes\r\n\r\n")
    return session.recv(1000).partition(b"\r\n\r\n")[2].decode(), session


def test_the_guide_works(make_cluster, tmp_path):
    cluster = make_cluster(NODES)
    reader, nodes = Reader(cluster), cluster.with_role(DIRECTOR)
    make_certificates(tmp_path, ",IP:".join([VIP, *(node.address() for node in nodes)]))
    for node in nodes:
        start_api_server(node, tmp_path)
    reader.follow(text_of("kubernetes").replace("/etc/kubernetes/pki/ca.crt", str(tmp_path / "ca.pem")))
    reader.assert_healthy()

    held = [ask(cluster["c1"], tmp_path) for _ in range(6)]
    assert {name for name, _ in held} == {"d1", "d2", "d3"}
    (cluster["d2"].directory / "not-ready").touch()
    with pytest.raises(ConnectionResetError):
        socket.socket.recv(dict(held)["d2"], 1)  # below TLS, which would hide the reset
    assert {ask(cluster["c1"], tmp_path)[0] for _ in range(6)} == {"d1", "d3"}

    master = next(node for node in nodes if VIP in node.addresses())
    reader.type(master.name, "systemctl stop lvsd")
    wait_for(
        lambda: master.run(
            ["curl", "-sf", "-m", "1", "--cacert", tmp_path / "ca.pem", f"https://{VIP}:8443/readyz"], check=False
        ).stdout
        == "ok",
        20,
        "another node serves the VIP",
    )

# SPDX-License-Identifier: GPL-2.0-or-later
"""Common setups of people who come from HAProxy, with servers that have no route through the director. The files are in
cases/. The functions take the text of a file, so a test with IPVS can run them with another `forward`."""

import socket
import ssl
from pathlib import Path

from labkit.director import Director
from labkit.topology import CLIENT, DIRECTOR, DIRECTOR_SYSCTLS, SERVER, Link, Node, Topology
from labkit.waiting import wait_for
from netns.proxy.test_proxy import make_certificate

VIP, OWN = "192.0.2.10", "192.0.2.2"
CLUSTER_API, SNI_DEFAULT = (
    (Path(__file__).parent / "cases" / name).read_text() for name in ("cluster-api.toml", "sni-default.toml")
)
GATEWAY = ("default via 192.0.2.1",)
NETWORK = Topology(
    ("lan", "far"),
    (
        Node(
            "r1",
            "router",
            (Link("lan", ("192.0.2.1/24",)), Link("far", ("198.51.100.1/24",))),
            sysctls={"net.ipv4.ip_forward": 1},
        ),
        Node("d1", DIRECTOR, (Link("lan", (f"{OWN}/24", f"{VIP}/24")),), routes=GATEWAY, sysctls=DIRECTOR_SYSCTLS),
        *(Node(f"s{n}", SERVER, (Link("lan", (f"192.0.2.1{n}/24",)),), routes=GATEWAY) for n in (1, 2, 3)),
        Node("near", CLIENT, (Link("lan", ("192.0.2.50/24",)),)),
        Node("c1", CLIENT, (Link("far", ("198.51.100.7/24",)),), routes=("default via 198.51.100.1",)),
    ),
)
NGINX = """
daemon off; master_process off; pid {folder}/nginx.pid; error_log {folder}/nginx.log; events {{}}
http {{
    access_log off; ssl_certificate {folder}/server.pem; ssl_certificate_key {folder}/server.key;
    server {{
        listen 8080; listen 6443 ssl;
        location / {{ return 200 "{name} $server_port $remote_addr"; }}
        location /readyz {{ if (-f {folder}/unready) {{ return 503; }} return 200; }}
    }}
}}
"""


def start(make_cluster, config):
    cluster = make_cluster(NETWORK)
    for node in cluster.with_role(SERVER):
        make_certificate(node.directory, node.name)
        (node.directory / "nginx.conf").write_text(NGINX.format(folder=node.directory, name=node.name))
        node.start("nginx", ["nginx", "-c", node.directory / "nginx.conf"])
    director = Director(cluster["d1"], config).start()
    wait_for(lambda: {each["state"] for each in director.status()["services"]} == {"up"}, 60, "all servers are up")
    return cluster, director


def ask(cluster, client, port, name=None) -> list[str]:
    """The server, its port, and the address that it sees. With TLS the client must get the certificate of that server."""
    link, certificate = cluster[client].in_namespace(lambda: socket.create_connection((VIP, port), 20)), None
    if port != 80:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        link = context.wrap_socket(link, server_hostname=name)
        certificate = link.getpeercert(True)
    with link, link.makefile() as answer:
        link.sendall(b"GET / HTTP/1.0\r\n\r\n")
        words = answer.read().splitlines()[-1].split()
    assert certificate in (None, ssl.PEM_cert_to_DER_cert((cluster[words[0]].directory / "server.pem").read_text()))
    return words


def check_cluster_api(make_cluster, config):
    cluster, director = start(make_cluster, config)
    wait_for(lambda: {ask(cluster, "c1", 6443)[0] for _ in range(2)} == {"s1", "s2"}, 20, "both servers get clients")
    for client in ("c1", "near", "s1"):
        servers, _, seen = zip(*(ask(cluster, client, 6443) for _ in range(4)))
        assert servers in (("s1", "s2") * 2, ("s2", "s1") * 2) and set(seen) <= {OWN, VIP}, client
    assert {tuple(ask(cluster, "c1", 80)[:2]) for _ in range(10)} in ({("s1", "8080")}, {("s2", "8080")})
    (cluster["s1"].directory / "unready").touch()
    director.wait_servers("api", {"192.0.2.11:6443": "down", "192.0.2.12:6443": "up"})
    wait_for(lambda: {ask(cluster, "c1", 6443)[0] for _ in range(2)} == {"s2"}, 20, "the verdict reaches the proxy")
    assert [ask(cluster, "c1", 6443)[0] for _ in range(4)] == ["s2"] * 4


def check_sni_default(make_cluster, config):
    cluster, director = start(make_cluster, config)
    rows = {
        "git.example.org": "s1",
        "GIT.example.org": "s1",
        "a.apps.example.org": "s2",
        "a.b.apps.example.org": "s2",
        "apps.example.org": "s3",
        "other.example.net": "s3",
        None: "s3",
    }
    assert {name: ask(cluster, "c1", 443, name)[0] for name in rows} == rows
    return director


def test_the_api_of_a_cluster(make_cluster):
    check_cluster_api(make_cluster, CLUSTER_API)


def test_server_names_with_a_default(make_cluster):
    check_sni_default(make_cluster, SNI_DEFAULT)

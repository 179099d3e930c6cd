# SPDX-License-Identifier: GPL-2.0-or-later
"""Real clients of TLS with late binding: each completes its handshake with the server of its name."""

import socket
import ssl
import subprocess
import threading
import time
from contextlib import closing, suppress
from pathlib import Path

import pytest

from labkit.cluster import Cluster
from labkit.late import NAT, Site
from labkit.waiting import wait_for

LAB = {"size": "long", "kernels": ["6.1"], "ipvs": "bundled", "memory": 4096, "timeout": 1800}

NAME = "two.example.org"
CLIENTS = {
    "curl": f"curl -k https://{NAME}/",
    "go": f"env SSL_CERT_FILE=FOLDER/site.pem SSL_CERT_DIR=FOLDER/none promtool query instant https://{NAME} up",
    "java": f"keytool -J-Xint -printcert -sslserver {NAME}",
    "chromium": f"chromium --headless --no-sandbox --disable-gpu --ignore-certificate-errors --user-data-dir=FOLDER/chromium --dump-dom https://{NAME}/",
    "firefox": f"env HOME=FOLDER firefox-esr --headless --screenshot FOLDER/page.png https://{NAME}/",
}


@pytest.fixture(scope="module")
def site():
    """`site.seen` has the address of each client that has read the server's certificate."""
    with Cluster(NAT) as cluster, closing(Site(cluster)) as made:
        file = cluster.directory / "site.pem"
        subprocess.run(
            f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={NAME} "
            f"-addext subjectAltName=DNS:{NAME} -keyout - > {file}",
            shell=True,
            check=True,
        )
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(file)
        made.servers.pop(1).close()
        listener = cluster["s2"].in_namespace(lambda: socket.create_server(("", 443)))
        made.seen = []

        def serve(session, peer) -> None:
            try:
                context.wrap_socket(session, server_side=True).close()
                made.seen.append(peer[0])
            except (
                ssl.SSLError
            ) as error:  # Firefox does not trust the certificate, and says so with the keys of the handshake
                if error.reason in ("TLSV1_ALERT_UNKNOWN_CA", "SSLV3_ALERT_BAD_CERTIFICATE"):
                    made.seen.append(peer[0])
                print(error)

        def accept() -> None:
            with suppress(OSError):
                while True:
                    threading.Thread(target=serve, args=listener.accept(), daemon=True).start()

        threading.Thread(target=accept, daemon=True).start()
        hosts = Path("/etc/hosts")
        before = hosts.read_text()
        hosts.write_text(f"{before}\n{NAT.vip} {NAME}\n")
        with listener:
            yield made
        hosts.write_text(before)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("client", CLIENTS)
def test_the_client_reaches_its_server(site, client):
    site.seen.clear()
    running = site.client.start(client, CLIENTS[client].replace("FOLDER", str(site.cluster.directory)).split())
    try:
        wait_for(lambda: site.seen or not running.alive(), 500, "the client has had its handshake, or has ended", 0.5)
        assert wait_for(lambda: site.seen, 10, "the server has had a handshake")[0] == site.client.address()
    finally:
        print(running.output(), site.director.log())
        site.client.kill_all()


def test_a_client_that_says_nothing_is_reset_after_30_s(site):
    with site.connect() as session:
        begun = time.monotonic()
        with pytest.raises(ConnectionResetError):
            session.recv(1)
        assert time.monotonic() - begun > 25

# SPDX-License-Identifier: GPL-2.0-or-later
"""Pebble as the certificate authority of a cluster, and TLS clients that resume sessions."""

import json
import os
import socket
import ssl
import subprocess
import urllib.request
from pathlib import Path

from labkit.waiting import wait_for


def self_signed(path: Path, name: str, days: int = 30) -> Path:
    """Writes a certificate with its key. `name`: "DNS:www.example.org" or "IP:192.0.2.1"."""
    made = subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-days",
            str(days),
            "-subj",
            "/CN=lab",
            "-addext",
            f"subjectAltName={name}",
            "-keyout",
            "-",
        ],
        check=True,
        capture_output=True,
    )
    path.with_suffix(".new").write_bytes(made.stdout)
    return path.with_suffix(".new").replace(path)


class Pebble:
    """It runs on `node`, with a name server that gives `address` for every host."""

    def __init__(self, node, address: str, life_seconds: int = 90 * 86400, **settings):
        self.node = node
        self.ca_file = self_signed(node.directory / "pebble.pem", f"IP:{node.address()}")
        self.directory = f"https://{node.address()}:14000/dir"
        self.dns_api = f"http://{node.address()}:8055"
        self.settings = node.directory / "pebble.json"
        self.settings.write_text(
            json.dumps(
                {
                    "pebble": {
                        "listenAddress": "0.0.0.0:14000",
                        "managementListenAddress": "0.0.0.0:15000",
                        "certificate": str(self.ca_file),
                        "privateKey": str(self.ca_file),
                        "httpPort": 80,
                        "tlsPort": 443,
                        "certificateValidityPeriod": life_seconds,
                        **settings,
                    }
                }
            )
        )
        node.start(
            "names",
            [
                "pebble-challtestsrv",
                "-defaultIPv4",
                address,
                "-defaultIPv6",
                "",
                "-http01",
                "",
                "-https01",
                "",
                "-tlsalpn01",
                "",
            ],
        )
        self.process = node.start(
            "pebble",
            ["pebble", "-config", self.settings, "-dnsserver", "127.0.0.1:8053"],
            env=os.environ | {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"},
        )
        wait_for(
            lambda: all(port in node.run(["ss", "-Hltnu"]).stdout for port in (":14000", ":15000", ":8053", ":8055")),
            60,
            "Pebble listens",
        )

    def keys(self) -> str:
        """For [acme]."""
        return f'directory = "{self.directory}"\nca_file = "{self.ca_file}"\n'

    def root(self) -> str:
        context = ssl.create_default_context(cafile=self.ca_file)
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        )
        return self.node.in_namespace(
            lambda: opener.open(f"https://{self.node.address()}:15000/roots/0", timeout=20).read().decode()
        )

    def count(self, request: str) -> int:
        """How often it got this request, such as "POST /order-plz"."""
        return self.process.output().count(f"{request} ->")


class Client:
    """With `root` it verifies the server."""

    def __init__(self, node, address: str, version=ssl.TLSVersion.TLSv1_3, root: str | None = None):
        self.node, self.address = node, address
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.minimum_version = self.context.maximum_version = version
        if root:
            self.context.load_verify_locations(cadata=root)
        else:
            self.context.check_hostname, self.context.verify_mode = False, ssl.CERT_NONE

    def _request(self, host, port, session):
        with socket.create_connection((self.address, port), timeout=5) as plain:
            with self.context.wrap_socket(plain, server_hostname=host, session=session) as secure:
                secure.sendall(f"GET / HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
                if not (response := secure.recv(4096)):
                    raise ConnectionError("closed without a response")
                assert response.startswith(b"HTTP/1.1 ")
                return secure.session, secure.session_reused, secure.getpeercert(True)

    def certificate(self, host: str) -> bytes | None:
        """As DER; None if the request fails."""
        try:
            return self.node.in_namespace(lambda: self._request(host, 443, None))[2]
        except OSError:
            return None

    def sessions(self, host: str, count: int) -> list:
        return self.node.in_namespace(lambda: [self._request(host, 443, None)[0] for _ in range(count)])

    def resumed(self, host: str, sessions: list, port: int = 443) -> int:
        return self.node.in_namespace(lambda: sum(self._request(host, port, each)[1] for each in sessions))
